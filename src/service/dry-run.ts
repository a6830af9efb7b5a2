import type { DryRunResult } from '../node/api.ts';
import { createKeyTakenRefusal, type KeyOwner } from '../replication/task-by-key.ts';
import { ok, refused } from '../result.ts';
import type { CreateTask, PutTask } from '../tasks/command.ts';
import { type DecisionContext, decideCreate, decideUpdate } from '../tasks/decide.ts';
import { getNamespacedKey } from '../tasks/namespaced-key.ts';
import { planPut } from '../tasks/put.ts';
import type { TaskId } from '../tasks/task.ts';

/**
 * Returns the effect that a write would have on the task with its key, using the same decision code as a real write.
 */
export function dryRunWrite(
  command: CreateTask | PutTask,
  { task: owner, past }: Pick<KeyOwner, 'task' | 'past'>,
  context: DecisionContext,
): DryRunResult {
  const key = getNamespacedKey(command.draft);
  if (command.type === 'PutTask') {
    const verdict = planPut(command, owner, context, past);
    if (!verdict.ok) return verdict;
    if (verdict.value.kind === 'change' && owner !== undefined) {
      const { changes, changed } = verdict.value;
      const change = { type: 'UpdateTask', taskId: owner.taskId, version: null, changes } as const;
      const decided = decideUpdate(change, owner, [], context);
      return decided.ok ? ok({ result: 'changed', changed }) : decided;
    }
    if (verdict.value.kind === 'over') return ok({ result: 'unchanged', changed: [], isOver: true });
    if (verdict.value.kind === 'unchanged') return ok({ result: 'unchanged', changed: [] });
  } else if (key !== null && owner !== undefined && owner.finishedAtMs === null) {
    return refused(createKeyTakenRefusal(key, owner));
  }
  const creation: CreateTask = { type: 'CreateTask', draft: command.draft, idempotency: null };
  // `H` fields and jitter depend on the task id, but any id is sufficient for validation.
  const decided = decideCreate(creation, '1' as TaskId, context);
  return decided.ok ? ok({ result: 'created', changed: [] }) : decided;
}
