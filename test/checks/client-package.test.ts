import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { Webhook } from 'standardwebhooks';
import { ROOT } from '../../ops/tools/package/project-files.ts';
import * as client from '../../src/client/client.ts';
import * as webhook from '../../src/webhook/webhook.ts';
import { ClientProject } from './client-project.ts';

const UNPACKED_BYTES_MAX = 640_000;
const MINIFIED_BYTES_MAX = 75_000;
const EXPORT_ALL = "export * from 'xcron-client';\nexport * from 'xcron-client/webhook';";

describe('the client package', () => {
  const project = new ClientProject();
  const read = (path: string): string => readFileSync(join(project.directory, path), 'utf8');
  before(() => project.install(['esbuild@0.28.2', 'typescript@5.4.5', '@types/node@20.11.30']));
  after(() => project.remove());

  test('the package is small, and has no dependencies or install scripts', async () => {
    const manifest = JSON.parse(read('node_modules/xcron-client/package.json'));
    assert.deepEqual(
      Object.keys(manifest).filter((field) => /dependencies|scripts/i.test(field)),
      [],
    );
    const packed = await project.run('npm', 'pack', '--dry-run', '--json', './node_modules/xcron-client');
    const unpackedBytes = Number(/"unpackedSize": (\d+)/.exec(packed)?.[1]);
    assert.ok(unpackedBytes < UNPACKED_BYTES_MAX, `${unpackedBytes} bytes`);
  });

  test('require and import provide the exports of xcron/client and xcron/webhook', async () => {
    const print = (load: string): string =>
      `console.log(JSON.stringify(['xcron-client', 'xcron-client/webhook'].map((name) => Object.keys(${load}).sort())))`;
    project.write({
      'exports.cjs': print('require(name)'),
      'exports.mjs': `import * as client from 'xcron-client';
        import * as webhook from 'xcron-client/webhook';
        ${print("name === 'xcron-client' ? client : webhook")}`,
    });
    // Like jest, Node with this flag cannot require an ES module.
    for (const file of ['exports.cjs', 'exports.mjs'])
      assert.deepEqual(JSON.parse(await project.run('node', '--no-experimental-require-module', file)), [
        Object.keys(client),
        Object.keys(webhook),
      ]);
  });

  test('the types resolve from ESM, CommonJS and a bundler', async () => {
    // The assignment fails to compile if a type is wrong, or is `any` because its declaration was not found.
    const program = `import { connect } from 'xcron-client';
      import { verifyCallback } from 'xcron-client/webhook';
      type IsString<T> = 0 extends 1 & T ? false : T extends string ? true : false;
      type Task = Awaited<ReturnType<ReturnType<typeof connect>['pause']>>;
      export const typed: [IsString<Task['id']>, IsString<ReturnType<typeof verifyCallback>['id']>] = [true, true];`;
    project.write({ 'types.mts': program, 'types.cts': program, 'types.ts': program });
    const nodeTypes = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules', '@types')];
    const tsc = [join(ROOT, 'node_modules', '.bin', 'tsc'), '--strict', '--noEmit', '--target', 'es2022'] as const;
    assert.equal(await project.run(...tsc, '--module', 'node16', ...nodeTypes, 'types.mts', 'types.cts'), '');
    assert.equal(await project.run(...tsc, '--module', 'preserve', '--skipLibCheck', 'types.ts'), '');
  });

  test('the declarations compile with TypeScript 5.4, whose Uint8Array is not generic', async () => {
    project.write({ 'all.mts': EXPORT_ALL });
    const flags = ['--strict', '--noEmit', '--target', 'es2022', '--module', 'node16'];
    assert.equal(await project.run('node', 'node_modules/typescript/bin/tsc', ...flags, 'all.mts'), '');
  });

  test('esbuild bundles the package for a neutral platform, and the bundle runs with web APIs only', async () => {
    project.write({ 'all.mjs': EXPORT_ALL });
    const flags = ['--bundle', '--minify', '--platform=neutral', '--format=iife', '--global-name=xcron'];
    const bundle = await project.run('esbuild', 'all.mjs', ...flags);
    assert.ok(bundle.length < MINIFIED_BYTES_MAX, `${bundle.length} bytes`);
    const globals = { crypto, atob, TextEncoder, TextDecoder, queueMicrotask };
    const bundled: typeof webhook = runInNewContext(`${bundle}; xcron`, globals);
    const secret = btoa('secret');
    const body = '{"who":"Ada"}';
    const now = new Date();
    const headers = {
      'webhook-id': 'run-1',
      'webhook-timestamp': String(Math.floor(now.getTime() / 1_000)),
      'webhook-signature': new Webhook(secret).sign('run-1', now, body),
    };
    assert.equal((await bundled.verifyCallbackAsync({ headers, body, secret })).text, body);
    assert.throws(() => bundled.verifyCallback({ headers, body, secret }), /use verifyCallbackAsync/);
  });
});
