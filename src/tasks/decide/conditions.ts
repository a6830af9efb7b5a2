import type { TaskSummary } from '../task-summary.ts';
import { createRefusal, type PutTask, type Refusal, type RequestConditions } from './command.ts';

/**
 * Evaluates a command's If-Match and If-None-Match conditions. Returns a refusal if the task or its version does not
 * match.
 */
export function checkConditions(expected: PutTask['version'], task: TaskSummary | undefined): Refusal | null {
  const { match, noneMatch = [] } = toConditions(expected);
  if (match !== undefined && !matchesAny(match, task)) return createMismatchRefusal(task);
  // A cancelled task can still be read, but it must not prevent a client from creating its successor.
  const isExcluded =
    noneMatch === 'any' ? task !== undefined && task.state !== 'cancelled' : matchesAny(noneMatch, task);
  return isExcluded ? createMismatchRefusal(task) : null;
}

function toConditions(expected: PutTask['version']): RequestConditions {
  if (typeof expected === 'number') return { match: [{ version: expected }] };
  return expected ?? {};
}

const matchesAny = (versions: NonNullable<RequestConditions['match']>, task: TaskSummary | undefined): boolean =>
  task !== undefined &&
  (versions === 'any' ||
    versions.some(({ taskId = task.taskId, version }) => taskId === task.taskId && version === task.version));

const createMismatchRefusal = (task: TaskSummary | undefined): Refusal =>
  createRefusal(
    'version_mismatch',
    task === undefined
      ? 'no task has this key'
      : `the precondition failed: task ${task.taskId} exists at version ${task.version}`,
  );
