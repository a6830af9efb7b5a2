import { buildTaskHistory } from '../../tasks/evolve.ts';
import {
  buildPageQuerySchema,
  buildPageResponse,
  decodeExecutionCursor,
  EXECUTION_PAGE_LIMITS,
  encodeExecutionCursor,
  parsePageQuery,
} from '../requests/pagination.ts';
import { consistencyQuerySchema, parseConsistency } from '../requests/shared-parameters.ts';
import { findTask, findTaskId, requestedTaskNotFoundError } from '../requests/task-lookup.ts';
import { apiError, unavailableError } from '../responses/api-error.ts';
import { executionSchema, pageSchema, taskRecordSchema } from '../responses/schemas.ts';
import {
  serializeExecution,
  serializeExecutionDetail,
  serializePage,
  serializeTaskRecord,
} from '../responses/task-json.ts';
import type { ApiRoute } from '../route.ts';

/** Routes for the history of a task: its executions with their attempts, and its own events. */

const listExecutions: ApiRoute = {
  id: 'listExecutions',
  method: 'GET',
  path: '/v1/tasks/{task_id}/executions',
  summary: 'List the runs of a task with their attempts, newest first',
  query: buildPageQuerySchema(EXECUTION_PAGE_LIMITS),
  success: { status: 200, description: 'One page.', schema: pageSchema(executionSchema) },
  errors: ['task_not_found', 'cursor_refused'],
  async handle(request, { node }) {
    const { query } = request;
    const taskId = await findTaskId(request, node, parseConsistency(query));
    if (typeof taskId !== 'string') return taskId;
    const page = parsePageQuery(query, EXECUTION_PAGE_LIMITS, decodeExecutionCursor);
    if (!page.ok) return page.error;
    const { limit, after } = page.value;
    const read = await node.listVisibleExecutions(taskId, after, limit + 1, parseConsistency(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    if (read.value === undefined) return requestedTaskNotFoundError(request);
    return buildPageResponse(read.value, limit, serializeExecution, ({ run }) => encodeExecutionCursor(run));
  },
};

const readExecution: ApiRoute = {
  id: 'readExecution',
  method: 'GET',
  path: '/v1/tasks/{task_id}/executions/{run}',
  summary: 'Read one run with its attempts',
  query: consistencyQuerySchema,
  success: { status: 200, description: 'The run.', schema: executionSchema },
  errors: ['execution_not_found'],
  async handle(request, { node }) {
    const taskId = await findTaskId(request, node, parseConsistency(request.query));
    const run = /^[1-9][0-9]{0,14}$/.test(request.params.run ?? '') ? Number(request.params.run) : null;
    const missing = apiError('execution_not_found', 'this task has no run with the number in the path');
    if (typeof taskId !== 'string') return taskId.code === 'task_not_found' ? missing : taskId;
    if (run === null) return missing;
    const read = await node.readExecution(taskId, run, parseConsistency(request.query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    if (read.value === undefined) return missing;
    const task = await node.readTask(taskId, 'stale');
    return { status: 200, body: serializeExecutionDetail(read.value, task.ok ? task.value : undefined) };
  },
};

const listEvents: ApiRoute = {
  id: 'listTaskEvents',
  method: 'GET',
  path: '/v1/tasks/{task_id}/events',
  summary: 'List the events of the task itself, oldest first (only the newest 50 are kept)',
  query: consistencyQuerySchema,
  success: { status: 200, description: 'All retained events.', schema: pageSchema(taskRecordSchema) },
  errors: ['task_not_found'],
  async handle(request, { node }) {
    const task = await findTask(request, node, parseConsistency(request.query));
    if ('failed' in task) return task;
    return { status: 200, body: serializePage(buildTaskHistory(task).map(serializeTaskRecord), null) };
  },
};

export const executionRoutes: readonly ApiRoute[] = [listExecutions, readExecution, listEvents];
