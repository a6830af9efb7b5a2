/** Who alerts when a step of a chain fails, and a later step with its own time keeps waiting after the recovery (U8). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertAccepted } from './law.ts';
import { type Definition, pathOf, toTimestamp } from './world/api.ts';
import { callbackOf } from './world/http-targets.ts';
import { ALERTS_URL, type Behaviour } from './world/targets.ts';
import { World } from './world/world.ts';

const ALERTING = { on_failure: { url: ALERTS_URL } };
const NIGHTLY = { schedule: '30 2 * * *' };
const HALF_HOURLY = { schedule: '*/30 * * * *' };

/** Times are a day of February and a time of day, such as `24T02:30`. */
const toMs = (time: string): number => Date.parse(`2027-02-${time}Z`);
const toTime = (atMs: number): string => toTimestamp(atMs).slice(8, 16);

interface History {
  readonly a: Definition;
  /** `b` inherits the schedule of `a`. `c` is due at 08:10. */
  readonly cRunsAfter: 'a' | 'b';
  /** Each task behaves like this from the given time on. */
  readonly targets: readonly (readonly [time: string, key: string, behaviour: Behaviour])[];
  /** When `a` gets the failure URL that `b` and `c` have. */
  readonly urlAddedAt?: string;
}

async function listAlerts({ a, cRunsAfter, targets, urlAddedAt }: History): Promise<string[]> {
  const world = new World({ startMs: toMs('24T00:01'), hasWorker: false, namespace: undefined });
  await world.start();
  try {
    const b = { ...ALERTING, after: ['a'] };
    const c = { ...ALERTING, schedule: '10 8 * * *', after: [cRunsAfter] };
    // With variables, no later success stands in for a failed run.
    for (const [key, task] of Object.entries({ a, b, c }))
      assertAccepted(
        await world.ask('PUT', pathOf(key), { ...task, callback: callbackOf(key), variables: 'url' }),
        key,
      );
    for (const [time, key, behaviour] of targets) {
      await world.passUntil(toMs(time));
      world.targets.behaviours.set(key, behaviour);
      if (time === urlAddedAt) assertAccepted(await world.ask('PATCH', pathOf('a'), ALERTING), 'the URL');
    }
    await world.passUntil(toMs('26T07:00'));
    return world.targets.alerts.map(({ atMs, body }) => `${body.task?.key} ${toTime(atMs)}`);
  } finally {
    await world.kill();
  }
}

const failBetween = (key: string, from: string, until: string, behaviour: Behaviour = 'refuses') =>
  [
    [from, key, behaviour],
    [until, key, 'succeeds'],
  ] as const;
const FAILED_NIGHT = failBetween('a', '24T02:00', '24T03:00');

for (const cRunsAfter of ['a', 'b'] as const)
  test(`the recovery of ${cRunsAfter} causes no alert about the night that was reported`, async () => {
    const alerts = await listAlerts({ a: { ...NIGHTLY, ...ALERTING }, cRunsAfter, targets: FAILED_NIGHT });
    assert.deepEqual(alerts, ['a 24T02:30']);
  });

test('the recovery from an unknown outcome causes no alert either', async () => {
  const a = { ...NIGHTLY, ...ALERTING, delivery: 'at_most_once', timeout: '10s' };
  const targets = failBetween('a', '24T02:00', '24T03:00', 'slow');
  assert.deepEqual(await listAlerts({ a, cRunsAfter: 'a', targets }), ['a 24T02:30']);
});

test('the recovery of a blocked step that has alerted causes no alert behind it', async () => {
  assert.deepEqual(await listAlerts({ a: NIGHTLY, cRunsAfter: 'b', targets: FAILED_NIGHT }), ['b 24T03:30']);
});

test('a failure below `alert_after` is reported by the tasks that it blocks', async () => {
  const a = { ...NIGHTLY, ...ALERTING, alert_after: 3 };
  assert.deepEqual(await listAlerts({ a, cRunsAfter: 'a', targets: FAILED_NIGHT }), ['b 24T03:30', 'c 24T09:10']);
});

test('a short, unreported incident causes an alert, although an earlier one has begun the block', async () => {
  const a = { ...HALF_HOURLY, ...ALERTING, alert_after: 3 };
  const targets = [...failBetween('b', '24T07:50', '24T08:20'), ...failBetween('a', '25T07:50', '25T08:20')];
  const alerts = await listAlerts({ a, cRunsAfter: 'b', targets });
  assert.deepEqual(alerts, ['b 24T08:00', 'c 25T08:30']);
});

test('a failure from before the blocker had a failure URL is reported by the task that it blocks', async () => {
  const targets = failBetween('a', '24T07:50', '24T08:20');
  const alerts = await listAlerts({ a: HALF_HOURLY, cRunsAfter: 'a', targets, urlAddedAt: '24T08:20' });
  assert.deepEqual(alerts, ['c 24T09:10']);
});
