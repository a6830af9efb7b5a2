import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createOutcomeDecider } from '../../../src/node/delivery/outcome-deciders.ts';
import { TargetHealthTracker } from '../../../src/node/scheduler/breaker/target-health.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import { FEATURE_LEVELS } from '../../../src/tasks/log/entry-version.ts';
import { Scenario } from '../../tasks/scenario.ts';

const worker = { host: 'web-1', pid: 4711 };

/** Returns whether the decision names the worker, and the worker in the state. */
function report(status: number, featureLevel: number, entryVersion = featureLevel) {
  const given = new Scenario().create();
  given.after(60_000).claim();
  given.version = entryVersion;
  const options = {
    core: { configuration: { members: [], featureLevel } } as unknown as RaftCore,
    clock: { nowMs: () => given.nowMs },
    meta: () => given.state.meta(),
    random: () => 0,
    group: 0,
    health: new TargetHealthTracker(),
  };
  const result = { kind: 'result', status, retryAfterMs: null, excerpt: null, tookMs: 0, worker } as const;
  const decisions = createOutcomeDecider(options, (decision) => decision)(given.task, given.run(1), result);
  given.apply(...decisions);
  return [JSON.stringify(decisions).includes(worker.host), given.run(1).attempts[0]?.worker];
}

test('a worker is only written for a failure, and only if every member can read it', () => {
  const level = FEATURE_LEVELS.attemptWorkers;
  for (const status of [400, 500]) assert.deepEqual(report(status, level), [true, worker]);
  assert.deepEqual(report(200, level), [false, undefined]);
  assert.deepEqual(report(500, level - 1), [false, undefined]);
  // An election can lower the level between a decision and its entry.
  assert.deepEqual(report(500, level, level - 1), [true, undefined]);
});
