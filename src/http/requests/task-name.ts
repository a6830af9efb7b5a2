import type { Consistency, SchedulerNode } from '../../node/api.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { describeTaskName, parseTaskName, type TaskName } from '../../tasks/task-name.ts';
import { type ApiError, apiError, unavailableError } from '../answers/api-error.ts';
import type { ApiRequest } from '../operation.ts';

/** Finds the task that a request names, by its id or by its key. */

/** Null if the text can be neither an id nor a key. */
export const readTaskName = ({ params }: ApiRequest): TaskName | null => parseTaskName(params.task_id ?? '');

export const notFound = (request: ApiRequest): ApiError => noSuchTask(readTaskName(request));

export const noSuchTask = (name: TaskName | null): ApiError =>
  apiError('task_not_found', `no task has ${describeTaskName(name)}`);

export const findTask = (
  request: ApiRequest,
  node: Pick<SchedulerNode, 'readTask'>,
  consistency?: Consistency,
): Promise<Task | ApiError> => readNamed(readTaskName(request), node, consistency);

async function readNamed(
  name: TaskName | null,
  node: Pick<SchedulerNode, 'readTask'>,
  consistency?: Consistency,
): Promise<Task | ApiError> {
  if (name === null) return noSuchTask(name);
  const read = await node.readTask(name, consistency);
  if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
  return read.value ?? noSuchTask(name);
}

export const findTaskId = (
  request: ApiRequest,
  node: Pick<SchedulerNode, 'readTask'>,
  consistency?: Consistency,
): Promise<TaskId | ApiError> => idOfNamed(readTaskName(request), node, consistency);

/** An id is returned without looking for its task. The operation that uses it finds out whether the task exists. */
export async function idOfNamed(
  name: TaskName | null,
  node: Pick<SchedulerNode, 'readTask'>,
  consistency?: Consistency,
): Promise<TaskId | ApiError> {
  if (typeof name === 'string') return name;
  const task = await readNamed(name, node, consistency);
  return 'failed' in task ? task : task.taskId;
}

/** The task as clients see it: a run that was claimed ahead of its due time has not begun. */
export async function asSeen(task: Task, node: Pick<SchedulerNode, 'readTaskViews'>): Promise<Task> {
  const seen = await node.readTaskViews([task], 1, 'stale');
  return (seen.ok ? seen.value[0]?.task : undefined) ?? task;
}
