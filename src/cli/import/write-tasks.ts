import { LINE_REMOVED_TAG } from '../../tasks/line-removed-tag.ts';
import { EXIT_CODES } from '../action.ts';
import { type ApiClient, type ApiFailure, sendWithRetries } from '../client/api-client.ts';
import { forEachConcurrently } from '../client/in-parallel.ts';
import { formatSetTag, isSetTag } from '../client/sets.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import { showProgress, type Terminal } from '../terminal.ts';
import type { LineDiagnostic } from './import-entry.ts';
import type { ImportPlan, RemovedTask } from './import-plan.ts';
import type { ImportLine } from './import-requests.ts';

export interface ImportCreateResult {
  readonly created: number;
  /** How many of the created tasks are paused. */
  readonly paused: number;
  /** The number of lines whose tasks another client created concurrently. */
  readonly existing: number;
  readonly refused: readonly LineDiagnostic[];
  readonly unknown: readonly LineDiagnostic[];
  /** The number of lines that were not sent because the import stopped. */
  readonly notAttempted: number;
  /** The failure that stopped the import early, or null if it finished. */
  readonly stopped: ApiFailure | null;
}

/**
 * Creates the tasks for the given lines. A rejected line does not affect the others. The import stops if the node is
 * unavailable or does not accept this caller.
 */
export async function createImportedTasks(
  client: ApiClient,
  lines: readonly ImportLine[],
  terminal: Terminal,
): Promise<ImportCreateResult> {
  const refused: LineDiagnostic[] = [];
  const unknown: LineDiagnostic[] = [];
  let created = 0;
  let createdPaused = 0;
  let existing = 0;
  const countAttempted = (): number => created + existing + refused.length + unknown.length;
  using _progress = showProgress(terminal, () => ({
    done: countAttempted(),
    total: lines.length,
    label: 'lines imported',
  }));
  const stopped = await forEachConcurrently(lines, async ({ line, body, key, isPaused }) => {
    const request = { route: 'createTask', method: 'POST', path: '/v1/tasks', body, expectedField: 'id' } as const;
    const { response, mayHaveExecuted } = await sendWithRetries(client, request);
    if (response.ok || (response.code === 'key_taken' && mayHaveExecuted)) {
      const path = `${buildTaskPath(`key:${key}`)}/pause`;
      const pause = { route: 'pauseTask', method: 'POST', path } as const;
      const paused = isPaused ? (await sendWithRetries(client, pause)).response : response;
      if (isPaused && !paused.ok && paused.code !== 'task_paused')
        unknown.push({ line, reason: `the task was created, but not paused: ${paused.message}` });
      else {
        created += 1;
        if (isPaused) createdPaused += 1;
      }
    } else if (response.code === 'key_taken') existing += 1;
    else if (response.exit === EXIT_CODES.unknown)
      unknown.push({ line, reason: response.message.split('\n')[0] ?? '' });
    else if (response.exit === EXIT_CODES.refused && !response.affectsAllRequests)
      refused.push({ line, reason: response.message.replaceAll('\n', ' ') });
    else return response;
    return null;
  });
  return {
    created,
    paused: createdPaused,
    existing,
    refused,
    unknown,
    notAttempted: lines.length - countAttempted(),
    stopped,
  };
}

/** The maximum number of set tags on a task; beyond it, the oldest are dropped. A node allows 20 tags in total. */
const SETS_PER_TASK_MAX = 5;

/**
 * Tags existing tasks as members of this crontab's set, and assigns keys to tasks imported by xcron 0.1.0. Failures are
 * ignored, because the next import finds the tasks in the same way as this one did.
 */
export async function addTasksToSet(client: ApiClient, found: ImportPlan['found'], set: string): Promise<void> {
  const setTag = formatSetTag(set);
  const untagged = [...found].filter(
    ([, { state, tags }]) => state !== 'cancelled' && (!tags.includes(setTag) || tags.includes(LINE_REMOVED_TAG)),
  );
  await forEachConcurrently(untagged, async ([line, { id, key, tags }]) => {
    const otherTags = tags.filter((tag) => tag !== setTag && tag !== LINE_REMOVED_TAG);
    const sets = [...otherTags.filter(isSetTag), setTag].slice(-SETS_PER_TASK_MAX);
    const changes = {
      tags: [...otherTags.filter((tag) => !isSetTag(tag)), ...sets],
      ...(key === '' ? { key: line.key } : {}),
    };
    await client.send({ route: 'updateTask', method: 'PATCH', path: buildTaskPath(id), body: JSON.stringify(changes) });
    return null;
  });
}

/**
 * Cancels the tasks whose lines were removed. A task that another crontab also contains is only removed from this set.
 */
export async function pruneRemovedTasks(
  client: ApiClient,
  removedTasks: readonly RemovedTask[],
  set: string,
): Promise<{ readonly gone: readonly RemovedTask[]; readonly stopped: ApiFailure | null }> {
  const setTag = formatSetTag(set);
  const pending = new Set(removedTasks.filter(({ isPruned }) => isPruned));
  const stopped = await forEachConcurrently([...pending], async (removed) => {
    const { id, tags } = removed.task;
    const isShared = removed.sharedWith !== null;
    const body = JSON.stringify({
      tags: isShared ? tags.filter((tag) => tag !== setTag) : [...tags, LINE_REMOVED_TAG],
    });
    const path = buildTaskPath(id);
    const tagResponse = await client.send({ route: 'updateTask', method: 'PATCH', path, body });
    const response =
      isShared || !tagResponse.ok ? tagResponse : await client.send({ route: 'deleteTask', method: 'DELETE', path });
    if (!response.ok) return response;
    pending.delete(removed);
    return null;
  });
  return {
    gone: removedTasks.map((removed) => (pending.has(removed) ? { ...removed, isPruned: false } : removed)),
    stopped,
  };
}
