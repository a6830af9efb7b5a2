import { ok, refused } from '../../result.ts';
import type { CreateTask, PutTask } from '../../tasks/command.ts';
import { type DecisionContext, decideCreate, decideUpdate } from '../../tasks/decide.ts';
import { planPut } from '../../tasks/put.ts';
import type { TaskId } from '../../tasks/task.ts';
import { namespacedKeyOf } from '../../tasks/whole-key.ts';
import type { Rehearsed } from '../api.ts';
import { type KeyHolder, keyTaken } from '../key-holder.ts';

/** Returns what a write would do to the task that has its key. The same code decides as for the write itself. */
export function rehearse(
  command: CreateTask | PutTask,
  { task: holder, past }: Pick<KeyHolder, 'task' | 'past'>,
  context: DecisionContext,
): Rehearsed {
  const key = namespacedKeyOf(command.draft);
  if (command.type === 'PutTask') {
    const judged = planPut(command, holder, context, past);
    if (!judged.ok) return judged;
    if (judged.value.kind === 'change' && holder !== undefined) {
      const { changes, changed } = judged.value;
      const change = { type: 'UpdateTask', taskId: holder.taskId, version: null, changes } as const;
      const decided = decideUpdate(change, holder, [], context);
      return decided.ok ? ok({ result: 'changed', changed }) : decided;
    }
    if (judged.value.kind === 'over') return ok({ result: 'unchanged', changed: [], isOver: true });
    if (judged.value.kind === 'unchanged') return ok({ result: 'unchanged', changed: [] });
  } else if (key !== null && holder !== undefined && holder.finishedAtMs === null) {
    return refused(keyTaken(key, holder));
  }
  const creation: CreateTask = { type: 'CreateTask', draft: command.draft, idempotency: null };
  // `H` and jitter depend on the id. To see whether the task is accepted, any id will do.
  const decided = decideCreate(creation, '1' as TaskId, context);
  return decided.ok ? ok({ result: 'created', changed: [] }) : decided;
}
