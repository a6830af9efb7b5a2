/**
 * The law of limits that are reached. The manual leaves open which waiting run goes next, so the laws that compare two
 * worlds run by run use wide limits. This law performs their operations under a backlog, and checks what a limit promises.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import type { Execution } from '../../../../src/client/responses.ts';
import { isExcused } from '../exceptions.ts';
import { assertSameFacts, collectFacts, type Fact, isReportOf } from '../facts.ts';
import { anyField, type Fields, SLOW_INTERVAL_MS, WIDER_LIMITS } from '../fields.ts';
import { forActiveTasks, type Law, namesOf } from '../law.ts';
import type { Play, Variation } from '../play.ts';
import { hasStep, type Scenario, type TaskPlan, usesField, withWideLimits } from '../scenario.ts';
import { isAccepted, pathOf, toTimestamp } from '../world/api.ts';
import type { Call } from '../world/targets.ts';
import { assertNoRepetition } from './chains.ts';
import { addDoneUpstream } from './dependencies.ts';
import { editAndUndo, ROUND_TRIPS, SAME_EDITS } from './edits.ts';

type Limit = keyof typeof WIDER_LIMITS;

/** The time in which a limit that has become free must admit the next run. */
const ADMISSION_MS = 15_000;
const LISTED_RUNS_MAX = 100;

/** What happens before each step. */
const OPERATIONS = {
  ...SAME_EDITS,
  ...ROUND_TRIPS,
  none: async () => {},
  'edit-undone': (play, field) => forActiveTasks((_, key, task) => editAndUndo(play, key, task, field))(play),
  'swap-limit': forActiveTasks((play, key, { limit }) =>
    play.ask('PATCH', pathOf(key), { limit: SWAPPED_LIMITS[limit ?? ''] ?? limit }),
  ),
  trial: (play) => play.ask('POST', `${pathOf('a')}/run`, { chain: true }),
} satisfies Record<string, (play: Play, field: Fields) => Promise<unknown>>;

const SWAPPED_LIMITS: Record<string, string> = { single: 'slow', slow: 'single', wide: 'fast', fast: 'wide' };

interface LimitChoice {
  readonly operation: keyof typeof OPERATIONS;
  /** The field of `edit-undone`. */
  readonly field?: Fields;
  /** The limit of each task that the scenario gives none. */
  readonly limit?: Limit;
  /** Makes the runs of `a` longer than their period, because few other scenarios reach a limit. */
  readonly isBusy?: boolean;
  readonly hasUpstream?: boolean;
}

/** Records which limit each task has, so that a request counts for the limit at its start. */
class LimitHistory {
  readonly #changes: { readonly key: string; readonly atMs: number; readonly limit: string | null }[] = [];

  /** Call this after each write that may change a task's limit. */
  async update(play: Play): Promise<void> {
    for (const key of play.keys) {
      const task = await play.readTask(key);
      if (task !== null) this.#changes.push({ key, atMs: Date.parse(task.updated_at), limit: task.limit });
    }
  }

  select<Request extends Pick<Call, 'key' | 'atMs'>>(limit: Limit, requests: readonly Request[]): Request[] {
    return requests.filter(
      ({ key, atMs }) => this.#changes.findLast((one) => one.key === key && one.atMs <= atMs)?.limit === limit,
    );
  }
}

const formatCall = ({ key, nominalAt, atMs }: Call): string => `${key} for ${nominalAt} at ${toTimestamp(atMs)}`;

const listPairs = (calls: readonly Call[]): (readonly [Call, Call])[] =>
  calls.slice(1).map((next, index) => [calls[index] as Call, next]);

function assertNotExceeded({ world }: Play, history: LimitHistory): void {
  const { calls } = world.targets;
  for (const [one, next] of listPairs(history.select('single', calls))) {
    const hasEnded = one.endedAtMs !== null && one.endedAtMs <= next.atMs;
    assert.ok(hasEnded, `the concurrency is exceeded: ${formatCall(next)} overlaps ${formatCall(one)}`);
  }
  for (const [one, next] of listPairs(history.select('slow', calls))) {
    const hasRestarted = world.startsMs.some((atMs) => one.atMs <= atMs && atMs <= next.atMs);
    if (isExcused('rateAfterRestart', hasRestarted)) continue;
    const isSpaced = next.atMs - one.atMs >= SLOW_INTERVAL_MS;
    assert.ok(isSpaced, `the rate is exceeded: ${formatCall(next)} follows ${formatCall(one)}`);
  }
}

interface Backlog {
  /** The reasons for which due times and runs have waited for some time, with the name of their limit. */
  readonly waits: readonly NonNullable<Execution['queued']>[];
  readonly hasRunInFlight: boolean;
}

async function readBacklog(play: Play, keys: readonly string[]): Promise<Backlog> {
  const queued: Execution['queued'][] = [];
  let hasRunInFlight = play.world.targets.calls.some(({ endedAtMs }) => endedAtMs === null);
  for (const key of keys) {
    const task = await play.readTask(key);
    const runs = task?.open_executions ? await play.listNewestRuns(key, LISTED_RUNS_MAX) : [];
    queued.push(task?.queued ?? null, ...runs.map((run) => run.queued));
    hasRunInFlight ||= runs.some(({ state }) => state === 'attempting' || state === 'running');
  }
  const waits = queued.filter((one) => one !== null);
  return { waits: waits.filter(({ since }) => play.world.nowMs - Date.parse(since) > ADMISSION_MS), hasRunInFlight };
}

