import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startNatsServer } from '../../../ops/tools/nats-server.ts';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { recomputeStateHash } from '../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { sendJson } from '../../harness/client.ts';
import { LONG_ELECTION_TIMEOUT } from '../../harness/election-timeout.ts';
import { fetchClusterStatus } from '../../harness/nats-cluster.ts';
import { type NodeProcess, startNodeProcess } from '../../harness/node-process.ts';
import { sleep } from '../../harness/wait.ts';
import { startWorkload } from './workload.ts';

/**
 * Sends one-time work at a steady rate to nodes with a disk of 1 GB each, beside a schedule that must miss nothing.
 * It needs root. With the defaults it takes 45 minutes, because a minute of work has to fit within the size limit.
 *
 *   --work jobs|createTask, --nodes 1|3   nothing may warn or refuse. Three nodes change their leader halfway
 *   --size off --until refusal|warning    fills the disk that far, and then deletes the history, which must be enough
 *   --backlog                             the worker starts once jobs are refused, and the node must recover by itself
 *   --total MB, --rate MB_PER_SECOND, --payload KB
 */
const { values } = parseArgs({
  options: {
    work: { type: 'string', default: 'jobs' },
    nodes: { type: 'string', default: '1' },
    size: { type: 'string' },
    backlog: { type: 'boolean' },
    until: { type: 'string', default: 'refusal' },
    total: { type: 'string', default: '5000' },
    rate: { type: 'string', default: '1.9' },
    payload: { type: 'string', default: '500' },
  },
});
assert.ok(values.work === 'jobs' || values.work === 'createTask', '--work is jobs or createTask');
const fillsDisk = values.size === 'off' || values.backlog === true;
const payloadBytes = Number(values.payload) * 1e3;
const calls = Math.ceil((Number(values.total) * 1e6) / payloadBytes);
const intervalMs = payloadBytes / (Number(values.rate) * 1e3);
const nodeIds = Array.from({ length: Number(values.nodes) }, (_, at) => `n${at + 1}`);

const directory = mkdtempSync(join(tmpdir(), 'xcron-small-disk-'));
const nats = nodeIds.length > 1 ? await startNatsServer() : null;
const peering = nats && [
  '--nats-url',
  nats.url,
  '--peers',
  nodeIds.join(),
  '--election-timeout',
  LONG_ELECTION_TIMEOUT,
];
const nodes = await Promise.all(
  nodeIds.map((nodeId) =>
    startNodeProcess(join(directory, 'data'), {
      flags: ['--node-id', nodeId, ...(peering ?? [])],
      // Each node has its own disk at the same path, which disappears with its process.
      wrap: ['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs -o size=1000000000 tmpfs "$0" && "$@"; exit', directory],
    }),
  ),
);
const [first] = nodes;
const operate = (name: string, input = {}) => sendJson('POST', `${first.url}/v1/cluster/${name}`, input);
const workload = await startWorkload(first.url, values.work, payloadBytes);
const { totals } = workload;

function readFreeMb({ pid }: NodeProcess): number {
  const { bavail, bsize } = statfsSync(`/proc/${pid}/root${directory}`);
  return (bavail * bsize) / 1e6;
}

/** Prints the progress, and returns the disk warning and the size of the log. */
async function observe() {
  type Status = { problems?: { kind: string; text: string; since: string }[] };
  const { problems } = await sendJson<Status>('GET', `${first.url}/v1/cluster`);
  const metrics = await (await fetch(`${first.url}/metrics`)).text();
  const readMb = (name: string) => Number(new RegExp(`^xcron_${name}_bytes (.*)`, 'm').exec(metrics)?.[1]) / 1e6;
  const warning = problems?.find(({ kind }) => kind === 'disk_nearly_full');
  const sizes = { freeMb: nodes.map(readFreeMb), stateMb: readMb('state'), logMb: readMb('log') };
  const progress = { ...totals, completed: workload.countCompleted(), ...sizes, warning: warning?.text };
  console.log(new Date().toISOString(), JSON.stringify(progress));
  return { warning, ...sizes };
}

