import { ok, type Result, refused } from '../../base/result.ts';
import { PAGE_ITEMS_MAX } from '../../http/limits.ts';
import type { ApiClient, ApiFailure } from '../client/api-client.ts';
import { toQueryString } from '../client/task-requests.ts';
import type { ReceivedTask } from '../client/task-responses.ts';

/** The node matches any part of a name, so a short name can match millions of jobs. */
const PAGES_MAX = 10;
const MATCHES_MAX = 20;

interface NameMatches {
  readonly tasks: readonly ReceivedTask[];
  /** False if the search stopped at a limit, so that other tasks may have the name too. */
  readonly isComplete: boolean;
}

/** Finds the tasks that have exactly this name. */
export async function findTasksByName(client: ApiClient, name: string): Promise<Result<NameMatches, ApiFailure>> {
  const tasks: ReceivedTask[] = [];
  let cursor: string | undefined;
  for (let pages = 0; pages < PAGES_MAX; pages += 1) {
    const path = `/v1/tasks${toQueryString({ name, runs: '1', limit: String(PAGE_ITEMS_MAX), cursor })}`;
    const response = await client.send({ route: 'listTasks', method: 'GET', path, expectedField: 'items' });
    if (!response.ok) return refused(response);
    const { items = [], next_cursor = null } = response.json;
    tasks.push(...items.filter((task) => task.name === name));
    if (tasks.length > MATCHES_MAX) break;
    if (next_cursor === null) return ok({ tasks, isComplete: true });
    cursor = next_cursor;
  }
  return ok({ tasks: tasks.slice(0, MATCHES_MAX), isComplete: false });
}
