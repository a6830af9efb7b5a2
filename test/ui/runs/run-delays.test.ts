import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { Attempt, Execution } from '../../../src/ui/api/responses.ts';
import { setDisplayZone } from '../../../src/ui/components/time-zone.ts';
import { describeRunStart, describeSendTime } from '../../../src/ui/runs/run-delays.ts';
import { buildRunTimeline } from '../../../src/ui/runs/run-timeline.ts';
import { ATTEMPT_JSON, RUN_JSON } from '../../support/response-fixtures.ts';

before(() => setDisplayZone('utc'));
after(() => setDisplayZone('local'));

const at = (seconds: string): string => `2027-01-01T03:00:${seconds}Z`;
const ms = (seconds: string): number => Date.parse(at(seconds));
const attempt = (claimed: string, started: string | null, ended: string | null, number = 1, changes = {}): Attempt => ({
  ...ATTEMPT_JSON,
  status: ended === null ? null : 503,
  number,
  node_id: 'n2',
  claimed_at: at(claimed),
  started_at: started && at(started),
  ended_at: ended && at(ended),
  result: ended === null ? 'open' : 'failed',
  waits: [],
  ...changes,
});
const run = (attempts: readonly Attempt[], changes: Partial<Execution> = {}): Execution => ({
  ...RUN_JSON,
  state: attempts.at(-1)?.result === 'open' ? 'attempting' : 'waiting',
  run: 4,
  trigger: 'schedule',
  scheduled_at: at('00.000'),
  created_at: at('00.001'),
  ended_at: null,
  next_attempt_at: null,
  queued: null,
  attempts,
  ...changes,
});

const DUE = 'Due at 2027-01-01 03:00:00 UTC';
const behindLimit = (duration_ms: number) => ({ reason: 'limit_concurrency', name: 'warehouse-db', duration_ms });
const describe = (execution: Execution): string => describeRunStart(execution, ms('59.000'));
const listSpans = (execution: Execution) =>
  buildRunTimeline(execution, ms('59.000')).map((span) => [
    span.kind === 'wait' ? span.reason : span.kind,
    (span.fromMs - ms('00.000')) / 1_000,
    (span.toMs - ms('00.000')) / 1_000,
  ]);

test('a run’s description gives its due time and its recorded waits', () => {
  assert.equal(describe(run([])), `${DUE}.`);
  assert.equal(describe(run([attempt('00.001', '00.014', null)])), `${DUE}, sent 14 ms later.`);
  const queued = attempt('45.000', '45.020', null, 1, { waits: [behindLimit(45_000)] });
  assert.equal(describe(run([queued])), `${DUE}, queued 45 s behind limit \`warehouse-db\`.`);
  assert.match(describe(run([queued], { trigger: 'manual' })), /^Started manually .+ queued 45 s/);
});

test('a delay without a recorded reason is not attributed to any cause', () => {
  assert.equal(
    describe(run([attempt('12.000', '12.040', null)])),
    `${DUE}, waited 12 s for which no reason was recorded.`,
  );
  const partly = run([attempt('30.000', '30.000', '31.000', 1, { waits: [behindLimit(10_000)] })]);
  assert.deepEqual(listSpans(partly), [
    ['unexplained', 0, 20],
    ['limit_concurrency', 20, 30],
    ['attempt', 30, 31],
  ]);
});

test('the waits of a withheld attempt count towards the delay of the first request', () => {
  const attempts = [
    attempt('00.000', null, '30.000', 1, { result: 'withheld', waits: [behindLimit(30_000)] }),
    attempt('31.000', '31.000', null, 2, { waits: [behindLimit(1_000)] }),
  ];
  assert.equal(describe(run(attempts)), `${DUE}, queued 31 s behind limit \`warehouse-db\`.`);
});

test('a claimed run whose request is not in flight is drawn as queued', () => {
  const queued = { reason: 'target_concurrency', name: 'https://api.example', since: at('00.000') } as const;
  assert.deepEqual(listSpans(run([attempt('00.000', null, null)], { queued })), [['target_concurrency', 0, 59]]);
});

test('the timeline shows backoff between attempts, and until the next attempt', () => {
  const backoff = { reason: 'backoff', name: null, duration_ms: 2_000 };
  const attempts = [
    attempt('00.000', '00.000', '01.000'),
    attempt('08.000', '08.000', '09.000', 2, { waits: [behindLimit(5_000), backoff] }),
  ];
  assert.deepEqual(listSpans(run(attempts, { state: 'waiting', next_attempt_at: at('13.000') })), [
    ['attempt', 0, 1],
    ['backoff', 1, 3],
    ['limit_concurrency', 3, 8],
    ['attempt', 8, 9],
    ['backoff', 9, 13],
  ]);
});

test('attempts that are no longer retained are not drawn as a wait', () => {
  const partial = run([attempt('40.000', '40.000', '41.000', 12)]);
  assert.deepEqual(listSpans(partial)[0], ['not_retained', 0, 40]);
  assert.equal(describe(partial), `${DUE}.`);
});

test('an attempt’s description gives the time since the previous attempt', () => {
  const first = attempt('00.000', '00.010', '01.000');
  assert.equal(describeSendTime(first.started_at, undefined, null), 'sent at 03:00:00');
  assert.equal(
    describeSendTime(attempt('03.000', '03.500', null, 2).started_at, first, null),
    'sent at 03:00:03, 2.5 s after the previous attempt',
  );
});

test('an attempt that failed before its request is not described as sent', () => {
  const verbs = { token_unavailable: 'attempted', connect_timeout: 'attempted', token_rejected: 'sent' };
  for (const [error, verb] of Object.entries(verbs)) {
    const failed = attempt('00.001', '00.014', '00.020', 1, { status: null, error });
    assert.equal(describe(run([failed])), `${DUE}, ${verb} 14 ms later.`);
    assert.equal(describeSendTime(failed.started_at, undefined, error), `${verb} at 03:00:00`);
  }
});
