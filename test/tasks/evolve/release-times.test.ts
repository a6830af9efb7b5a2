import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Scenario, START_MS } from '../scenario.ts';

/** Members of 0.9.0 ignore the fields of entry version 19. An entry of version 18 must give every member their state. */

const DUE_AT_MS = START_MS + 60_000;
const RELEASED_AT_MS = DUE_AT_MS + 5_000;

for (const [version, readyAtMs, nextAttemptAtMs] of [
  [18, undefined, RELEASED_AT_MS],
  [19, DUE_AT_MS, START_MS],
] as const)
  test(`a release in an entry of version ${version} ${version === 18 ? 'ignores' : 'keeps'} its times`, () => {
    const given = new Scenario().create({ after: ['dump'] }).at(RELEASED_AT_MS);
    given.version = version;
    given.claim();
    const upstream = [{ key: 'dump', state: 'succeeded' }];
    const times = { readyAtMs: DUE_AT_MS, queuedAtMs: START_MS };
    const release = { type: 'UpstreamChecked', taskId: given.taskId, run: 1, upstream, isReleased: true, ...times };
    given.apply({ requires: [], events: [release], by: 'schedule' });
    const run = given.run(1);
    assert.deepEqual(
      [run.releasedAtMs, run.readyAtMs, run.nextAttemptAtMs],
      [RELEASED_AT_MS, readyAtMs, nextAttemptAtMs],
    );
  });

for (const [version, periods] of [
  [18, undefined],
  [19, [{ receiver: 'etl', job: 'load', sinceMs: START_MS, untilMs: DUE_AT_MS }]],
] as const)
  test(`entries of version ${version} ${version === 18 ? 'omit' : 'record'} the period of a job pause`, () => {
    const given = new Scenario();
    given.version = version;
    const setPauses = (jobs) => ({
      requires: [],
      events: [{ type: 'JobPausesSet', receiver: 'etl', jobs }],
      by: 'test',
    });
    given.apply(setPauses(['load']));
    given.at(DUE_AT_MS).apply(setPauses([]));
    assert.deepEqual(given.state.meta().jobPausePeriods, periods);
  });
