import { isInScope } from '../../../tasks/access/access-scope.ts';
import type { AccessScope } from '../../../tasks/decide/command.ts';
import type { BackfillSpan, Execution } from '../../../tasks/execution.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import {
  assumeSuccesses,
  type BackfillForecast,
  type CheckedDueTime,
  type ForecastFacts,
  findBlockingKey,
  planBackfillRuns,
  planTrialRun,
  summarizeDueTimes,
} from '../../../tasks/upstream/forecast.ts';
import { readRuns, UpstreamReader } from '../../leader/upstream/upstream-reader.ts';
import { defineRead, type ReadContext } from './definition.ts';
import { mergeScope } from './scope-rules.ts';

interface TrialParams extends AccessScope {
  /** The steps of the chain, upstream tasks first. */
  readonly taskIds: readonly TaskId[];
}

interface BackfillParams extends AccessScope {
  /** The due times of each task, upstream tasks first. */
  readonly backfills: readonly { readonly taskId: TaskId; readonly spans: readonly BackfillSpan[] }[];
}

/** The runs that are checked in one turn. */
const CHECK_BATCH_SIZE = 25;

/** Forecasts of the runs that a request would create, from the same facts as the leader's checks. */
export const RUN_FORECAST_READS = {
  /** For each step, the key of a task outside the chain that keeps it from starting, or null. */
  trialForecast: defineRead({ query: forecastTrial, scope: mergeScope }),

  /** For each backfill, the due times that can start if the backfills before it succeed. */
  backfillForecast: defineRead({ query: forecastBackfills, scope: mergeScope }),
};

async function forecastTrial(params: TrialParams, context: ReadContext): Promise<ReadonlyMap<TaskId, string | null>> {
  const { projection, planner, clock } = context;
  const reader = new UpstreamReader(projection, () => {});
  const blockingKeys = new Map<TaskId, string | null>();
  const stepKeys: string[] = [];
  for (const taskId of params.taskIds) {
    const task = await projection.readTask(taskId);
    if (task === undefined || !isInScope(task, params)) continue;
    const run = planTrialRun(task, clock.nowMs());
    const { factsByKey, assumedKeys } = await readFacts(task, [run], reader, params);
    const facts = { factsByKey, assumedKeys: [...assumedKeys, ...stepKeys] };
    blockingKeys.set(taskId, findBlockingKey({ task, run }, facts, planner));
    if (task.definition.key !== undefined) stepKeys.push(task.definition.key);
  }
  return blockingKeys;
}

interface ScopedForecast extends BackfillForecast, Pick<ForecastFacts, 'assumedKeys'> {}

async function forecastBackfills(
  params: BackfillParams,
  context: ReadContext,
): Promise<ReadonlyMap<TaskId, ScopedForecast>> {
  const { projection, planner, clock } = context;
  const reader = new UpstreamReader(projection, () => {});
  const forecasts = new Map<TaskId, ScopedForecast>();
  const successesByKey = new Map<string, readonly Execution[]>();
  for (const { taskId, spans } of params.backfills) {
    const task = await projection.readTask(taskId);
    if (task === undefined || !isInScope(task, params)) continue;
    const planned = spans.map((span) => planBackfillRuns(task, span, clock.nowMs(), planner));
    const awaiting = await readRuns(projection, taskId, task.awaitingRuns ?? []);
    const waiting = awaiting.filter(({ trigger }) => trigger !== 'manual');
    const { factsByKey, assumedKeys } = await readFacts(task, [...planned.flat(), ...waiting], reader, params);
    const facts = { factsByKey: assumeSuccesses(factsByKey, successesByKey), assumedKeys };

    const checkedSpans: (readonly CheckedDueTime[])[] = [];
    for (const runs of planned) checkedSpans.push(await checkRuns(task, runs, facts, context));
    const forecast = summarizeDueTimes(checkedSpans);
    forecasts.set(taskId, { ...forecast, assumedKeys });

    // A run that waits already continues, unless something still blocks it.
    const released = summarizeDueTimes([await checkRuns(task, waiting, facts, context)]).runs;
    if (task.definition.key !== undefined) successesByKey.set(task.definition.key, [...forecast.runs, ...released]);
  }
  return forecasts;
}

async function checkRuns(
  task: Task,
  runs: readonly Execution[],
  facts: ForecastFacts,
  { planner, throttle }: ReadContext,
): Promise<readonly CheckedDueTime[]> {
  const check = (run: Execution): CheckedDueTime => ({
    run,
    blockingKey: findBlockingKey({ task, run }, facts, planner),
  });
  const checked: CheckedDueTime[] = [];
  for (let at = 0; at < runs.length; at += CHECK_BATCH_SIZE)
    checked.push(...(await throttle(async () => runs.slice(at, at + CHECK_BATCH_SIZE).map(check))));
  return checked;
}

/**
 * Assumes the success of an upstream task outside the caller's scope, so that the forecast reveals nothing of it. It
 * assumes the same of all upstream tasks in the rare case that a run was deleted during the read.
 */
async function readFacts(
  task: Task,
  runs: readonly Execution[],
  reader: UpstreamReader,
  scope: AccessScope,
): Promise<ForecastFacts> {
  const factsByKey = await reader.readFacts(task, runs);
  if (factsByKey === null) return { factsByKey: new Map(), assumedKeys: task.definition.after ?? [] };
  const foreign = [...factsByKey].filter(([, facts]) => !isInScope(facts.task, scope));
  return { factsByKey, assumedKeys: foreign.map(([key]) => key) };
}
