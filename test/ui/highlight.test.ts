import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskId } from '../../src/tasks/task.ts';
import { TraceEntityStore } from '../../src/trace/traced-tasks.ts';
import type { Debugger } from '../../src/ui/debug/debugger.ts';
import { explainNoHighlight } from '../../src/ui/debug/highlight.ts';

const CORE = { source: 'sim', made: 'npm run sim -- --seed 16 --steps 1000' } as const;
const NODES = { source: 'sim', made: 'npm run sim -- --nodes --seed 3 --steps 1000' } as const;
const LIVE = { source: 'live', made: 'xcron 0.1.0' } as const;
const BEFORE = { folded: null, task: null };

const known = new TraceEntityStore();
known.tasks.set('1' as TaskId, {} as never);
known.older.add('7' as TaskId);
const at = (state: TraceEntityStore, task: string | null): Pick<Debugger, 'folded' | 'task'> => ({
  folded: { state } as never,
  task,
});

test('the debugger explains that a trace with only Raft records has no task, attempt or node states', () => {
  for (const machine of ['task', 'execution', 'attempt', 'node'])
    assert.match(explainNoHighlight(machine, CORE, BEFORE) ?? '', /npm run sim -- --nodes --trace FILE$/);
  assert.deepEqual(
    [explainNoHighlight('raft-role', CORE, BEFORE), explainNoHighlight('node', LIVE, BEFORE)],
    [null, null],
  );
});

test('the debugger explains a missing attempt state in simulated and in live traces', () => {
  assert.match(explainNoHighlight('attempt', NODES, at(known, null)) ?? '', /^The simulator replaces the sender/);
  assert.match(
    explainNoHighlight('attempt', LIVE, at(known, null)) ?? '',
    /^No attempt changed its state in the last 20,000 lines/,
  );
  assert.match(explainNoHighlight('attempt', LIVE, at(known, '1')) ?? '', /^No attempt of the selected task changed/);
});

for (const [name, seen, why] of [
  ['before the first entry', BEFORE, /^There is no committed entry up to this point/],
  ['when the trace has no tasks', at(new TraceEntityStore(), null), /^There are no tasks up to this point\./],
  ['when the entry changes no task', at(known, null), /^This entry changes no task\. Select a task/],
  ['when the selected task is older than the trace', at(known, '7'), /^The selected task is older than this trace/],
  ['when the selected task does not exist', at(known, '9'), /^The selected task does not exist at this entry/],
] as const) {
  test(`the debugger explains a missing task state ${name}`, () => {
    for (const header of [NODES, LIVE]) assert.match(explainNoHighlight('task', header, seen) ?? '', why);
  });
}
