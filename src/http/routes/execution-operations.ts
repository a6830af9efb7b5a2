import { taskHistoryOf } from '../../tasks/evolve.ts';
import { executionSchema, pageOf, recordSchema } from '../answers/answer-schema.ts';
import { apiError, unavailableError } from '../answers/api-error.ts';
import { executionJson, pageJson, recordJson, wholeExecutionJson } from '../answers/task-json.ts';
import type { Operation } from '../operation.ts';
import {
  EXECUTION_PAGE,
  executionCursor,
  pageAnswer,
  pageQuery,
  readExecutionCursor,
  readPage,
} from '../requests/page.ts';
import { consistencyOf, consistencyQuery } from '../requests/shared-parameters.ts';
import { findTask, findTaskId, notFound } from '../requests/task-name.ts';

/** The history of a task: its executions with their attempts, and the events of the task itself. */

const listExecutions: Operation = {
  id: 'listExecutions',
  method: 'GET',
  path: '/v1/tasks/{task_id}/executions',
  summary: 'List the executions of a task with their attempts, newest first',
  query: pageQuery(EXECUTION_PAGE),
  success: { status: 200, description: 'One page.', schema: pageOf(executionSchema) },
  errors: ['task_not_found', 'cursor_refused'],
  async handle(request, { node }) {
    const { query } = request;
    const taskId = await findTaskId(request, node, consistencyOf(query));
    if (typeof taskId !== 'string') return taskId;
    const page = readPage(query, EXECUTION_PAGE, readExecutionCursor);
    if (!page.ok) return page.error;
    const { limit, after } = page.value;
    const read = await node.listVisibleExecutions(taskId, after, limit + 1, consistencyOf(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    if (read.value === undefined) return notFound(request);
    return pageAnswer(read.value, limit, executionJson, ({ run }) => executionCursor(run));
  },
};

const readExecution: Operation = {
  id: 'readExecution',
  method: 'GET',
  path: '/v1/tasks/{task_id}/executions/{run}',
  summary: 'Read one execution with its attempts',
  query: consistencyQuery,
  success: { status: 200, description: 'The execution.', schema: executionSchema },
  errors: ['execution_not_found'],
  async handle(request, { node }) {
    const taskId = await findTaskId(request, node, consistencyOf(request.query));
    const run = /^[1-9][0-9]{0,14}$/.test(request.params.run ?? '') ? Number(request.params.run) : null;
    const missing = apiError('execution_not_found', 'this task has no execution with the run number in the path');
    if (typeof taskId !== 'string') return taskId.code === 'task_not_found' ? missing : taskId;
    if (run === null) return missing;
    const read = await node.readExecution(taskId, run, consistencyOf(request.query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    if (read.value === undefined) return missing;
    const task = await node.readTask(taskId, 'stale');
    return { status: 200, body: wholeExecutionJson(read.value, task.ok ? task.value : undefined) };
  },
};

const listEvents: Operation = {
  id: 'listTaskEvents',
  method: 'GET',
  path: '/v1/tasks/{task_id}/events',
  summary: 'List the events of the task itself, oldest first (only the newest 50 are kept)',
  query: consistencyQuery,
  success: { status: 200, description: 'All events that are kept.', schema: pageOf(recordSchema) },
  errors: ['task_not_found'],
  async handle(request, { node }) {
    const task = await findTask(request, node, consistencyOf(request.query));
    if ('failed' in task) return task;
    return { status: 200, body: pageJson(taskHistoryOf(task).map(recordJson), null) };
  },
};

export const executionOperations: readonly Operation[] = [listExecutions, readExecution, listEvents];