async function waitUntil(goal: string, isReached: () => boolean | Promise<boolean>): Promise<void> {
  for (let tries = 0; !(await isReached()); tries += 1) {
    assert.ok(tries < 60, `not reached: ${goal}`);
    await sleep(5_000);
  }
  console.log(goal);
}

async function changeLeader(): Promise<void> {
  const { term } = await fetchClusterStatus(first);
  await operate('transfer');
  await waitUntil('the leader has changed', async () => (await fetchClusterStatus(first)).term > term);
}

async function sendSteadily(): Promise<void> {
  let nextAtMs = Date.now();
  for (let call = 1; totals.accepted < calls; call += 1) {
    // Catches up after a slow call, but sends no burst after a long stall.
    nextAtMs = Math.max(nextAtMs + intervalMs, Date.now() - 3_000);
    const isHalfway = nats !== null && call === Math.ceil(calls / 2);
    await Promise.all([workload.send(), sleep(Math.max(0, nextAtMs - Date.now())), isHalfway && changeLeader()]);
    if (call % Math.ceil(5_000 / intervalMs) !== 0) continue;
    const { warning } = await observe();
    if (!fillsDisk) assert.deepEqual([warning, totals.refused], [undefined, 0]);
    if (warning === undefined) continue;
    // A problem is notified once it has lasted a minute.
    const isLasting = Date.now() - Date.parse(warning.since) > 60_000;
    if (values.until === 'warning' ? isLasting : totals.refused * intervalMs > 30_000) return;
  }
  assert.ok(!fillsDisk, `there was no ${values.until}`);
}

async function deleteHistory(): Promise<void> {
  await operate('set-retention', { [values.work === 'jobs' ? 'finished_jobs' : 'finished_http_tasks']: '1m' });
  await waitUntil('the log is compacted, and the warning has ended', async () => {
    const { warning, logMb } = await observe();
    return warning === undefined && logMb < 10;
  });
  const { accepted } = totals;
  await workload.send();
  assert.equal(totals.accepted, accepted + 1);
}

async function finishBacklog(): Promise<void> {
  workload.startWorker();
  await waitUntil('the warning has ended', async () => (await observe()).warning === undefined);
  const { accepted } = totals;
  await workload.send();
  assert.equal(totals.accepted, accepted + 1);
}

/** Reads a copy of the state file, because a backup would write to the log. Null if a flush has torn the copy. */
async function readHash({ pid }: NodeProcess) {
  const { state } = groupPaths(`/proc/${pid}/root${directory}/data`);
  const copy = join(directory, `${pid}.db`);
  for (const suffix of ['', '-wal']) copyFileSync(`${state}${suffix}`, `${copy}${suffix}`);
  const result = await recomputeStateHash(copy).catch(() => null);
  return result?.isIntact ? { index: result.appliedIndex, hash: result.hash } : null;
}

async function compareHashes(): Promise<void> {
  await operate('pause');
  await waitUntil('all nodes have the same hash', async () => {
    const states = await Promise.all(nodes.map(readHash));
    console.log(JSON.stringify(states));
    if (!states.every((state) => state !== null && state.index === states[0]?.index)) return false;
    assert.equal(new Set(states.map((state) => state?.hash)).size, 1);
    return true;
  });
}

try {
  if (values.size !== undefined) await operate('set-retention', { size: values.size });
  if (!values.backlog) workload.startWorker();
  await sendSteadily();
  if (values.backlog) await finishBacklog();
  if (values.size === 'off') await deleteHistory();
  const endMs = Date.now();
  await waitUntil('all accepted work has run', () => workload.countCompleted() >= totals.accepted);
  await waitUntil('the schedule has missed nothing', () => workload.countMissed(endMs) === 0);
  if (nats !== null) await compareHashes();
  console.log('PASSED', JSON.stringify(totals));
} catch (error) {
  for (const node of nodes) console.log(node.output().slice(-3_000));
  console.log('FAILED', error);
  process.exitCode = 1;
} finally {
  await workload.stop();
  await Promise.all([...nodes, nats].map((one) => one?.kill('SIGKILL')));
  removeOwn(directory);
}
