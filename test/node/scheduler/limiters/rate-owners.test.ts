import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RateLimitOwnerTracker } from '../../../../src/node/scheduler/limiters/rate-limiter.ts';
import { RATE_OWNER_CHANGE_PAUSE_MAX_MS, SEND_LEASE_EXPIRY_WAIT_MS } from '../../../../src/node/scheduler/limits.ts';
import type { NamedLimit } from '../../../../src/tasks/cluster/operation.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';

const PAUSE_MS = 600;
const n1 = { nodeId: 'n1', incarnation: 1, instance: 'i1' };
const n2 = { nodeId: 'n2', incarnation: 1, instance: 'i2' };

/** Creates the rate owner trackers of two nodes, which read the same claims of one limit from the log. */
function createOwners(isAlone = false) {
  const scenario = new Scenario();
  const { state } = scenario;
  const setLimit = (mail: NamedLimit): void => state.putMeta({ ...state.meta(), limits: { mail } });
  setLimit({ rate: { count: 2, perMs: 1_000 } });
  scenario.create({ schedule: '* * * * * *' });
  const { definition, ...task } = scenario.task;
  state.putTask({ ...task, definition: { ...definition, limit: 'mail' } });
  let monotonicMs = 0;
  const clock = { monotonicMs: () => monotonicMs };
  const [one, two] = [n1, n2].map(
    (self) => new RateLimitOwnerTracker({ projection: { entities: state }, clock, self, isSingleNode: () => isAlone }),
  );
  assert.ok(one !== undefined && two !== undefined);
  const earliestSendAtMs = (pauseMs = PAUSE_MS) => [one, two].map((owners) => owners.earliestSendAtMs('mail', pauseMs));
  const claimAt = (atMs: number, sender: typeof n1): (number | null)[] => {
    monotonicMs = atMs;
    scenario.sender = sender;
    scenario.at(scenario.task.nextAtMs ?? 0);
    assert.ok(scenario.claim() !== null);
    const [entry] = scenario.entries.slice(-1);
    assert.ok(entry !== undefined);
    for (const owners of [one, two]) owners.onApplied(entry, [{ applied: true }]);
    return earliestSendAtMs();
  };
  /** Makes n2 the leader, which adopts the first run. */
  const elect = (): void => {
    two.onTermStarted();
    two.adopt(scenario.task, state.execution(task.taskId, 1));
  };
  const endFirstRunAt = (atMs: number, type: 'ExecutionSucceeded' | 'AttemptLost'): number | null => {
    monotonicMs = atMs;
    const results = scenario.outcome(1, type === 'AttemptLost' ? { kind: 'lost' } : responseOutcome(200));
    const entry = scenario.entries.at(-1);
    assert.ok(entry?.pairs[0]?.events[0]?.type === type);
    two.onApplied(entry, results);
    return two.earliestSendAtMs('mail', PAUSE_MS);
  };
  return { claimAt, earliestSendAtMs, setLimit, one, elect, endFirstRunAt };
}

test('the node that last claimed a run under a rate limit becomes its owner, and sends once the previous owner’s lease expires', () => {
  const { claimAt } = createOwners();
  assert.deepEqual(
    claimAt(10_000, n1),
    [SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS, null],
    'other nodes may still hold a lease',
  );
  assert.deepEqual(claimAt(10_600, n1), [SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS, null], 'the owner does not change');
  assert.deepEqual(claimAt(11_200, n2), [null, 11_200 + SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS]);
  const restarted = { ...n2, incarnation: 2 };
  assert.deepEqual(claimAt(20_000, restarted), [null, null], 'the old incarnation is not the owner');
  assert.deepEqual(claimAt(20_600, n1), [20_600 + SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS, null]);
});

test('a single node waits only one rate limit interval after startup before it sends', () => {
  assert.deepEqual(createOwners(true).claimAt(0, n1), [PAUSE_MS, null]);
});

test('a node that takes over a rate limit with a long interval counts that interval from the previous owner’s last claim', () => {
  const { claimAt, earliestSendAtMs } = createOwners();
  const hourMs = 3_600_000;
  claimAt(10_000, n1);
  assert.equal(earliestSendAtMs(hourMs)[0], SEND_LEASE_EXPIRY_WAIT_MS + RATE_OWNER_CHANGE_PAUSE_MAX_MS);
  claimAt(20_000, n2);
  assert.equal(earliestSendAtMs(hourMs)[1], 10_000 + hourMs);
});

test('when a rate is added to a limit, the node that owns it waits for the other nodes’ send leases to expire', () => {
  const { claimAt, setLimit } = createOwners();
  setLimit({ concurrency: 9 });
  claimAt(10_000, n1);
  setLimit({ rate: { count: 2, perMs: 1_000 } });
  assert.deepEqual(claimAt(20_000, n1), [20_000 + SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS, null]);
});

test('installing a snapshot resets which node owns a rate limit', () => {
  const { claimAt, earliestSendAtMs, one } = createOwners();
  claimAt(10_000, n1);
  one.onSnapshotInstalled();
  assert.equal(earliestSendAtMs()[0], null);
  assert.equal(claimAt(10_600, n1)[0], 10_000 + SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS);
});

test('a new leader takes over a rate limit as soon as the inherited claims have ended', () => {
  const { claimAt, elect, endFirstRunAt } = createOwners();
  claimAt(10_000, n1);
  elect();
  assert.equal(claimAt(10_100, n2)[1], 10_100 + SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS);
  assert.equal(endFirstRunAt(10_200, 'ExecutionSucceeded'), 10_200 + PAUSE_MS);
});

test('a rate limit that was idle does not pause after an election', () => {
  const { claimAt, elect, endFirstRunAt } = createOwners();
  claimAt(10_000, n1);
  elect();
  endFirstRunAt(10_200, 'ExecutionSucceeded');
  assert.equal(claimAt(20_000, n2)[1], 10_200 + PAUSE_MS);
});

test('a new leader waits for the send lease of a node that has lost a claim of the rate limit', () => {
  const { claimAt, elect, endFirstRunAt } = createOwners();
  claimAt(10_000, n1);
  elect();
  endFirstRunAt(10_200, 'AttemptLost');
  assert.equal(claimAt(10_300, n2)[1], 10_200 + SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS);
});

test('a node that stood in for a stopping leader, and then succeeds it, waits only for the inherited claims', () => {
  const { claimAt, elect, endFirstRunAt } = createOwners();
  claimAt(10_000, n1);
  claimAt(10_050, n2);
  elect();
  assert.equal(claimAt(10_100, n2)[1], 10_050 + SEND_LEASE_EXPIRY_WAIT_MS + PAUSE_MS);
  assert.equal(endFirstRunAt(10_200, 'ExecutionSucceeded'), 10_200 + PAUSE_MS);
});
