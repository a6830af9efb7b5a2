import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { Attempt, Execution } from '../../src/ui/api/responses.ts';
import { setDisplayZone } from '../../src/ui/components/time-zone.ts';
import { describeRunStart, describeSendTime } from '../../src/ui/tasks/run-delays.ts';

before(() => setDisplayZone('utc'));
after(() => setDisplayZone('local'));

const at = (seconds: string): string => `2027-01-01T03:00:${seconds}Z`;
const attempt = (claimed: string, started: string | null, ended: string | null, number = 1) =>
  ({
    number,
    node_id: 'n2',
    claimed_at: at(claimed),
    started_at: started && at(started),
    ended_at: ended && at(ended),
  }) as Attempt;
const run = (attempts: readonly Attempt[], changes: Partial<Execution> = {}) =>
  ({
    run: 4,
    trigger: 'schedule',
    scheduled_at: at('00.000'),
    created_at: at('00.001'),
    attempts,
    ...changes,
  }) as Execution;

test('a run’s description gives its due time, its delay and any known cause of the delay', () => {
  const due = 'Due at 2027-01-01 03:00:00 UTC';
  const late = [attempt('12.000', '12.040', null)];
  assert.equal(describeRunStart(run([]), null), `${due}.`);
  assert.equal(describeRunStart(run([attempt('00.001', '00.014', null)]), null), `${due}, sent 14 ms later.`);
  assert.equal(describeRunStart(run(late), null), `${due}, sent 12.0 s late.`);
  const earlier = run([], { run: 3, ended_at: at('11.900') });
  assert.equal(
    describeRunStart(run(late), earlier),
    `${due}, sent 12.0 s late: run 3 was still in progress until 03:00:11.`,
  );
  // This previous run ended before the due time, so it is not the cause.
  assert.equal(
    describeRunStart(run(late), { ...earlier, ended_at: '2027-01-01T02:59:59Z' }),
    `${due}, sent 12.0 s late.`,
  );
  assert.equal(
    describeRunStart(run([attempt('00.001', '05.001', null)]), null),
    `${due}, sent 5.0 s late: n2 held it for 5.0 s before it could send it.`,
  );
  assert.match(
    describeRunStart(run(late, { trigger: 'manual', created_at: at('11.990') }), null),
    /^Started manually .+ 50 ms later/,
  );
});

test('an attempt’s description gives the time since the previous attempt', () => {
  const first = attempt('00.000', '00.010', '01.000');
  assert.equal(describeSendTime(first, undefined), 'sent at 03:00:00');
  assert.equal(
    describeSendTime(attempt('03.000', '03.500', null, 2), first),
    'sent at 03:00:03, 2.5 s after the previous attempt',
  );
});