/** A limit makes a run wait only while other runs use it. */
async function assertNotIdle(play: Play, history: LimitHistory): Promise<void> {
  const { waits, hasRunInFlight } = await readBacklog(play, play.keys);
  const { nowMs, targets } = play.world;
  const waitsFor = (limit: Limit): boolean => waits.some(({ name }) => name === limit);
  assert.ok(!waitsFor('single') || hasRunInFlight, `a run waits for a free slot at ${toTimestamp(nowMs)}`);

  const hasFailed = targets.refusals.length > 0 || targets.calls.some(({ status }) => status !== 200);
  const intervalMs = SLOW_INTERVAL_MS * (isExcused('failingTaskGetsHalfOfLimit', hasFailed) ? 2 : 1);
  const requests = history.select('slow', [...targets.calls, ...targets.refusals]);
  const isRateUsed = requests.some(({ atMs }) => nowMs - atMs <= intervalMs + ADMISSION_MS);
  assert.ok(!waitsFor('slow') || isRateUsed, `a run waits for an unused rate at ${toTimestamp(nowMs)}`);
}

/** A change of a task's limit also applies to its waiting runs. */
async function assertWideLimitEndsBacklog(play: Play): Promise<void> {
  const changed: string[] = [];
  for (const key of play.keys)
    if (isAccepted(await play.ask('PATCH', pathOf(key), { limit: 'wide' }))) changed.push(key);
  await play.world.passUntil(play.world.nowMs + ADMISSION_MS);
  const { waits } = await readBacklog(play, changed);
  const left = waits.filter(({ name, reason }) => reason === null || (name ?? '') in WIDER_LIMITS);
  assert.ok(left.length === 0, `a run still waits under a wide limit: ${JSON.stringify(left[0])}`);
}

function withLimit(scenario: Scenario, limit: Limit | undefined): Scenario {
  if (limit === undefined) return scenario;
  const add = <Plan extends TaskPlan>(plan: Plan): Plan => ({ ...plan, fields: { limit, ...plan.fields } });
  return { ...scenario, a: add(scenario.a), b: scenario.b && add(scenario.b) };
}

const toBusy = (scenario: Scenario): Scenario => ({
  ...scenario,
  cadence: 'fiveMinutes',
  a: { ...scenario.a, target: 'slower' },
});

const selectDueCounts = (facts: readonly Fact[]): Fact[] => facts.filter((fact) => isReportOf(fact, 'due'));

/** A limit is never exceeded, delays a run only while it is in use, and neither repeats a run nor loses a due time. */
const limitHolds: Law<LimitChoice> = {
  choices: fc.record({
    operation: fc.oneof(
      fc.constantFrom(...namesOf(OPERATIONS)),
      fc.constantFrom('none', 'edit-undone', 'swap-limit', 'trial'),
    ),
    // The operation `swap-limit` changes this field.
    field: anyField.filter((field) => !('limit' in field)),
    limit: fc.constantFrom(...namesOf(WIDER_LIMITS)),
    isBusy: fc.boolean(),
    hasUpstream: fc.constantFrom(false, false, true),
  }),
  async check(trial, { operation, field = {}, limit, isBusy = false, hasUpstream = false }) {
    const scenario = withLimit(isBusy ? toBusy(trial.scenario) : trial.scenario, limit);
    const upstream = hasUpstream ? addDoneUpstream(scenario, 'daily') : {};
    const operate = (play: Play): Promise<unknown> => OPERATIONS[operation](play, field);
    const history = new LimitHistory();
    const variation: Variation = {
      ...upstream,
      async write(play, method, path, body) {
        const reply = await play.ask(method, path, body);
        await history.update(play);
        return reply;
      },
      async betweenSteps(play) {
        await assertNotIdle(play, history);
        await operate(play);
        await history.update(play);
      },
    };
    const inspect = async (play: Play): Promise<Fact[]> => {
      const facts = await collectFacts(play);
      assertNotExceeded(play, history);
      await assertNotIdle(play, history);
      await assertWideLimitEndsBacklog(play);
      // A node that is killed can lose the response to a run.
      const { calls } = play.world.targets;
      if (play.world.startsMs.length === 1) assertNoRepetition(calls, calls);
      return facts;
    };
    const limited = await trial.play(variation, inspect, scenario);

    // A run that a backlog skips does not count toward `max_runs`, so it frees another due time.
    if (isExcused('maxRunsCompletes', usesField(scenario, 'max_runs') || 'max_runs' in field)) return;
    // The report counts a backfilled time from before the task's creation only once it is sent.
    if (isExcused('manualRunOutsideSchedule', hasStep(scenario, 'backfill'))) return;
    const unlimited = await trial.observe({ ...upstream, betweenSteps: operate }, withWideLimits(scenario));
    assertSameFacts(selectDueCounts(unlimited), selectDueCounts(limited));
  },
};

export const LIMIT_LAWS = { 'limit-holds': limitHolds };
