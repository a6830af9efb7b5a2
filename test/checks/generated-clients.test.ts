import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTestServer } from '../api/http/test-server.ts';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { ROOT } from '../support/project-files.ts';
import { cleanEnvironment } from './clean-environment.ts';

/** Generates the Java, PHP and TypeScript clients with the manual's commands, and manages an order timeout with each. */
const GENERATOR = 'org.openapitools:openapi-generator-cli:7.27.0';
/** openapi-typescript needs the compiler API of TypeScript 5. */
const NPM_PACKAGES = ['openapi-typescript@7.13.0', 'openapi-fetch@0.17.0', 'typescript@5.9.3', '@types/node@26.6.13'];
const TOKEN = 'token-of-the-generated-clients-0123456789';
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;
const STEPS = [
  'created 订单 4711',
  'created 订单 4712',
  'found 订单 4711',
  'moved to 2099 with tags orders',
  'cancelled',
  'cancelled by tag',
  'createTask 0',
  'members 1',
];
const BODY_STEPS = ['body {"order":4713}', 'body "hello"', 'body [1,"two"]', 'body unset'];

const folder = mkdtempSync(join(tmpdir(), 'xcron-generated-'));

async function run(script: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  // The optimizing compiler only slows down such short programs.
  const env = { ...cleanEnvironment(), LC_ALL: 'C.UTF-8', JAVA_TOOL_OPTIONS: '-XX:TieredStopAtLevel=1', ...variables };
  const options = { cwd: folder, env, maxBuffer: OUTPUT_BYTES_MAX };
  // tsc and Maven print their errors to stdout.
  const { stdout } = await promisify(execFile)('bash', ['--norc', '-ec', script], options).catch((error) =>
    assert.fail(`${error.message}\n${error.stdout}`),
  );
  return stdout;
}

function readManualCommands(generator: string): string {
  const blocks = extractCodeBlocks(readFileSync(join(ROOT, 'docs/http-api.md'), 'utf8'));
  const block = blocks.find(({ source }) => source.includes(generator));
  return block?.source ?? assert.fail(`the manual has no command for ${generator}`);
}

function addField(_key: string, value: unknown): unknown {
  const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
  // An empty object is a map, whose values have a type.
  return isObject && Object.keys(value).length > 0 ? { ...value, added_later: 'text' } : value;
}

/** Starts a proxy that imitates a later release, by adding a field to the objects of every response. */
async function startProxy(t: TestContext, nodeUrl: string): Promise<string> {
  const proxy = createServer((incoming, outgoing) => {
    const { url, method, headers } = incoming;
    const forwarded = request(`${nodeUrl}${url}`, { method, headers }, async (response) => {
      outgoing.writeHead(response.statusCode ?? 502, { 'content-type': response.headers['content-type'] });
      outgoing.end(JSON.stringify(JSON.parse(await text(response), addField)));
    });
    incoming.pipe(forwarded);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close());
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

async function checkProgram(t: TestContext, command: string, hasNewFields: boolean, steps = STEPS): Promise<void> {
  const node = await startNodeProcess(mkdtempSync(join(folder, 'data-')), { environment: { XCRON_API_TOKEN: TOKEN } });
  t.after(() => node.kill('SIGKILL'));
  const output = await run(command, {
    XCRON_URL: hasNewFields ? await startProxy(t, node.url) : node.url,
    XCRON_API_TOKEN: TOKEN,
    CALLBACK_URL: 'xcron://shop/close-order',
  });
  assert.deepEqual(output.trimEnd().split('\n'), steps);
}

describe('generated clients', () => {
  before(async () => {
    cpSync(join(import.meta.dirname, 'generated-clients'), folder, { recursive: true });
    writeFileSync(join(folder, 'openapi.json'), (await createTestServer().inject('GET', '/openapi.json')).text);
  });
  after(() => removeOwn(folder));

  describe('OpenAPI Generator', () => {
    before(async () => {
      await run(`mvn -q -B dependency:copy -Dartifact=${GENERATOR} -Dmdep.stripVersion -DoutputDirectory=.`);
      await run(readManualCommands('openapi-generator-cli'));
      await run('mvn -q -B -f xcron-java compile dependency:copy-dependencies -DincludeScope=compile');
    });

    for (const [language, command] of [
      ['Java', 'java -cp "xcron-java/target/classes:xcron-java/target/dependency/*" order-timeout.java'],
      ['PHP', 'php -d display_errors=stdout order-timeout.php'],
    ] as const) {
      test(`${language} creates, finds, moves and cancels an order timeout`, (t) => checkProgram(t, command, false));
      test(`${language} accepts new fields in responses`, (t) => checkProgram(t, command, true));
    }
  });

  describe('openapi-typescript', () => {
    before(async () => {
      writeFileSync(join(folder, 'package.json'), '{"private":true}');
      await run(`npm install --no-audit --no-fund --prefer-offline ${NPM_PACKAGES.join(' ')}`);
      await run(readManualCommands('openapi-typescript'));
      await run('npx --no -- tsc --strict --module nodenext --types node order-timeout.mts');
    });

    const command = 'node order-timeout.mjs';
    const steps = [...STEPS, ...BODY_STEPS];
    test('TypeScript manages an order timeout, and sends each kind of body', (t) =>
      checkProgram(t, command, false, steps));
    test('TypeScript accepts new fields in responses', (t) => checkProgram(t, command, true, steps));
  });
});
