import assert from 'node:assert/strict';
import { sleep } from '../../../src/lib/base/clock.ts';
import { createRandom } from '../../../src/sim/random.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import { startSimulatedCluster } from '../simulated-cluster.ts';
import { createManualClock } from '../year/manual-clock.ts';
import { FAULTS, injectFault } from './simulate-requests.ts';
import { field } from './subjects.ts';
import { type Call, UnreliableCaller } from './unreliable-caller.ts';

/**
 * Simulates a cluster that stays above its size limit while requests are repeated and nodes fail. It must delete all
 * unprotected work, nothing else, and nothing in its first minute. A request that is repeated later must start nothing.
 */

const KINDS = {
  task: { isProtected: false, fields: {} },
  job: { isProtected: false, fields: { name: 'shop:send' } },
  'job-with-retention': { isProtected: false, fields: { name: 'shop:send', retention: '1d' } },
  cancelled: { isProtected: false, fields: { schedule: '2028-01-01T00:00:00Z' } },
  unfinished: { isProtected: true, fields: { schedule: '2028-01-01T00:00:00Z' } },
  recurring: { isProtected: true, fields: { schedule: '@every 5s', max_runs: 1 } },
  'keyed-task': { isProtected: true, fields: {} },
  'keyed-job': { isProtected: true, fields: { name: 'shop:send' } },
  'failed-task': { isProtected: true, fields: {} },
  'failed-job': { isProtected: true, fields: { name: 'shop:send' } },
  unknown: { isProtected: true, fields: { delivery: 'at_most_once' } },
} as const;
type Kind = keyof typeof KINDS;
const TASKS_PER_KIND = 3;
/** The protected tasks alone exceed the limit, and one task exceeds the tenth that history keeps. */
const BODY = { job: 'send', data: 'x'.repeat(101_000) };
const FAULTS_MS = 120_000;
const SETTLE_MS = 120_000;

/** Returns the violations. */
export async function simulateSizeLimit(seed: number): Promise<readonly string[]> {
  const clock = createManualClock(Date.UTC(2027, 5, 2));
  const network = createRandom(seed, 'network');
  const cluster = startSimulatedCluster(['n1', 'n2', 'n3'], clock, undefined, ENTRY_VERSION, ENTRY_VERSION, {
    random: network.next,
    deliver: (run) => clock.setTimer(network.between(0.2, 5), run),
  });
  const caller = new UnreliableCaller(cluster, clock, createRandom(seed, 'copies'), true);
  const violations: string[] = [];
  const listSent = (url: string) => cluster.sent.filter(({ request }) => request.url === url);
  let calmFromMs = Number.POSITIVE_INFINITY;
  let running = 0;

  async function checkTask(kind: Kind, name: string): Promise<void> {
    const { fields, isProtected } = KINDS[kind];
    if (kind !== 'unknown') await sleep(clock, createRandom(seed, name).between(0, 40_000));
    const url = `http://${name}.test/run`;
    const json = { schedule: new Date(clock.nowMs()).toISOString(), callback: { url, body: BODY }, ...fields };
    const call: Call = kind.startsWith('keyed')
      ? { method: 'PUT', path: `/v1/tasks/key:${name}`, json }
      : { method: 'POST', path: '/v1/tasks', json, headers: { 'idempotency-key': name } };
    const created = await caller.write(call);
    assert.ok(created.status < 300, created.text);
    const path = `/v1/tasks/${field(created, 'id')}`;
    const cancelledFromMs = clock.nowMs();
    if (kind === 'cancelled') await caller.write({ method: 'DELETE', path });

    const exists = async () => (await caller.read(path)).status !== 404;
    while (clock.nowMs() < calmFromMs + SETTLE_MS && (await exists())) await sleep(clock, isProtected ? 20_000 : 2_000);
    assert.equal(await exists(), isProtected, isProtected ? 'protected work was deleted' : 'the task was not deleted');
    const sent = listSent(url);
    assert.equal(sent.length > 0, kind !== 'cancelled' && kind !== 'unfinished', 'the wrong work has run');
    assert.ok(
      clock.nowMs() >= (sent[0]?.atMs ?? cancelledFromMs) + 60_000,
      'the result was deleted in its first minute',
    );

    const repeated = await caller.write(call);
    if (isProtected) assert.equal(field(repeated, 'id'), field(created, 'id'), repeated.text);
    else assert.equal(repeated.status, 404);
    await sleep(clock, 20_000);
    assert.equal(listSent(url).length, sent.length, 'the work ran again');
  }
  function start(name: string, work: Promise<unknown>): void {
    running += 1;
    void work
      .catch((error: unknown) => violations.push(`${name}: ${String(error)}`))
      .finally(() => {
        running -= 1;
      });
  }

  start('limit', caller.write({ method: 'POST', path: '/v1/cluster/set-retention', json: { size: '1MB' } }));
  // The result of an at-most-once run is unknown if its sender crashes before the response.
  cluster.setTargetStatus(null);
  start('unknown', checkTask('unknown', 'unknown'));
  while (cluster.sent.length === 0 && violations.length === 0) await clock.advance(100);
  for (const node of cluster.nodes().filter(({ nodeId }) => nodeId === cluster.sent[0]?.nodeId)) {
    node.kill();
    cluster.restart(node.nodeId);
  }
  cluster.setTargetStatus(({ url }) => (url.includes('failed') ? 400 : 200));
  for (const kind of (Object.keys(KINDS) as Kind[]).filter((one) => one !== 'unknown'))
    for (let number = 0; number < TASKS_PER_KIND; number += 1) start(kind, checkTask(kind, `${kind}-${number}`));

  calmFromMs = clock.nowMs() + FAULTS_MS;
  const faults = createRandom(seed, 'faults');
  while (clock.nowMs() < calmFromMs) {
    await clock.advance(faults.between(4_000, 16_000));
    await injectFault(faults.pick(FAULTS), cluster, clock, faults);
  }
  while (running > 0 && clock.nowMs() < calmFromMs + 3 * SETTLE_MS) await clock.advance(1_000);
  if (running > 0) violations.push(`${running} callers got no answer`);
  const hashes = Promise.all(cluster.nodes().map(({ state }) => state.stateHash()));
  await clock.advance(0);
  const distinct = new Set((await hashes).map(({ hash }) => hash));
  if (distinct.size !== 1) violations.push(`the state hashes differ: ${JSON.stringify(await hashes)}`);
  for (const node of cluster.nodes()) node.kill();
  await clock.advance(0);
  return [...violations, ...cluster.failures.map(String)];
}
