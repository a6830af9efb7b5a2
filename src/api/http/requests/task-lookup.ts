import type { ReadOutcome } from '../../../node/rpc/outcomes.ts';
import type { Consistency, Reader } from '../../../node/service/reads/dispatcher.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import { describeTaskName, parseTaskName, type TaskName } from '../../../tasks/task-name.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { type ApiError, apiError, unavailableError } from '../responses/api-error.ts';
import type { ApiRequest } from '../route.ts';

/** Resolves the task that a request refers to by ID or by key. */

/** Parses the `task_id` path parameter. Returns null if it is neither an ID nor a key. */
export const parseTaskPathParameter = ({ params }: ApiRequest): TaskName | null => parseTaskName(params.task_id ?? '');

export const requestedTaskNotFoundError = (request: ApiRequest): ApiError =>
  taskNotFoundError(parseTaskPathParameter(request));

export const taskNotFoundError = (name: TaskName | null): ApiError =>
  apiError('task_not_found', `no task has ${describeTaskName(name)}`);

export const findTask = (request: ApiRequest, node: Reader, consistency?: Consistency): Promise<Task | ApiError> =>
  findTaskByName(parseTaskPathParameter(request), node, consistency);

async function findByName<T>(
  name: TaskName | null,
  readByName: (name: TaskName) => Promise<ReadOutcome<T | undefined>>,
): Promise<T | ApiError> {
  if (name === null) return taskNotFoundError(name);
  const read = await readByName(name);
  if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
  return read.value ?? taskNotFoundError(name);
}

export const findTaskByName = (name: TaskName | null, node: Reader, consistency?: Consistency) =>
  findByName<Task>(name, (one) => node.read('task', one, { consistency }));

const findSummaryByName = (name: TaskName | null, node: Reader, consistency?: Consistency) =>
  findByName<TaskSummary>(name, (one) => node.read('taskSummary', one, { consistency }));

export const findTaskSummary = (request: ApiRequest, node: Reader, consistency?: Consistency) =>
  findSummaryByName(parseTaskPathParameter(request), node, consistency);

export const findTaskId = (request: ApiRequest, node: Reader, consistency?: Consistency): Promise<TaskId | ApiError> =>
  resolveTaskId(parseTaskPathParameter(request), node, consistency);

/**
 * Resolves a task name to an ID. An ID is returned without a lookup; the command that uses it checks that the task
 * exists.
 */
export async function resolveTaskId(
  name: TaskName | null,
  node: Reader,
  consistency?: Consistency,
): Promise<TaskId | ApiError> {
  if (typeof name === 'string') return name;
  const task = await findSummaryByName(name, node, consistency);
  return 'failed' in task ? task : task.taskId;
}

/** Returns the client's view of the task, in which a preclaimed run has not started yet. */
export async function toClientView(task: Task, node: Reader): Promise<Task> {
  const views = await node.read('taskViews', { tasks: [task], runs: 1 }, { consistency: 'stale' });
  return (views.ok ? views.value[0]?.task : undefined) ?? task;
}
