import { ok, type Result, refused } from '../../base/result.ts';
import { PAGE_ITEMS_MAX } from '../../http/limits.ts';
import type { ApiClient, ApiFailure } from '../client/api-client.ts';
import { toQueryString } from '../client/task-requests.ts';
import { readPage, readTask, type TaskView } from '../client/task-responses.ts';

/** The node matches any part of a name, so a short name can match millions of jobs. */
const PAGES_MAX = 10;
const MATCHES_MAX = 20;

interface NameMatches {
  readonly tasks: readonly TaskView[];
  /** False if the search stopped at a limit, so that other tasks may have the name too. */
  readonly isComplete: boolean;
}

/** Finds the tasks that have exactly this name. */
export async function findTasksByName(client: ApiClient, name: string): Promise<Result<NameMatches, ApiFailure>> {
  const tasks: TaskView[] = [];
  let cursor: string | undefined;
  for (let pages = 0; pages < PAGES_MAX; pages += 1) {
    const query = toQueryString({ name, runs: '1', limit: String(PAGE_ITEMS_MAX), cursor });
    const response = await client.send({ method: 'GET', path: `/v1/tasks${query}`, expectedField: 'items' });
    if (!response.ok) return refused(response);
    const page = readPage(response.json);
    tasks.push(...page.items.map(readTask).filter((task) => task.name === name));
    if (tasks.length > MATCHES_MAX) break;
    if (page.nextCursor === null) return ok({ tasks, isComplete: true });
    cursor = page.nextCursor;
  }
  return ok({ tasks: tasks.slice(0, MATCHES_MAX), isComplete: false });
}
