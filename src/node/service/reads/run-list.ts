import type { ProjectionPage, RunRef } from '../../../store/state/positions.ts';
import {
  type ExecutionPosition,
  type ExecutionQuery,
  getExecutionComparator,
  toExecutionPosition,
} from '../../../store/state/queries/executions.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { getRequiredNamePart } from '../../../tasks/jobs/name-filter.ts';
import { type ExecutionFilter, matchesExecution, matchesExecutionTask } from '../../../tasks/runs/execution-filter.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { EXECUTION_SCAN_STEPS_MAX } from '../limits.ts';
import { joinTasks, type PageParams, type ReadContext } from './definition.ts';

/** The list of the runs of all tasks. It scans the runs by due time, and searches by task if few of them match. */

/** A search gives up after this many steps, which is 500,000 runs. The scan by due time then continues. */
const SEARCH_STEPS_MAX = 200;
const CANDIDATES_MAX = 2_000;
const CANDIDATE_BATCH_SIZE = 64;

interface RunListParams extends PageParams<ExecutionPosition> {
  readonly filter: ExecutionFilter;
}

type ListedRun = { readonly task: TaskSummary; readonly execution: Execution };
type RunPage = ProjectionPage<ListedRun, ExecutionPosition>;

/** Resolves to null while the index by due time is being built. */
export async function listAllRuns(
  { filter, after, limit }: RunListParams,
  context: ReadContext,
): Promise<RunPage | null> {
  const { projection, clock, throttle } = context;
  const nowMs = clock.nowMs();
  const rows: ListedRun[] = [];
  let below = after;
  const { taskId, tag, target, namespace, scope } = filter;
  const criterion = getRequiredNamePart(filter) ?? tag ?? target ?? namespace ?? scope?.namespace ?? scope?.within;
  let canSearch = taskId === undefined && criterion !== undefined;
  for (let step = 0; step < EXECUTION_SCAN_STEPS_MAX; step += 1) {
    // One extra row shows whether another page follows.
    const query = { filter, below, limit: limit + 1, nowMs };
    const isBehind = rows.length / query.limit < step / (EXECUTION_SCAN_STEPS_MAX - 1);
    const searched = canSearch && isBehind ? await searchByTask(query, context) : null;
    if (isBehind) canSearch = false;
    const page = searched ?? (await throttle(() => projection.scanExecutions(query)));
    if (page === null) return null;
    rows.push(...page.rows);
    const last = rows.length > limit ? rows[limit - 1] : undefined;
    if (last !== undefined) return { rows: rows.slice(0, limit), through: toExecutionPosition(last.execution) };
    below = page.through;
    if (below === null) break;
  }
  return { rows, through: below };
}

/** Resolves to null if the search gives up. */
async function searchByTask(query: ExecutionQuery, context: ReadContext): Promise<RunPage | null> {
  const candidates = await findCandidates(query, context);
  if (candidates === null) return null;
  const rows: ListedRun[] = [];
  for (let at = 0; at < candidates.length; at += CANDIDATE_BATCH_SIZE) {
    const batch = candidates.slice(at, at + CANDIDATE_BATCH_SIZE);
    rows.push(...(await context.throttle(() => readMatches(batch, query, context))));
    if (rows.length >= query.limit) return { rows, through: batch.at(-1) ?? null };
  }
  return { rows, through: candidates[CANDIDATES_MAX - 1] ?? null };
}

/** Returns the next positions in the list whose runs may match. */
async function findCandidates(
  { filter, below }: ExecutionQuery,
  { projection, throttle, signal }: ReadContext,
): Promise<readonly ExecutionPosition[] | null> {
  // The search reads only the file.
  await projection.flush();
  const compare = getExecutionComparator(filter);
  let candidates: readonly ExecutionPosition[] = [];
  let after: RunRef | null = null;
  for (let step = 0; step < SEARCH_STEPS_MAX; step += 1) {
    signal?.throwIfAborted();
    // Runs that are older than a full set of candidates need not leave the projection worker.
    const fromMs = candidates[CANDIDATES_MAX - 1]?.scheduledAtMs ?? filter.fromMs;
    const page = await throttle(() => projection.scanRunsByTask({ ...filter, fromMs }, after));
    const found = page.rows.filter((position) => below === null || compare(position, below) > 0);
    candidates = [...candidates, ...found].sort(compare).slice(0, CANDIDATES_MAX);
    if (page.through === null) return candidates;
    after = page.through;
  }
  return null;
}

async function readMatches(
  refs: readonly RunRef[],
  { filter, nowMs }: ExecutionQuery,
  { projection }: ReadContext,
): Promise<readonly ListedRun[]> {
  const read = await Promise.all(refs.map(({ taskId, run }) => projection.readExecution(taskId, run)));
  const runs = read.filter((run) => run !== undefined).filter((run) => matchesExecution(run, filter, nowMs));
  const { rows } = await joinTasks(projection, runs, runs.length);
  return rows
    .filter(({ task }) => matchesExecutionTask(task, filter))
    .map(({ row, task }) => ({ task, execution: row }));
}
