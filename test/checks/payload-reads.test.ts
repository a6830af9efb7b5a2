import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { connect } from '../../src/client/client.ts';
import { readReadBytes } from '../bench/scale/usage.ts';
import { sendJson } from '../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { pollUntilAnswered, takeJob } from '../harness/poll-client.ts';
import { waitFor } from '../harness/wait.ts';

/**
 * Limits the bytes that a node's process reads for large jobs. The payloads of the running jobs alone have 35 MB,
 * which exceeds the node's caches, so repeating a request does not hide a read.
 */
const READ_BYTES_MAX = 3_000_000;
const PAYLOAD = `€${'x'.repeat(740_000)}`;
const JOBS = 64;
const RUNNING_JOBS = 48;
const MESSAGES = 10;

const directory = mkdtempSync(join(tmpdir(), 'xcron-payload-reads-'));
const leases: string[] = [];
let node: NodeProcess;

const poll = (fields: object) => pollUntilAnswered(node.url, 'mail', fields);

before(async () => {
  node = await startNodeProcess(directory);
  // No lease needs a renewal in the log during the test. Applying that entry would load the whole task.
  const options = { timeout: '1h' };
  for (let count = 0; count < JOBS; count += 1)
    await sendJson('POST', `${node.url}/v1/jobs`, { jobs: [{ app: 'mail', job: 'send', data: PAYLOAD, options }] });
  while (leases.length < RUNNING_JOBS) leases.push((await takeJob(node.url, 'mail')).lease);
});

after(async () => {
  await node?.kill('SIGKILL');
  removeOwn(directory);
});

/** Repeats the work until no checkpoint or other background task has read the files during it. */
async function assertReadsNoPayloads(t: TestContext, work: () => Promise<void>): Promise<void> {
  let bytes = 0;
  await waitFor(
    async () => {
      const bytesBefore = readReadBytes(node);
      await work();
      bytes = readReadBytes(node) - bytesBefore;
      return bytes <= READ_BYTES_MAX;
    },
    () => `${bytes} bytes read, at most ${READ_BYTES_MAX}`,
  );
  t.diagnostic(`${bytes} bytes read`);
}

test('heartbeats and progress messages read no payloads', (t) =>
  assertReadsNoPayloads(t, async () => {
    for (let percent = 1; percent <= MESSAGES; percent += 1) {
      const progress = leases.map((lease) => ({ lease, percent, message: `step ${percent}` }));
      assert.deepEqual((await poll({ running: leases, progress })).stop, []);
    }
  }));

test('the list of workers reads no payloads', (t) =>
  assertReadsNoPayloads(t, async () => {
    const { items } = await sendJson<{ items: { running: number }[] }>('GET', `${node.url}/v1/workers`);
    assert.equal(items[0]?.running, RUNNING_JOBS);
  }));

test("an SDK's list of jobs reads no payloads", (t) =>
  assertReadsNoPayloads(t, async () => {
    const jobs = await Array.fromAsync(connect({ url: node.url }).jobType('mail', 'send').list());
    assert.equal(jobs.length, JOBS);
  }));

test('the report reads no payloads', (t) =>
  assertReadsNoPayloads(t, async () => {
    const { items } = await sendJson<{ items: unknown[] }>('GET', `${node.url}/v1/report?limit=${JOBS}`);
    assert.equal(items.length, JOBS);
  }));
