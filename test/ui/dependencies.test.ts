import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskEvent } from '../../src/tasks/evolve/event.ts';
import type { ApiClient } from '../../src/ui/api/client.ts';
import type { Execution, Task } from '../../src/ui/api/responses.ts';
import { describeEvent } from '../../src/ui/cluster/cluster-labels.ts';
import { buildExecutionView } from '../../src/ui/debugger/inspector/task-views.ts';
import { toChangeEvent } from '../../src/ui/debugger/trace-events.ts';
import { summarizeWait } from '../../src/ui/runs/run-summary.ts';
import { buildRunTimeline } from '../../src/ui/runs/run-timeline.ts';
import { seemsToAwaitUpstream } from '../../src/ui/runs/upstream-wait.ts';
import {
  buildCreateRequest,
  buildPreviewRequest,
  buildUpdateRequest,
  DEFAULT_TASK_FORM,
  type TaskForm,
} from '../../src/ui/tasks/editor/task-form.ts';
import { type BulkAction, runBulkAction } from '../../src/ui/tasks/list/bulk.ts';
import { ATTEMPT_JSON, RUN_JSON, TASK_JSON } from '../support/response-fixtures.ts';
import { Scenario } from '../tasks/scenario.ts';

const URL = 'http://127.0.0.1:9000/';
const OWN: TaskForm = { ...DEFAULT_TASK_FORM, url: URL, schedule: '@daily', timezone: 'Asia/Tokyo', jitter: '5m' };
const INHERITED: TaskForm = { ...OWN, schedule: '@after', after: 'dump', jitter: '' };

test('a form with upstream tasks and no schedule inherits one, without the hidden fields', () => {
  const { text, problems } = buildCreateRequest({ ...OWN, key: ' upload ', schedule: '', after: 'dump, verify' });
  assert.deepEqual(problems, {});
  const expected = { key: 'upload', schedule: '@after', callback: { url: URL }, after: ['dump', 'verify'] };
  assert.deepEqual(JSON.parse(text), expected);
  assert.match(buildCreateRequest({ ...INHERITED, after: ' , ' }).problems['/schedule'] ?? '', /Runs after/);
});

test('an edit to an inherited schedule clears the jitter, and an edit back keeps the time zone that the form shows', () => {
  const patch = (form: TaskForm, before: TaskForm): unknown => JSON.parse(buildUpdateRequest(form, before).text);
  const inherit = { schedule: '@after', timezone: null, jitter: null, after: ['dump'] };
  assert.deepEqual(patch({ ...OWN, schedule: '', after: 'dump' }, OWN), inherit);
  assert.deepEqual(patch({ ...INHERITED, schedule: '' }, INHERITED), {});
  assert.deepEqual(patch({ ...INHERITED, schedule: '@daily' }, INHERITED), {
    schedule: '@daily',
    timezone: 'Asia/Tokyo',
  });
});

test('the preview of an inherited schedule is that of the first upstream task in the namespace', () => {
  const { path } = buildPreviewRequest({ ...INHERITED, namespace: 'shop', after: 'a/b, c' }, '7');
  assert.equal(path, 'v1/namespaces/shop/tasks/key:a%2Fb/preview');
  assert.equal(buildPreviewRequest({ ...INHERITED, after: '' }, '7').path, null);
});

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();
const DUMP = { key: 'dump', state: 'failed', execution_id: 'e', task_id: '9', run: 3 };
const WAITING: Execution = {
  ...RUN_JSON,
  state: 'waiting',
  scheduled_at: at(0),
  created_at: at(0),
  ended_at: null,
  next_attempt_at: null,
  attempts: [],
  waits: [],
  upstream: [DUMP],
  released_at: null,
};
const RELEASED: Execution = {
  ...WAITING,
  state: 'succeeded',
  ended_at: at(41),
  attempts: [{ ...ATTEMPT_JSON, claimed_at: at(40), started_at: at(40), ended_at: at(41), waits: [] }],
  upstream: [{ ...DUMP, state: 'succeeded' }],
  released_at: at(40),
};

test('the timeline and the table of runs attribute the time before the release to the upstream tasks', () => {
  const listSpans = (run: Execution): readonly string[] =>
    buildRunTimeline(run, 60_000).map(({ kind, toMs, isOpen }) => `${kind} ${toMs}${isOpen ? ' open' : ''}`);
  assert.deepEqual(listSpans(WAITING), ['upstream 60000 open']);
  assert.deepEqual(listSpans(RELEASED), ['upstream 40000', 'attempt 41000']);
  assert.deepEqual(listSpans({ ...WAITING, state: 'skipped', ended_at: at(50) }), ['upstream 50000']);
  const cause = { reason: 'upstream', name: null };
  assert.deepEqual(summarizeWait(RELEASED, 60_000), { durationMs: 40_000, cause, isPartlyExplained: false });
});

