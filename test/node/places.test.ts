import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../src/clock.ts';
import type { CallbackOutcome } from '../../src/dispatch/callback.ts';
import type { Sender } from '../../src/dispatch/sender.ts';
import { schedulePlanner } from '../../src/node/due/schedule-planner.ts';
import { Scheduler } from '../../src/node/due/scheduler.ts';
import type { Senders } from '../../src/node/due/senders.ts';
import type { Replica } from '../../src/node/log/replica.ts';
import { Sending } from '../../src/node/sending/sending.ts';
import type { Projection } from '../../src/store/state/projection.ts';
import { Scenario, START_MS } from '../tasks/scenario.ts';
import { healthyTargets } from './due/healthy-targets.ts';
import { ANSWERED } from './sending-over.ts';

/**
 * The leader counts the open callbacks of each target. When it sends a callback itself, its own sender reports that the
 * place is free again.
 */

test('a place is free though its request was over before this node led, and its task was cancelled before the log said so', async (t) => {
  const scenario = new Scenario().create();
  scenario.at(scenario.task.nextAtMs ?? 0);
  assert.ok(scenario.claim() !== null);
  const { state } = scenario;
  const self = { nodeId: 'n1', incarnation: 1, instance: 'i1' };
  state.putMeta({ ...state.meta(), nodes: { n1: { instance: 'i1', incarnation: 1, startedAtMs: START_MS } } });
  const projection = {
    entities: state,
    findMissing: () => [],
    scanDue: async () => [],
    readExecution: async (...run: Parameters<Projection['readExecution']>) => state.execution(...run),
  } as unknown as Projection;
  const replica = { core: { transfer: null, role: { context: { term: 1 } } }, wake() {} } as unknown as Replica;
  const shared = { projection, replica, clock: systemClock, self, failed: (error: Error) => assert.fail(error) };
  const senders = (): Senders => ({}) as unknown as Senders;
  const scheduler = new Scheduler({
    ...shared,
    planner: schedulePlanner,
    identity: { clusterId: 'c1' } as never,
    lookAheadMs: 0,
    ...healthyTargets(),
    senders,
  });
  t.after(() => scheduler.end());
  let settle = (_outcome: CallbackOutcome): void => assert.fail('nothing was sent');
  let leaderAnswers = (): void => {};
  const sending = new Sending({
    ...shared,
    identity: { clusterId: 'c1' } as never,
    lease: { isHeld: true, keep: () => true, acquire: async () => true },
    health: healthyTargets().health,
    planner: schedulePlanner,
    sender: {
      send: (...[, , settled]: Parameters<Sender['send']>) => {
        settle = settled;
      },
      withhold() {},
      cancel() {},
    } as unknown as Sender,
    report: () =>
      new Promise((resolve) => {
        leaderAnswers = () => resolve(true);
      }),
    ended: (...about) => scheduler.ended(...about),
  });
  const apply = (from: number): void => {
    for (const entry of scenario.entries.slice(from)) {
      const results = entry.pairs.map(() => ({ applied: true }) as const);
      scheduler.applied(entry, results);
      sending.applied(entry, results);
    }
  };
  apply(scenario.entries.length - 1);
  sending.turned();
  settle(ANSWERED);
  scheduler.count();
  scheduler.adopt(scenario.task, scenario.run(1));
  scheduler.begin();
  assert.equal(scheduler.openClaims, 1);
  const before = scenario.entries.length;
  assert.equal(scenario.when({ type: 'CancelTask', version: null }), null);
  apply(before);
  leaderAnswers();
  await sending.idle();
  assert.equal(scheduler.openClaims, 0);
});
