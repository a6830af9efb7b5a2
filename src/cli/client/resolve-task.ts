import { PAGE_ITEMS_MAX } from '../../api/http/limits.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { toQueryString } from '../../lib/text/query-string.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { EXIT_CODES } from '../action.ts';
import type { ApiClient, ApiFailure } from './api-client.ts';
import { buildTaskPath } from './task-requests.ts';
import { qualifyName, type ReceivedTask } from './task-responses.ts';

/** The node matches any part of a name, so a short name can match millions of jobs. */
const PAGES_MAX = 10;
const MATCHES_MAX = 20;

interface NameMatches {
  readonly tasks: readonly ReceivedTask[];
  /** False if the search stopped at a limit, so that other tasks may have the name too. */
  readonly isComplete: boolean;
}

/**
 * What a command does with a task.
 * - `read` accepts any task that the token can list.
 * - `show` does too, but prefers a unique name to the key of another task.
 * - `change` stays in the selected namespace, and ignores the names of one-time jobs, which all jobs of a type share.
 * - `cancel` is a change that ends unfinished runs for good, so the id is only suggested.
 */
type TaskUse = 'read' | 'show' | 'change' | 'cancel';

export const isIdOrPrefixedKey = (text: string): boolean => /^(?:\d*$|key:)/.test(text);

/** Resolves an exact name or a bare key to a task id. An id or `key:KEY` is returned as is, without a request. */
export async function resolveTask(client: ApiClient, text: string, use: TaskUse): Promise<Result<string, ApiFailure>> {
  if (isIdOrPrefixedKey(text)) return ok(text);
  const isChange = use === 'change' || use === 'cancel';
  const named = await findTasksByName(client, text, isChange);
  if (!named.ok) return named;
  const { isComplete } = named.value;
  const matches = [...named.value.tasks];
  if (use !== 'show' || matches.length !== 1 || matches.some(isCancelled)) {
    const keyed = await client.send({ route: 'readTask', method: 'GET', path: buildTaskPath(`key:${text}`) });
    if (!keyed.ok && keyed.code !== 'task_not_found') return refused(keyed);
    if (keyed.ok && !matches.some(({ id }) => id === keyed.json.id)) matches.unshift(keyed.json);
  }
  const tasks = dropCancelled(matches);

  const refuse = (problem: string) => refused(createFailure(problem, tasks, client.namespace));
  if (!isComplete) return refuse(`too many tasks match the name "${text}": give an id, or key:KEY`);
  if (tasks.length > 1) return refuse(`${tasks.length} tasks have the name or key "${text}": give an id, or key:KEY`);
  const id = tasks[0]?.id;
  if (id === undefined) {
    const hint = isChange ? '. A task in another namespace needs --namespace, and a one-time job its id or key' : '';
    return refuse(`no tasks have the name "${text}" or that key${hint}`);
  }
  return use === 'cancel' ? refuse(`cancelling ends all runs: give the id ${id} instead of "${text}"`) : ok(id);
}

const isCancelled = ({ state }: ReceivedTask): boolean => state === 'cancelled';

/** Drops the cancelled tasks, unless there are no others. A completed task stays, because it can have dead letters. */
const dropCancelled = (tasks: readonly ReceivedTask[]): readonly ReceivedTask[] =>
  tasks.every(isCancelled) ? tasks : tasks.filter((task) => !isCancelled(task));

function createFailure(
  problem: string,
  candidates: readonly ReceivedTask[],
  selectedNamespace: string | null,
): ApiFailure {
  const lines = candidates.slice(0, MATCHES_MAX + 1).map(({ id, state, schedule, namespace, name, key }) => {
    const label = [name, key && `key:${key}`].filter(Boolean).join('  ');
    return [id, state, schedule, qualifyName(label, namespace, selectedNamespace)].join('  ');
  });
  const message = [problem, ...lines].map(escapeControlCharacters).join('\n');
  return { ok: false, exit: EXIT_CODES.refused, message, code: null, retryAfterMs: null, affectsAllRequests: false };
}

/** Finds the tasks that have exactly this name. */
async function findTasksByName(
  client: ApiClient,
  name: string,
  isChange: boolean,
): Promise<Result<NameMatches, ApiFailure>> {
  const tasks: ReceivedTask[] = [];
  const filter = { name, one_time_jobs: isChange ? 'false' : undefined };
  // Without a selected namespace, the node lists the tasks of all namespaces.
  const isInScope = (task: ReceivedTask): boolean => !isChange || client.namespace !== null || !task.namespace;
  let cursor: string | undefined;
  for (let pages = 0; pages < PAGES_MAX; pages += 1) {
    const path = `/v1/tasks${toQueryString({ ...filter, limit: String(PAGE_ITEMS_MAX), cursor })}`;
    const response = await client.send({ route: 'listTasks', method: 'GET', path, expectedField: 'items' });
    if (!response.ok) return refused(response);
    const { items = [], next_cursor = null } = response.json;
    tasks.push(...items.filter((task) => task.name === name && isInScope(task)));
    if (tasks.filter((task) => !isCancelled(task)).length > MATCHES_MAX) break;
    if (next_cursor === null) return ok({ tasks: dropCancelled(tasks), isComplete: true });
    cursor = next_cursor;
  }
  return ok({ tasks: dropCancelled(tasks).slice(0, MATCHES_MAX), isComplete: false });
}
