/** Who alerts when the first step of a nightly chain fails once, and a later step with its own time waits for a day. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fields } from './fields.ts';
import { assertAccepted, Trial } from './law.ts';
import type { Play } from './play.ts';
import { PLAIN_TASK } from './scenario.ts';
import { pathOf, toTimestamp } from './world/api.ts';
import { callbackOf } from './world/http-targets.ts';
import { ALERTS_URL } from './world/targets.ts';

const ALERTING = { on_failure: { url: ALERTS_URL } };
const FAILED_AT = '2027-02-24T02:30:00.000Z';

/** `a` runs at 02:30, and `b` inherits that time. `c` runs at 08:00. Returns the alerts of three nights. */
function listAlerts(fieldsOfA: Fields, after: 'a' | 'b'): Promise<string[]> {
  const a = { ...PLAIN_TASK, fields: fieldsOfA };
  const b = { ...PLAIN_TASK, fields: ALERTING, schedule: 'inherited' } as const;
  const prepare = async ({ world }: Play): Promise<void> => {
    world.targets.findOverride = (nominalAt) => (nominalAt === FAILED_AT ? 'refuses' : undefined);
  };
  const betweenSteps = async (play: Play): Promise<void> => {
    const c = { ...ALERTING, schedule: '0 8 * * *', after: [after], callback: callbackOf('c') };
    assertAccepted(await play.ask('PUT', pathOf('c'), c), 'the last step');
  };
  const steps = [{ action: 'wait', key: 'a', afterPeriods: 0.01 }] as const;
  const trial = new Trial({ startDate: '2027-02-24', cadence: 'nightly', a, b, steps });
  return trial.play({ prepare, betweenSteps }, async ({ world }) =>
    world.targets.alerts.map(({ atMs, body }) => `${body.task?.key} ${toTimestamp(atMs).slice(5, 16)}`),
  );
}

for (const after of ['a', 'b'] as const)
  test(`U8: the recovery of ${after} causes no alert about the night that was reported`, async () => {
    assert.deepEqual(await listAlerts(ALERTING, after), ['a 02-24T02:30']);
  });

test('U8: the recovery of a blocked step that has alerted causes no alert behind it', async () => {
  assert.deepEqual(await listAlerts({}, 'b'), ['b 02-24T03:30']);
});

test('U8: a failure below `alert_after` is reported by the tasks that it blocks', async () => {
  assert.deepEqual(await listAlerts({ ...ALERTING, alert_after: 3 }, 'a'), ['b 02-24T03:30', 'c 02-24T09:00']);
});
