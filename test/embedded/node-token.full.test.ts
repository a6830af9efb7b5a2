import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, defineJob } from '../../src/client/client.ts';
import { type LogEntry, movableClock, startNode } from '../../src/embedded/embedded.ts';
import { formatSecretReference } from '../../src/tasks/callbacks/redact-secrets.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli/cli-harness.ts';
import { readJson, YEARLY_TASK } from '../harness/client.ts';

const secrets = { key: 'sesame' };
const TASK_WITH_SECRET = { ...YEARLY_TASK, callback: { url: YEARLY_TASK.callback.url + formatSecretReference('key') } };
const readStatusWithoutToken = async (url: string): Promise<number> => (await readJson(`${url}/v1/tasks`)).status;

test('a node with a directory requires the token that it keeps there, which its client and workers send', async (t) => {
  const dataDir = join(createTemporaryDirectory(t), 'data');
  const first = await startNode({ dataDir });
  await first.stop();
  const node = await startNode({ dataDir, secrets });
  t.after(node.stop);
  const file = join(dataDir, 'api-token');
  assert.equal(node.token, first.token);
  assert.equal(node.token, readFileSync(file, 'utf8').trim());
  assert.equal(await readStatusWithoutToken(node.url), 401);
  assert.equal((await runCliInProcess(['task', 'list', '--server', node.url, '--api-token-file', file])).code, 0);
  await node.client.create(TASK_WITH_SECRET);
  const app = node.client.app('shop', { greet: defineJob('greet', { run: () => 'hello' }) });
  await app.work();
  assert.equal(await (await app.greet.enqueue()).result(), 'hello');
  await node.stop();
});

test('a node with a temporary directory and the real clock requires a token too', async (t) => {
  const node = await startNode({ dataDir: null, secrets });
  t.after(node.stop);
  assert.equal(await readStatusWithoutToken(node.url), 401);
  await connect({ url: node.url, token: node.token }).create(TASK_WITH_SECRET);
});

test('a test clock, insecure_open and a given token store no token', async (t) => {
  const token = 'a-token-of-sufficient-length';
  for (const options of [{ clock: movableClock() }, { settings: { insecure_open: true } }, { token }]) {
    const dataDir = createTemporaryDirectory(t);
    const node = await startNode({ dataDir, secrets, ...options });
    t.after(node.stop);
    assert.equal(node.token, options.token);
    assert.equal(await readStatusWithoutToken(node.url), options.token === undefined ? 200 : 401);
    assert.equal(existsSync(join(dataDir, 'api-token')), false);
    await node.client.create(TASK_WITH_SECRET);
    await node.stop();
  }
});

test('a node that cannot keep its token starts, warns, and still requires one', async (t) => {
  const dataDir = createTemporaryDirectory(t);
  writeFileSync(join(dataDir, 'api-token'), 'no token', { mode: 0o600 });
  const entries: LogEntry[] = [];
  const node = await startNode({ dataDir, log: (entry) => entries.push(entry) });
  t.after(node.stop);
  assert.match(JSON.stringify(entries.filter(({ level }) => level === 'warn')), /contains no valid token/);
  assert.equal(await readStatusWithoutToken(node.url), 401);
  await node.client.create(YEARLY_TASK);
  await node.stop();
});
