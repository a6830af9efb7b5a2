import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serializeJson } from '../../src/api/http/responses/raw-json.ts';
import { toExecutionJson, toTaskRecordJson } from '../../src/api/http/responses/task-json.ts';
import type { Execution, Target, Task, TaskRecord } from '../../src/ui/api/responses.ts';
import type { ActorEvent, ActorView } from '../../src/ui/debugger/inspector/actor-view.ts';
import { buildTargetView } from '../../src/ui/debugger/inspector/target-view.ts';
import { buildExecutionView, buildTaskView } from '../../src/ui/debugger/inspector/task-views.ts';
import { TASK_JSON } from '../support/response-fixtures.ts';
import { errorOutcome, responseOutcome, Scenario } from '../tasks/scenario.ts';

const DUE = '2027-01-01T00:01:00.000Z';
const TASK: Task = { ...TASK_JSON, id: '1', next_at: DUE };

const readRun = (given: Scenario): Execution => JSON.parse(serializeJson(toExecutionJson(given.run(1))));
const contextOf = ({ context = [] }: ActorEvent) => Object.fromEntries(context);
const linksOf = ({ why }: Pick<ActorView, 'why'>) => why?.links.map(({ label }) => label);

/** Returns the stored run after each of its transitions. A dead letter is retried manually. */
function recordRun(statuses: readonly (number | null)[]): readonly Execution[] {
  const given = new Scenario().create().after(60_000);
  const snapshots: Execution[] = [];
  for (const status of statuses) {
    if (snapshots.at(-1)?.state === 'failed') {
      given.after(1_000).when({ type: 'RetryRun', run: 1, version: null });
      snapshots.push(readRun(given));
    }
    if (snapshots.length === 0) given.claim();
    else given.at(given.run(1).nextAttemptAtMs ?? 0).claimAttempt(1);
    snapshots.push(readRun(given));
    given.outcome(1, status === null ? errorOutcome(false) : responseOutcome(status));
    snapshots.push(readRun(given));
  }
  return snapshots;
}
const finishRun = (...statuses: number[]): Execution => recordRun(statuses).at(-1) as Execution;

test('every past value of a run is the value that was stored at that time', () => {
  const failures = [500, 503, 429, 404, null];
  for (const statuses of failures.flatMap((first) => failures.map((second) => [first, second, 200]))) {
    const snapshots = recordRun(statuses);
    const { events } = buildExecutionView(snapshots.at(-1) as Execution, TASK);
    assert.equal(events.length, snapshots.length);
    for (const [index, event] of events.entries()) {
      const run = snapshots[index] as Execution;
      const last = run.attempts.at(-1);
      const { task: _, ...context } = contextOf(event);
      const stored = { ...run, attempt: last?.number, node: last?.node_id, result: last?.result };
      assert.partialDeepStrictEqual(stored, { ...context, state: event.to });
    }
  }
});

test('past failure counts are shown only if the total proves them', () => {
  const run = finishRun(500, 500, 200);
  const countsOf = (one: Execution) =>
    buildExecutionView(one, TASK)
      .events.map((event) => contextOf(event).failures ?? '?')
      .join('');
  assert.equal(countsOf(run), '011222');
  assert.equal(countsOf({ ...run, failures: 1 }), '0????1');
  assert.equal(countsOf({ ...run, attempts: run.attempts.slice(1) }), '???2');
});

test('a past attempt shows the callback of its own version, with header values hidden', () => {
  const run = finishRun(200);
  const sent = {
    task_version: 1,
    url: 'https://old.example/',
    method: 'POST',
    headers: { authorization: 's3cret' },
  } as const;
  const view = buildExecutionView({ ...run, sent }, { ...TASK, version: 2 });
  assert.deepEqual(view.events[0]?.payload?.at(-1), ['header authorization', 'hidden']);
  assert.doesNotMatch(JSON.stringify(view), /s3cret/);
  assert.deepEqual(linksOf(view), ['Target https://old.example']);
  assert.deepEqual(linksOf(buildExecutionView({ ...run, sent: null }, { ...TASK, version: 2 })), []);
});

test('past schedules are restored only as far as the records prove them', () => {
  const given = new Scenario().create();
  for (const changes of [{ name: 'a' }, { schedule: '5 * * * *' }])
    assert.equal(given.after(1_000).when({ type: 'UpdateTask', changes, version: null }), null);
  const task = { ...TASK, schedule: '5 * * * *', updated_at: new Date(given.nowMs).toISOString() };
  const records = given.task.records.map(toTaskRecordJson) as TaskRecord[];
  const schedulesOf = (list: TaskRecord[]) =>
    buildTaskView(task, list, []).events.map((event) => contextOf(event).schedule);
  assert.deepEqual(schedulesOf(records), ['* * * * *', '* * * * *', '5 * * * *']);
  assert.deepEqual(schedulesOf(records.slice(0, 2)), [undefined, undefined]);
  assert.deepEqual(schedulesOf(records.map(({ at, type, by }) => ({ at, type, by }))), [
    undefined,
    undefined,
    '5 * * * *',
  ]);
});

test('a blocked task links to its run and to the limit, target or worker', () => {
  const blockers = [
    ['rate_limit', 'mail', 'Limit mail'],
    ['circuit_breaker', 'https://a.example', 'Target https://a.example'],
    ['no_worker', 'xcron://app', 'Worker xcron://app'],
  ] as const;
  for (const [reason, name, label] of blockers) {
    const queued = { reason, name, since: DUE };
    assert.deepEqual(linksOf(buildTaskView({ ...TASK, queued }, [], [])), [label]);
    assert.deepEqual(linksOf(buildTaskView(TASK, [], [{ ...finishRun(500), queued }])), ['Run 1', label]);
  }
  const claimed = recordRun([200])[0] as Execution;
  assert.equal(linksOf(buildExecutionView(claimed, { ...TASK, limit: 'mail' }))?.[0], 'Limit mail');
  const unlisted = buildTaskView({ ...TASK, health: 'blocked', health_cause: { kind: 'limit', name: 'mail' } }, [], []);
  assert.equal(unlisted.why?.text, 'The task is blocked because limit mail is exhausted.');
});

test('a run says so if its sender reports that a rate limit holds it', () => {
  const run = recordRun([200])[0] as Execution;
  const task = { ...TASK, limit: 'crm' };
  const actor = { machine: 'attempt', state: 'waiting', active: true, context: { rate_limit: 'crm' }, transitions: [] };
  const sender = { node_id: 'n2', status: 'ok', actors: [actor] } as const;
  for (const { why } of [buildExecutionView(run, task, sender), buildTaskView(task, [], [run], sender)])
    assert.equal(why?.text, 'Run 1 has not been sent: rate limit crm holds it on its sender, n2.');
  assert.match(buildExecutionView(run, task, { ...sender, actors: [] }).why?.text ?? '', /^Run 1 waits for a result:/);
});

test('a target or a worker says what it waits for', () => {
  const viewOf = (fields: object) =>
    buildTargetView(
      'xcron://app',
      { items: [{ target: 'xcron://app', state: 'up', ...fields } as Target], more: false },
      [],
    );
  assert.match(viewOf({ state: 'down', reason: 'not_connected' }).why?.text ?? '', /waits for a process to connect/);
  assert.equal(viewOf({ worker: { slots: 0, depth: 2 } }).why?.text, 'No process is connected, with 2 runs waiting.');
  assert.deepEqual(linksOf(viewOf({ queues: [{ blocked_by: 'rate_limit', limit: 'mail', depth: 2 }] })), [
    'Limit mail',
  ]);
});
