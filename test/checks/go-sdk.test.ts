import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { startNode } from '../../src/embedded/embedded.ts';
import { runClientTestSuite } from '../client/client-suite-runner.ts';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { captureChildOutput } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { GO_MISSING, hasGo } from './go.ts';

/** Vets and tests the Go SDK, and runs the application of its page as a module outside the checkout. */
const SDK = join(ROOT, 'clients', 'go');
const PAGE = readFileSync(join(ROOT, 'docs/go-sdk.md'), 'utf8');
const [, APPLICATION = ''] = /```go\n(.*?)```/s.exec(PAGE) ?? [];

function createFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-go-'));
  t.after(() => removeOwn(folder));
  return folder;
}

async function buildAndRunApplication(t: TestContext, buildEnv: Readonly<Record<string, string>>): Promise<void> {
  const cwd = createFolder(t);
  writeFileSync(join(cwd, 'main.go'), APPLICATION);
  const commands = extractCodeBlocks(PAGE).find(({ source }) => source.startsWith('go mod init'))?.source;
  execFileSync('bash', ['--norc', '-ec', `${commands}\ngo vet`], {
    cwd,
    env: { ...process.env, GOPROXY: 'off', ...buildEnv },
    stdio: 'pipe',
  });
  // The page uses the node of `npm start`, which requires no token.
  const node = await startNode({ dataDir: null, settings: { insecure_open: true }, log: () => {} });
  t.after(node.stop);
  const child = spawn(join(cwd, 'clinic'), { env: { XCRON_URL: node.url } });
  t.after(() => child.kill('SIGKILL'));
  const { output, ended } = captureChildOutput(child);
  await until(() => output().includes('reminding Ada'), output);
  await node.client.run({ key: 'clinic:report' });
  await until(() => output().includes('writing the report'), output);
  child.kill('SIGTERM');
  assert.equal(await ended, 0, output());
}

describe('the Go SDK', { skip: !hasGo && GO_MISSING }, () => {
  test('passes go vet', () => {
    assert.doesNotThrow(() => execFileSync('go', ['vet', '.'], { cwd: SDK }));
  });

  test('passes its tests against a node', (t) => runClientTestSuite(t, 'go', 'go', 'test', '-count=1', '.'));

  test('runs the application of its page from a directory', (t) => buildAndRunApplication(t, { SDK }));

  test('runs the application of its page from a git path', (t) => {
    const folder = createFolder(t);
    const repository = join(folder, 'xcron.git');
    mkdirSync(repository);
    cpSync(SDK, join(repository, 'clients', 'go'), { recursive: true });
    // Git maps the host to the local folder, so nothing uses the network.
    const gitEnv = { GIT_CONFIG_GLOBAL: join(folder, 'gitconfig') };
    writeFileSync(
      gitEnv.GIT_CONFIG_GLOBAL,
      `[url "file://${folder}/"]\ninsteadOf = https://git.example.com/\n` +
        '[protocol]\nallow = never\n[protocol "file"]\nallow = always\n[user]\nname = Test\nemail = test@example.com\n',
    );
    execFileSync('bash', ['--norc', '-ec', 'git init -qb main; git add .; git commit -qm "Add the SDK"'], {
      cwd: repository,
      env: { ...process.env, ...gitEnv },
    });
    return buildAndRunApplication(t, {
      ...gitEnv,
      SDK: 'git.example.com/xcron.git/clients/go@main',
      GOPRIVATE: 'git.example.com',
      GONOPROXY: 'git.example.com',
      GOMODCACHE: join(folder, 'modules'),
      GOFLAGS: '-modcacherw',
    });
  });
});
