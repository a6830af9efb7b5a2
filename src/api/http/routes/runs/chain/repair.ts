import type { SchedulerNode } from '../../../../../node/api.ts';
import type { Reader } from '../../../../../node/service/reads/dispatcher.ts';
import type { BackfillTask } from '../../../../../tasks/decide/command.ts';
import { isEnded } from '../../../../../tasks/evolve/evolve-execution.ts';
import { type Execution, nominalMsOf } from '../../../../../tasks/execution.ts';
import { BACKFILL_SPANS_MAX } from '../../../../../tasks/limits.ts';
import { type BackfillScan, EMPTY_BACKFILL_SCAN } from '../../../../../tasks/occurrences/backfill.ts';
import type { SchedulePlanner } from '../../../../../tasks/occurrences/due-times.ts';
import type { TaskSummary } from '../../../../../tasks/task-summary.ts';
import {
  type ChainStep,
  formatStepName,
  type LeftOutStep,
  selectSteps,
} from '../../../../../tasks/upstream/chain-steps.ts';
import type { BackfillForecast } from '../../../../../tasks/upstream/forecast.ts';
import { EXECUTION_PAGE_ITEMS_MAX } from '../../../limits.ts';
import { taskNotFoundError } from '../../../requests/task-lookup.ts';
import { type ApiError, fieldError, unavailableError } from '../../../responses/api-error.ts';
import { toTimestamp } from '../../../responses/task-json.ts';
import {
  type BackfillRange,
  describeBlockedTimes,
  readOccurrences,
  type ScannedTask,
  scanTask,
  toBackfillCommand,
} from '../backfill-scan.ts';
import { describeBlockedWaits } from './blocked-waits.ts';
import { describeLeftOut, readRequestedSteps, STALE } from './selection.ts';

/** A repair is a backfill with `chain`. It requests only the due times that can start. */

interface RepairStep extends ScannedTask {
  /** Names its due times that cannot start. */
  readonly warnings: readonly string[];
}

export interface RepairPlan {
  /** The steps that have due times to run, upstream tasks first. */
  readonly steps: readonly RepairStep[];
  /** The due times of all steps together. */
  readonly total: BackfillScan;
  readonly leftOut: readonly LeftOutStep[];
  readonly warnings: readonly string[];
  /** The runs that each step would get. */
  readonly forecasts: ReadonlyMap<TaskSummary['taskId'], BackfillForecast>;
}

const TOO_MANY_DUE_TIMES = fieldError(
  'validation_failed',
  '/from',
  'covers too many due times for a chain: shorten the range',
);

export async function planRepair(
  first: TaskSummary,
  range: BackfillRange,
  node: SchedulerNode,
): Promise<RepairPlan | ApiError> {
  // The repeated run of a later step would not wait, because its upstream task has succeeded before.
  if (range.again) return fieldError('validation_failed', '/again', 'cannot be combined with "chain"');
  const chain = await readRequestedSteps(first, node);
  if ('failed' in chain) return chain;
  const selection = selectSteps(chain);
  const scans = await scanSteps(first, selection.steps, range, node);
  if ('failed' in scans) return scans;
  const backfills = scans.map(({ task, found }) => ({ taskId: task.taskId, spans: found.spans }));
  const read = await node.read('backfillForecast', { backfills }, STALE);
  if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
  const forecasts = read.value;

  const planned: RepairStep[] = [];
  const leftOut = [...selection.leftOut];
  for (const scan of scans) {
    const { task, found } = scan;
    const forecast = forecasts.get(task.taskId);
    if (forecast === undefined) return taskNotFoundError(task.taskId);
    const { runs, spans, blockedTimes } = forecast;
    if (spans.length > BACKFILL_SPANS_MAX) return TOO_MANY_DUE_TIMES;
    const warnings = describeBlockedTimes(task, forecast, 'cannot start');
    planned.push({ ...scan, found: { ...found, spans, count: runs.length }, warnings });
    const [blockingKey] = blockedTimes.keys();
    if (runs.length === 0 && blockingKey !== undefined)
      leftOut.push({ task, reason: explainBlockedStep(blockingKey, leftOut) });
  }
  const steps = planned.filter(({ found }) => found.count > 0);
  const blocked = await describeBlockedWaits(first, selection.steps, steps, node);
  if ('failed' in blocked) return blocked;
  const warnings = [...describeLeftOut(selection.leftOut), ...planned.flatMap((step) => step.warnings), ...blocked];
  return { steps, total: sumScans(planned.map(({ found }) => found)), leftOut, warnings, forecasts };
}

const explainBlockedStep = (key: string, leftOut: readonly LeftOutStep[]): string =>
  leftOut.some(({ task }) => task.definition.key === key)
    ? `follows ${key}`
    : `needs ${key}, which has no success on record for these times`;