test('the timeline does not attribute downtime before the release to the upstream tasks', () => {
  const waits = [{ reason: 'no_leader', name: null, duration_ms: 30_000 }];
  const run = { ...RELEASED, attempts: [{ ...RELEASED.attempts[0], waits }] };
  assert.deepEqual(
    buildRunTimeline(run, 60_000).map(({ kind, toMs }) => `${kind} ${toMs}`),
    ['upstream 10000', 'wait 40000', 'attempt 41000'],
  );
});

test('a list distinguishes a run that waits for upstream tasks from one that is retried', () => {
  const summary = {
    id: 'e',
    state: 'waiting',
    scheduled_at: at(0),
    ended_at: null,
    status: null,
    error: null,
  } as const;
  const task: Task = { ...TASK_JSON, after: ['dump'], last_run: { ...summary, attempts: 0 } };
  assert.equal(seemsToAwaitUpstream(task), true);
  assert.equal(seemsToAwaitUpstream({ ...task, after: null }), false);
  assert.equal(seemsToAwaitUpstream({ ...task, last_run: { ...summary, status: 500, attempts: 1 } }), false);
  assert.equal(seemsToAwaitUpstream({ ...task, health_cause: { kind: 'limit', name: 'db' } }), false);
});

test('the inspector shows the wait before the first attempt, and how it ended', () => {
  const listEvents = (run: Execution): string =>
    buildExecutionView(run, TASK_JSON)
      .events.map(({ event }) => event)
      .join(' ');
  assert.equal(listEvents(RELEASED), 'REQUEST UpstreamChecked CLAIM SUCCEED');
  const forced = { ...RELEASED, upstream: [DUMP], manual_retry: { at: at(40), was_dead_letter: false } };
  assert.equal(listEvents(forced), 'REQUEST REVIVE CLAIM SUCCEED');
  assert.deepEqual(buildExecutionView(WAITING, TASK_JSON).why, {
    text: 'Run 1 waits for upstream task dump (failed).',
    links: [{ label: 'Run 3 of dump', href: '#actor=run:9/3' }],
  });
});

test('a trace shows the wait, and a release that replaces another run is no cancellation', () => {
  const given = new Scenario().create().after(60_000);
  given.claim();
  const waiting = { ...given.run(1), run: 2, state: 'waiting' } as const;
  const { taskId, executionId } = waiting;
  const describe = (before: typeof waiting | null, ...events: readonly TaskEvent[]): string => {
    const applied = events.map((event) => ({ event, older: false, refused: null }));
    const { event, detail } = toChangeEvent({ kind: 'execution', id: '1/2', before, after: waiting }, applied, 0, null);
    return `${event}: ${detail}`;
  };
  const opened = { type: 'ExecutionOpened', taskId, run: 2, executionId, scheduledAtMs: 0, nextAtMs: null } as const;
  assert.equal(describe(null, opened), 'REQUEST: waits for upstream tasks');
  const checked = { type: 'UpstreamChecked', taskId, run: 2, upstream: [{ key: 'dump', state: 'failed' }] } as const;
  assert.equal(describe(waiting, checked), 'UpstreamChecked: dump: failed');
  const replaced = { type: 'ExecutionsWithdrawn', taskId, runs: [1], takenThroughMs: null } as const;
  assert.equal(describe(waiting, replaced, { ...checked, isReleased: true }), 'UpstreamChecked: released');
});

test('the event feed distinguishes a release from a check', () => {
  const event = { id: '1', kind: 'UpstreamChecked', run: 2 };
  assert.match(describeEvent({ ...event, released: true }).label, /^run 2 was released/);
  assert.doesNotMatch(describeEvent({ ...event, released: false }).label, /released/);
});

test('the list runs a single task through its own route, and reports the warnings of each action', async () => {
  const calls: unknown[] = [];
  const send = async (_: string, path: string) => {
    calls.push(path);
    return { ok: true, value: { done: 1, failed: [], next_cursor: null, warnings: ['about upload'] } };
  };
  for (const verb of ['run', 'pause'] satisfies BulkAction[])
    await runBulkAction({ send } as unknown as ApiClient, verb, ['7'], (_, warnings) => calls.push(warnings));
  assert.deepEqual(calls, ['v1/tasks/7/run', ['about upload'], 'v1/tasks/bulk/pause', ['about upload']]);
});
