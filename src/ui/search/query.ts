import type { ApiClient, ApiResult, QueryParams } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { Execution, ResponseOf, Task } from '../api/responses.ts';
import { TASK_ID_PATTERN } from '../route.ts';
import { type ParsedRunId, parseRunId, type SearchResult, toRunResult, toTaskResult } from './results.ts';

/**
 * Searches the node for tasks and runs. The text may be a name, key, tag, ID or part of a URL or payload, so all of
 * these lookups run in parallel.
 */

const RESULTS_MAX = 8;
/** The API's maximum page size. The search does not find older runs. */
const RUN_SCAN_LIMIT = 100;

/** The maximum text length that the API accepts for each filter. */
const FILTER_CHARS_MAX = { key: 200, name: 200, tag: 64, search: 300, payload: 300 } as const;

interface SearchOptions {
  readonly client: Pick<ApiClient, 'get'>;
  /** A token of a namespace can look up a key only under the path of that namespace. */
  readonly listPath: string;
  readonly text: string;
  readonly signal: AbortSignal;
  /** Called after each response, because a URL or key substring takes longer to find than a name. */
  readonly onResults: (onResults: SearchResults) => void;
}

export interface SearchResults {
  readonly results: readonly SearchResult[];
  /** Whether more results exist than were returned. */
  readonly isTruncated: boolean;
}

/** Runs all lookups for a search text. Resolves to the first error, or to null. */
export async function searchTasksAndRuns({
  client,
  listPath,
  text,
  signal,
  onResults,
}: SearchOptions): Promise<RequestProblem | null> {
  // A stale read is good enough for a search, and also works without a leader.
  const get = <T>(path: string, query: QueryParams = {}): Promise<ApiResult<T>> =>
    client.get<T>(path, { ...query, consistency: 'stale' }, signal);
  const runId = parseRunId(text);
  const lookups: readonly Promise<ApiResult<SearchResults>>[] = [
    ...(runId === null ? [] : [findRun(get, runId)]),
    ...(TASK_ID_PATTERN.test(text)
      ? [get<Task>(`v1/tasks/${text}`).then(mapResult((task) => completeResults([toTaskResult(task)])))]
      : []),
    ...Object.entries(FILTER_CHARS_MAX)
      .filter(([, charsMax]) => text.length <= charsMax)
      .map(([filter]) =>
        get<ResponseOf<'listTasks'>>(listPath, { [filter]: text, order: 'newest', limit: RESULTS_MAX }).then(
          mapResult(({ items, next_cursor }) => ({
            results: items.map(toTaskResult),
            isTruncated: next_cursor !== null,
          })),
        ),
      ),
  ];
  const partials: SearchResults[] = lookups.map(() => completeResults([]));
  let problem: RequestProblem | null = null;
  await Promise.all(
    lookups.map(async (lookup, at) => {
      const response = await lookup;
      if (signal.aborted) return;
      if (response.ok) partials[at] = response.value;
      // A 404 only means that no task or run has this ID.
      else if (response.problem.status !== 404) problem ??= response.problem;
      const results = partials.flatMap((part) => part.results);
      onResults({
        results: [...new Map(results.map((result) => [result.id, result])).values()],
        isTruncated: partials.some(({ isTruncated }) => isTruncated),
      });
    }),
  );
  return problem;
}

const completeResults = (results: readonly SearchResult[]): SearchResults => ({ results, isTruncated: false });

const mapResult =
  <T, R>(map: (value: T) => R) =>
  (response: ApiResult<T>): ApiResult<R> =>
    response.ok ? { ok: true, value: map(response.value) } : response;

async function findRun(
  get: <T>(path: string, query?: QueryParams) => Promise<ApiResult<T>>,
  { taskId, id, run }: ParsedRunId,
): Promise<ApiResult<SearchResults>> {
  const path = `v1/tasks/${taskId}/executions`;
  const [task, runs] = await Promise.all([
    get<Task>(`v1/tasks/${taskId}`),
    run === null
      ? get<ResponseOf<'listExecutions'>>(path, { limit: RUN_SCAN_LIMIT }).then(mapResult(({ items }) => items))
      : get<Execution>(`${path}/${run}`).then(mapResult((execution) => [execution])),
  ]);
  if (!task.ok) return task;
  const execution = runs.ok ? runs.value.find((one) => one.id === id) : undefined;
  // The task is returned even if the run is no longer retained.
  const runResults = execution === undefined ? [] : [toRunResult(task.value, execution)];
  return { ok: true, value: completeResults([...runResults, toTaskResult(task.value)]) };
}
