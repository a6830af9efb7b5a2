import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OVERLOAD_DETAIL } from '../../../src/tasks/runs/attempt-errors.ts';
import { type DiagnosedRun, diagnoseRuns } from '../../../src/tasks/runs/diagnosis.ts';

type Attempt = DiagnosedRun['attempts'][number];

const responded = (status: number, task_version = 1): Attempt => ({
  task_version,
  result: status < 300 ? 'succeeded' : 'failed',
  status,
  error: null,
});
const failed = (error: string): Attempt => ({ task_version: 1, result: 'failed', status: null, error });
const OPEN: Attempt = { task_version: 1, result: 'open', status: null, error: null };

/** Takes the attempts of each run, newest run first. */
function describeRuns(...runs: readonly (readonly Attempt[])[]): string {
  const diagnosis = diagnoseRuns(runs.map((attempts, at) => ({ run: runs.length - at, attempts })));
  return diagnosis === null ? '' : `Run ${diagnosis.run} ${diagnosis.cause}. ${diagnosis.remedy}`;
}

test('each known failure has its own cause and remedy', () => {
  for (const [attempts, expected] of [
    [
      [failed('headers_timeout'), failed('total_timeout')],
      /task’s timeout\. .* \(xcron target set --concurrency.* raise the timeout/,
    ],
    [[responded(504), responded(524)], /at a proxy .* \(xcron target set --concurrency.* raise the proxy’s timeout/],
    [[{ ...failed('headers_timeout'), excerpt: OVERLOAD_DETAIL }], /busy host.* xcron target set --concurrency/],
    [[failed('token_unavailable')], /no OAuth token .* --callback-credentials/],
    [[responded(405)], /Change the task’s method/],
    [[responded(401), responded(403)], /credentials are probably missing or wrong/],
    [[301, 302, 303, 307, 308].map((status) => responded(status)), /was redirected.* Change the task’s URL/],
  ] as const) {
    for (const attempt of attempts) assert.match(describeRuns([attempt]), expected);
  }
});

test('other failures get no diagnosis, even after a known one', () => {
  for (const attempt of [responded(304), responded(404), responded(500), responded(502), failed('connect_timeout')])
    assert.equal(describeRuns([responded(504), attempt]), '');
  assert.equal(describeRuns(), '');
});

test('the diagnosis outlasts an attempt in flight, and a run that is given up', () => {
  assert.match(describeRuns([OPEN], [responded(405)]), /^Run 1 used a method/);
  assert.match(describeRuns([failed('target_down')], [responded(504), failed('given_up')]), /^Run 1 timed out/);
});

test('a success ends the diagnosis of earlier failures', () => {
  assert.equal(describeRuns([responded(200)], [failed('headers_timeout')], [responded(401), responded(200)]), '');
});

test('a run that succeeded after a timeout is reported until an updated task succeeds', () => {
  const repeated = [failed('headers_timeout'), responded(200)];
  assert.match(describeRuns(repeated), /^Run 1 succeeded only after .* done twice\. .* raise the timeout/);
  assert.match(describeRuns([responded(200)], [responded(504), responded(200)]), /^Run 1 succeeded only .* proxy/);
  assert.equal(describeRuns([responded(200, 2)], repeated), '');
});