/** `range.limit` applies to all steps together. */
async function scanSteps(
  first: TaskSummary,
  steps: readonly ChainStep[],
  range: BackfillRange,
  node: SchedulerNode,
): Promise<readonly ScannedTask[] | ApiError> {
  const laterRange = {
    ...range,
    fromMs: findPeriodStartMs(first, range.fromMs, node.planner),
    toMs: findPeriodStartMs(first, range.toMs, node.planner),
  };
  if (laterRange.fromMs >= laterRange.toMs) return [];
  const scans: ScannedTask[] = [];
  let remaining = range.limit;
  for (const { task, depth } of steps) {
    const occurrences = await readOccurrences(task, node);
    if ('failed' in occurrences) return occurrences;
    // One more due time shows whether the limit is exceeded.
    const scan = await scanTask(occurrences, { ...(depth === 0 ? range : laterRange), limit: remaining + 1 }, node);
    if ('failed' in scan) return scan;
    const { count, ranAlready, unknown, nextFromMs, crossesChangeAtMs } = scan.found;
    remaining -= count + ranAlready + unknown;
    if (remaining < 0 || nextFromMs !== null) return TOO_MANY_DUE_TIMES;
    if (crossesChangeAtMs !== undefined) {
      const change = `the schedule of ${formatStepName(task)} changed at ${toTimestamp(crossesChangeAtMs)}`;
      return fieldError('validation_failed', '/from', `is before ${change}: backfill each step on its own`);
    }
    scans.push(scan);
  }
  return scans;
}

/**
 * A due time of the first step includes all that the later steps have to do until its next one. Returns the start of
 * the first such period whose due time is at or after `atMs`, or Infinity.
 */
function findPeriodStartMs({ definition: { schedule } }: TaskSummary, atMs: number, planner: SchedulePlanner): number {
  const dueAtMs = planner.nextFireMs(schedule, atMs - 1);
  return dueAtMs === null ? Infinity : Math.min(dueAtMs, planner.nominalMs(schedule, dueAtMs));
}

function sumScans(scans: readonly BackfillScan[]): BackfillScan {
  const sum = (field: 'count' | 'ranAlready' | 'failed' | 'unknown'): number =>
    scans.reduce((total, scan) => total + scan[field], 0);
  const spans = scans.flatMap((scan) => scan.spans);
  const fromMs = Math.min(...spans.map((span) => span.fromMs));
  const throughMs = Math.max(...spans.map((span) => span.throughMs));
  return {
    ...EMPTY_BACKFILL_SCAN,
    spans: spans.length === 0 ? [] : [{ fromMs, throughMs }],
    count: sum('count'),
    ranAlready: sum('ranAlready'),
    failed: sum('failed'),
    unknown: sum('unknown'),
  };
}

/** Returns the backfill of each step, with the dead letters that it replaces (U13). */
export async function buildRepairCommands(
  { steps, forecasts }: RepairPlan,
  node: Reader,
): Promise<readonly BackfillTask[] | ApiError> {
  const commands: BackfillTask[] = [];
  for (const step of steps) {
    const deadLetters = await readDeadLetters(step.task, node);
    if ('failed' in deadLetters) return deadLetters;
    const timesMs = new Set(forecasts.get(step.task.taskId)?.runs.map(nominalMsOf));
    const replaced = deadLetters.filter((run) => run.trigger !== 'manual' && timesMs.has(nominalMsOf(run)));
    commands.push({ ...toBackfillCommand(step), replaces: replaced.map(({ run }) => run) });
  }
  return commands;
}

/** A run that was retried since the scan is named too, so that the leader rejects the repair of its time. */
const mayHaveBeenDead = (run: Execution): boolean =>
  run.state === 'failed' || (run.revivedAtMs !== undefined && (run.state === 'succeeded' || !isEnded(run)));

/** Dead letters outlast other runs, so any page can hold one. Retention bounds the number of pages. */
async function readDeadLetters({ taskId }: TaskSummary, node: Reader): Promise<readonly Execution[] | ApiError> {
  const deadLetters: Execution[] = [];
  for (let after: number | null = null; ; ) {
    const page = { taskId, after, limit: EXECUTION_PAGE_ITEMS_MAX, withPreclaimed: true } as const;
    const read = await node.read('executions', page, STALE);
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const runs: readonly Execution[] = read.value ?? [];
    deadLetters.push(...runs.filter(mayHaveBeenDead));
    const last = runs[EXECUTION_PAGE_ITEMS_MAX - 1];
    if (last === undefined) return deadLetters;
    after = last.run;
  }
}
