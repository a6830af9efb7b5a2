import { pickAccessScope } from '../../../tasks/access/access-scope.ts';
import type { CreateTask, PutTask, UpdateTask } from '../../../tasks/decide/command.ts';
import type { DecisionContext } from '../../../tasks/decide/decide.ts';
import { planPut } from '../../../tasks/decide/put.ts';
import { toNamespacedKey } from '../../../tasks/namespaced-key.ts';
import { encodeTaskKeyRowKey } from '../../../tasks/task-key.ts';
import { findKeyOwner, type KeyOwner } from '../../replication/task-by-key.ts';
import { refusedOutcome, unchangedOutcome } from './outcomes.ts';
import { type Leader, type Plan, reply, type Write } from './write.ts';

export function putWrite({ projection, contextOf, isFollowUp }: Leader, command: PutTask, by: string): Write {
  const key = toNamespacedKey(command.draft.namespace, command.draft.key);
  return {
    lockKey: encodeTaskKeyRowKey(key),
    readBarrier: 'every-attempt',
    async plan() {
      const owner = await findKeyOwner(projection, key);
      return decidePut(command, owner, await isFollowUp(command.draft, owner?.task), contextOf(by));
    },
  };
}

function decidePut(command: PutTask, owner: KeyOwner | null, isFollowUp: boolean, context: DecisionContext): Plan {
  const planned = planPut(command, owner?.task, context, owner?.past, isFollowUp);
  if (!planned.ok) return reply(refusedOutcome(planned.error));
  const plan = planned.value;
  if (plan.kind === 'over') return reply(unchangedOutcome(plan.task));
  if (owner?.task === undefined || plan.kind === 'create') {
    const create: CreateTask = { type: 'CreateTask', draft: command.draft, idempotency: null };
    const scheduledRuns = plan.kind === 'create' ? plan.scheduledRuns : 0;
    const put = { result: 'created', changed: [] } as const;
    return { kind: 'create', command: create, context, former: owner?.taskId, scheduledRuns, put };
  }
  const { taskId, task } = owner;
  if (plan.kind === 'unchanged') return reply(unchangedOutcome(task));
  const { changes, changed } = plan;
  const update: UpdateTask = { type: 'UpdateTask', taskId, version: null, changes, ...pickAccessScope(command) };
  return { kind: 'change', command: update, task, put: { result: 'changed', changed } };
}
