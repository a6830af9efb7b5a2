import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createTask, sendJson } from '../../harness/client.ts';
import { serveInProcess } from '../../harness/in-process-node.ts';
import { pollUntilAnswered, takeJob } from '../../harness/poll-client.ts';

/** Large jobs that are only on disk, because their node has restarted. */

const PAYLOAD = `€${'x'.repeat(370_000)}intact${'x'.repeat(370_000)}`;
const SECRET = 'a-value-that-must-not-be-stored';
const REFERENCE = '$' + '{secret:api}';
const TARGET_URL = 'xcron://mail/send';

async function start(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'xcron-stored-'));
  const directory = join(root, 'data');
  writeFileSync(join(root, 'api'), SECRET);
  const serve = () => serveInProcess(directory, { secrets_dir: root });
  let node = await serve();
  t.after(async () => {
    await node.kill('SIGTERM');
    removeOwn(root);
  });
  async function restart(whileStopped?: () => void): Promise<void> {
    await node.kill('SIGTERM');
    whileStopped?.();
    node = await serve();
  }
  const request = <T>(method: string, path: string, body?: object, headers?: Record<string, string>) =>
    sendJson<T>(method, `${node.url}${path}`, body, headers);
  const poll = (fields: object) => pollUntilAnswered(node.url, 'mail', fields);
  const take = () => takeJob(node.url, 'mail');
  const create = async (fields: object) =>
    (await createTask(node.url, { schedule: 'now', timeout: '5m', ...fields })).taskId;
  return { directory, restart, request, poll, take, create, output: () => node.output() };
}

const headers = { 'x-key': REFERENCE };
const CASES = {
  'its headers': { callback: { url: TARGET_URL, headers, body: PAYLOAD }, edit: null },
  'a former callback': {
    callback: { url: TARGET_URL, headers, body: 'small' },
    edit: { callback: { headers: { 'x-key': null }, body: PAYLOAD } },
  },
};

for (const [source, { callback, edit }] of Object.entries(CASES))
  test(`a large job's secrets from ${source} are redacted from progress, results, errors and reports`, async (t) => {
    const { restart, request, poll, take, create } = await start(t);
    async function startJob(fields: object = {}) {
      const id = await create({ callback, ...fields });
      const job = await take();
      assert.equal(job.headers['x-key'], SECRET);
      if (edit !== null) await request('PATCH', `/v1/tasks/${id}`, edit);
      return { ...job, id };
    }
    async function assertRedacted(id: string, ...marks: string[]): Promise<void> {
      const run = JSON.stringify(await request('GET', `/v1/tasks/${id}/executions/1`));
      for (const mark of marks) assert.ok(run.includes(`${mark} ${REFERENCE}`), `the ${mark} is missing`);
      assert.ok(!run.includes(SECRET));
    }
    const working = await startJob();
    const succeeding = await startJob();
    const failing = await startJob();
    const reporting = await startJob({ completion: 'report' });
    await poll({ results: [{ lease: reporting.lease, status: 202 }] });
    await restart();

    await poll({ progress: [{ lease: working.lease, percent: 1, message: `progress ${SECRET}` }] });
    await assertRedacted(working.id, 'progress');
    await poll({ results: [{ lease: succeeding.lease, status: 200, output: `"result ${SECRET}"` }] });
    await assertRedacted(succeeding.id, 'result');
    const error = { type: 'Error', stack: `stack ${SECRET}` };
    await poll({ results: [{ lease: failing.lease, status: 422, text: `error ${SECRET}`, error }] });
    await assertRedacted(failing.id, 'error', 'stack');
    const path = `/v1/executions/${reporting.headers['webhook-id']}/report`;
    const authorization = `Bearer ${reporting.headers['xcron-report-token']}`;
    await request('POST', path, { status: 'running', message: `report ${SECRET}` }, { authorization });
    await assertRedacted(reporting.id, 'report');
  });

test('a payload that was corrupted on disk is repaired before it is sent', async (t) => {
  const { directory, restart, take, create, output } = await start(t);
  await create({ callback: { url: TARGET_URL, body: PAYLOAD } });
  await restart(() => {
    const { state } = groupPaths(directory);
    const bytes = readFileSync(state);
    const offset = bytes.indexOf('xintactx');
    assert.notEqual(offset, -1);
    // The row remains valid JSON, so only its hash shows the change.
    bytes.write('xbrokenx', offset);
    writeFileSync(state, bytes);
  });
  assert.ok((await take()).body.includes(PAYLOAD));
  assert.match(output(), /does not match its hash/);
});
