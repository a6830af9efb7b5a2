import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serializeJson } from '../../../src/api/http/responses/raw-json.ts';
import { toExecutionJson } from '../../../src/api/http/responses/task-json.ts';
import type { ActorContext } from '../../../src/trace/actor-snapshot.ts';
import type { Attempt, Execution, Task } from '../../../src/ui/api/responses.ts';
import { describeOpenAttempt } from '../../../src/ui/runs/open-attempt.ts';
import { TASK_JSON } from '../../support/response-fixtures.ts';
import { Scenario } from '../../tasks/scenario.ts';

const START = new Date(0).toISOString();

function describeWith(context: ActorContext, attempt: Partial<Attempt> = {}, task: Partial<Task> = {}): string | null {
  const given = new Scenario().create().after(60_000);
  given.claim();
  const run: Execution = JSON.parse(serializeJson(toExecutionJson(given.run(1))));
  const attempts = run.attempts.map((one) => ({ ...one, claimed_at: START, task_version: 1, ...attempt }));
  const actors = [{ machine: 'attempt', state: 'requesting', active: true, context, transitions: [] }];
  return describeOpenAttempt(
    { ...run, attempts },
    { ...TASK_JSON, version: 1, timeout: '30s', deadline: '2h', ...task },
    { node_id: 'n1', status: 'ok', actors },
    20_000,
  );
}

test('an open request has the times that its sender reports, even after an edit', () => {
  const times = { running_ms: 5_400, timeout_ms: 600_000 };
  assert.equal(describeWith({ ...times, extensible: true }), 'Running for 5 s. Timeout: 10 min, extensible.');
  assert.equal(describeWith({ ...times, extensible: false }, {}, { version: 2 }), 'Running for 5 s. Timeout: 10 min.');
});

test('without the times of its sender, an attempt shows only what is stored', () => {
  assert.equal(describeWith({}), 'Claimed 20 s ago. Timeout: at least 30 s.');
  assert.match(describeWith({}, {}, { version: 2 }) ?? '', /timeout is unknown/);
});

test('heartbeats and reports extend a timeout', () => {
  const callback = { ...TASK_JSON.callback, url: 'xcron://mail/send' };
  assert.equal(
    describeWith({}, { started_at: START }, { callback }),
    'Running for 20 s. Timeout: 30 s, extensible by heartbeats up to 2 h.',
  );
  assert.equal(
    describeWith({}, { started_at: START, status: 202 }),
    'Running for 20 s. Timeout: 2 h, extensible by reports.',
  );
});

test('an attempt that is delayed or has ended shows no times', () => {
  assert.equal(describeWith({ rate_limit: 'mail' }), null);
  assert.equal(describeWith({}, { result: 'failed' }), null);
});
