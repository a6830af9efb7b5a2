import assert from 'node:assert/strict';
import { test } from 'node:test';
import { machines } from '../../machines/all.ts';
import { serializeJson } from '../../src/api/http/responses/raw-json.ts';
import { toExecutionJson } from '../../src/api/http/responses/task-json.ts';
import type { Execution, Target, TargetList, Task, TaskRecord } from '../../src/ui/api/responses.ts';
import { formatActorLink, MACHINES_BY_KIND, parseActorLink } from '../../src/ui/debugger/inspector/actor-link.ts';
import { type ActorView, formatStatus, toPath } from '../../src/ui/debugger/inspector/actor-view.ts';
import { buildNodeViews } from '../../src/ui/debugger/inspector/node-views.ts';
import type { MemberActors } from '../../src/ui/debugger/inspector/responses.ts';
import { buildTargetView, findTargetState, toScopedTargetStates } from '../../src/ui/debugger/inspector/target-view.ts';
import { buildAttemptView, buildExecutionView, buildTaskView } from '../../src/ui/debugger/inspector/task-views.ts';
import { inspectorUrl } from '../../src/ui/route.ts';
import { TASK_JSON } from '../support/response-fixtures.ts';
import { responseOutcome, Scenario } from '../tasks/scenario.ts';

const TASK: Task = { ...TASK_JSON, id: '1' };
const targetList = (states: Readonly<Record<string, Target['state']>>, more = false): TargetList => ({
  items: Object.entries(states).map(([target, state]) => ({ target, state }) as Target),
  more,
});
const actorOf = (machine: string, state: string, active = true) => ({
  machine,
  state,
  active,
  context: {},
  transitions: [],
});
const memberWith = (...actors: MemberActors['actors']): MemberActors => ({ node_id: 'n1', status: 'ok', actors });

function createRun(status: number | null): Execution {
  const given = new Scenario().create().after(60_000);
  given.claim();
  if (status !== null) given.outcome(1, responseOutcome(status));
  return JSON.parse(serializeJson(toExecutionJson(given.run(1))));
}

test('every machine has an actor source in the inspector that highlights one of its states', () => {
  const run = createRun(200);
  const initialActors = Object.entries(machines).map(([name, { config }]) => actorOf(name, String(config.initial)));
  const views: Record<keyof typeof MACHINES_BY_KIND, readonly ActorView[]> = {
    node: buildNodeViews(memberWith(...initialActors)),
    task: [buildTaskView(TASK, [], [])],
    run: [buildExecutionView(run, TASK), buildAttemptView(run.attempts[0], null)],
    target: [buildTargetView('https://a.example', targetList({}), [])],
  };
  const all = Object.values(views).flat();
  assert.deepEqual(all.map(({ machine }) => machine).sort(), Object.keys(machines).sort());
  for (const view of all) assert.ok(formatStatus(view) in (machines[view.machine]?.states ?? {}), view.machine);
  // A member reports an actor under the ID of its machine.
  for (const name of MACHINES_BY_KIND.node.slice(1)) assert.equal(machines[name]?.id, name);
});

test('a member that does not report is never shown in a state', () => {
  const lastSeen = memberWith(actorOf('raft-role', 'follower'));
  const statusesOf = (status: MemberActors['status']) =>
    new Set(buildNodeViews({ node_id: 'n1', status, actors: [] }, lastSeen).map(formatStatus));
  assert.deepEqual(statusesOf('unreachable'), new Set(['unreachable']));
  assert.deepEqual(statusesOf('disconnected'), new Set(['no data']));
});

test('a finished actor is not shown as current', () => {
  const view = buildNodeViews(memberWith(actorOf('leader-term', 'ended', false)))[2];
  assert.equal(view?.status.kind, 'no actor');
  assert.match(view.status.explanation, /finished in the state ended/);
});

test('an open attempt has a state only if its sender reports one', () => {
  const [attempt] = createRun(null).attempts;
  const senders = [
    null,
    memberWith(),
    memberWith(actorOf('attempt', 'reading')),
    { ...memberWith(), status: 'unreachable' as const },
  ];
  assert.deepEqual(
    senders.map((sender) => formatStatus(buildAttemptView(attempt, sender))),
    ['no data', 'no actor', 'reading', 'unreachable'],
  );
});

test('the history of a task yields only transitions of the task machine', () => {
  const types = ['Created', 'Updated', 'Paused', 'Updated', 'Resumed', 'Completed', 'Updated', 'Paused', 'Cancelled'];
  const records = types.map(
    (type, index): TaskRecord => ({ at: new Date(index).toISOString(), type: `Task${type}`, by: 'a' }),
  );
  const path = toPath(buildTaskView(TASK, records, []).events);
  assert.deepEqual(
    path.map(({ event }) => event),
    ['UPDATE', 'PAUSE', 'UPDATE', 'RESUME', 'FINISH', 'PAUSE', 'CANCEL'],
  );
  for (const { event, from, to } of path)
    assert.equal(machines.task?.states[from]?.on[event]?.[0]?.target?.[0]?.key, to);
});

test('an unlisted target is up, unless the list is truncated among the outages', () => {
  assert.equal(findTargetState('b', targetList({ a: 'down' })), 'up');
  assert.equal(findTargetState('b', targetList({ a: 'down', c: 'up' }, true)), 'up');
  assert.equal(findTargetState('b', targetList({ a: 'down' }, true)), null);
});

test('a target outside the namespace of a token has no state', () => {
  const outages = [{ target: 'https://a.example/x', state: 'down', since: null, reason: '502' }];
  const states = toScopedTargetStates({ items: [{ target: 'https://a.example', state: 'up', outages }] as never });
  const names = ['https://a.example', 'https://a.example/x', 'https://a.example/y', 'https://b.example'];
  assert.deepEqual(
    names.map((name) => findTargetState(name, states)),
    ['up', 'down', 'up', null],
  );
});

test('links select their actor, and malformed links are rejected', () => {
  const actors = [
    ['node', 'n1'],
    ['task', '12'],
    ['run', '12/3'],
    ['target', 'https://a.example/x&y+z/*'],
  ] as const;
  for (const [kind, id] of actors) {
    const { actor } = parseActorLink(formatActorLink({ kind, id }));
    assert.partialDeepStrictEqual(actor, { kind, id });
    assert.equal(inspectorUrl(kind, id), `./debug${formatActorLink({ kind, id })}`);
  }
  for (const text of ['', 'task:../x', 'run:12', 'run:12/3/4', 'target:nothing', 'limit:a'])
    assert.equal(parseActorLink(`#actor=${text}`).actor, 'invalid', text);
});

test('a stopped run names who stopped it, also at its last event', () => {
  const open = createRun(null);
  const { why, events } = buildExecutionView(
    { ...open, state: 'cancelled', ended_at: open.created_at, cancelled_by: 'ana' },
    TASK,
  );
  assert.equal(why?.text, 'Run 1 was stopped by ana.');
  assert.deepEqual(events.at(-1)?.why, why);
});
