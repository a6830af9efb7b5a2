import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { Dispatcher } from '../../../src/node/delivery/dispatcher.ts';
import type { CallbackOutcome } from '../../../src/node/delivery/http/callback.ts';
import type { Sender } from '../../../src/node/delivery/http/sender.ts';
import type { Replica } from '../../../src/node/replication/replica.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { Scheduler } from '../../../src/node/scheduler/scheduler.ts';
import type { SenderPool } from '../../../src/node/scheduler/senders/sender-pool.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import { OK_RESPONSE } from '../../support/dispatcher-harness.ts';
import { createHealthyTargetDeps } from '../../support/healthy-targets.ts';
import { Scenario, START_MS } from '../../tasks/scenario.ts';

/**
 * The leader counts the in-flight callbacks of each target. When the leader sends a callback itself, its own sender
 * reports that the slot is free again.
 */

test('a slot is released if its request ended before an election and its task is cancelled before the result is reported', async (t) => {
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
  const replica = {
    core: { configuration: {}, transfer: null, role: { context: { term: 1 } } },
    wake() {},
  } as unknown as Replica;
  const shared = { projection, replica, clock: systemClock, self, failed: (error: Error) => assert.fail(error) };
  const senders = (): SenderPool => ({}) as unknown as SenderPool;
  const scheduler = new Scheduler({
    ...shared,
    planner: schedulePlanner,
    identity: { clusterId: 'c1' } as never,
    lookAheadMs: 0,
    ...createHealthyTargetDeps(),
    senders,
  });
  t.after(() => scheduler.stop());
  let settle = (_outcome: CallbackOutcome): void => assert.fail('nothing was sent');
  let acknowledgeReport = (): void => {};
  const sending = new Dispatcher({
    ...shared,
    identity: { clusterId: 'c1' } as never,
    lease: { isHeld: true, renewIfNeeded: () => true, acquire: async () => true },
    health: createHealthyTargetDeps().health,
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
        acknowledgeReport = () => resolve(true);
      }),
    onRequestEnded: (...args) => scheduler.claims.onRequestEnded(...args),
  });
  const apply = (from: number): void => {
    for (const entry of scenario.entries.slice(from)) {
      const results = entry.pairs.map(() => ({ applied: true }) as const);
      scheduler.onApplied(entry, results);
      sending.onApplied(entry, results);
    }
  };
  apply(scenario.entries.length - 1);
  sending.afterTurn();
  settle(OK_RESPONSE);
  scheduler.startCounting();
  scheduler.claims.adopt(scenario.task, scenario.run(1));
  scheduler.start();
  assert.equal(scheduler.status.openClaims, 1);
  const before = scenario.entries.length;
  assert.equal(scenario.when({ type: 'CancelTask', version: null }), null);
  apply(before);
  acknowledgeReport();
  await sending.idle();
  assert.equal(scheduler.status.openClaims, 0);
});
