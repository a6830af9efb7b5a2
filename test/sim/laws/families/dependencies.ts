/**
 * Laws about `after`, which must only add a wait for the upstream task. If that task always succeeds in time, the wait
 * is empty, and the dependent task must behave like a task without `after` under every other policy.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { isExcused } from '../exceptions.ts';
import { assertSameFacts, type Fact, isFailureAlert, isReportOf } from '../facts.ts';
import { omitFields, pickFields, SCHEDULE_FIELDS } from '../fields.ts';
import { assertAccepted, type Law } from '../law.ts';
import type { Play, Variation } from '../play.ts';
import {
  catchesUp,
  hasStep,
  PLAIN_TASK,
  type Scenario,
  type Step,
  usesField,
  withFieldsOf,
  withoutSteps,
  withWideLimits,
} from '../scenario.ts';
import { pathOf } from '../world/api.ts';
import { callbackOf } from '../world/http-targets.ts';
import type { Call } from '../world/targets.ts';

const UPSTREAM_KEY = 'upstream';
const ON_TIME_MS = 10_000;

/** Whether the upstream task has run later than it was due, as after downtime. */
const wasLate = (facts: readonly Fact[], upstreamKey: string): boolean =>
  facts.some(({ key, atMs = 0, nominalAtMs = atMs }) => key === upstreamKey && atMs - nominalAtMs > ON_TIME_MS);

/** The upstream task has no runs from before its creation. */
const withoutBackfills = (scenario: Scenario): Scenario =>
  isExcused('backfillNeedsUpstream') ? withoutSteps(scenario, 'backfill') : scenario;

/** A plain task skips its older runs only when their turn comes, so until then its report has them as pending. */
function isEarlySkip(scenario: Scenario, fact: Fact): boolean {
  const isQueued = usesField(fact.key === 'a' ? withFieldsOf(scenario, 'a') : scenario, 'overlap', 'queue');
  return isExcused('queueSendsLatest', isQueued && isReportOf(fact, 'pending', 'skipped'));
}

type Frequency = 'once' | 'daily';

/** Lets `a` run after a task that is always done. That task runs at the scenario's start, or at every midnight. */
export function addDoneUpstream({ startDate }: Scenario, frequency: Frequency) {
  const start = new Date(startDate);
  const days = frequency === 'daily' ? '* *' : `${start.getUTCDate()} ${start.getUTCMonth() + 1}`;
  const upstream = { schedule: `0 0 ${days} *`, misfire: 'all', callback: callbackOf(UPSTREAM_KEY), variables: 'off' };
  return {
    prepare: async (play) => assertAccepted(await play.ask('PUT', pathOf(UPSTREAM_KEY), upstream), 'the upstream task'),
    define: (task, key) => (key === 'a' ? { ...task, after: [UPSTREAM_KEY] } : task),
  } satisfies Variation;
}

/** An upstream task that is always done changes nothing. */
const doneUpstream: Law<Frequency> = {
  choices: fc.constantFrom('once', 'daily'),
  narrow: (scenario) => withWideLimits(withoutBackfills(scenario)),
  async check(trial, frequency) {
    trial.excuseIf('deadlineOfEachMissedRun', catchesUp(trial.scenario) && usesField(trial.scenario, 'start_within'));
    const { prepare, define } = addDoneUpstream(trial.scenario, frequency);
    const plain = await trial.observe({ prepare });
    trial.excuseIf(
      'startDeadlineFromUpstream',
      usesField(trial.scenario, 'start_within') && wasLate(plain, UPSTREAM_KEY),
    );
    assertSameFacts(plain, await trial.observe({ prepare, define }), (fact) => isEarlySkip(trial.scenario, fact));
  },
};

const onTask = (key: Step['key'], steps: readonly Step[]): Step[] => steps.map((step) => ({ ...step, key }));

/** After downtime, the upstream task may skip even its latest time. That run of `b` is blocked until the next is due. */
const mayBeBlocked = (scenario: Scenario): boolean =>
  usesField(scenario, 'misfire', 'skip') && hasStep(scenario, 'downtime', 'cluster-pause');

/** Makes `a` a plain task that has the due times and the misfire policy of `b`, and lets every step act on `b`. */
function toTwins(scenario: Scenario): Scenario {
  const plan = scenario.b ?? scenario.a;
  // Each task has its own jitter, so twins cannot share it.
  const fields = omitFields(plan.fields, ['jitter']);
  const shared = pickFields(fields, [...SCHEDULE_FIELDS, 'misfire', 'misfire_max']);
  const unshared: Step['action'][] = ['reschedule'];
  if (isExcused('endedUpstreamIsRefused', 'ends_at' in fields)) unshared.push('put', 'restore');
  if (isExcused('skippedUpstreamBlocks', mayBeBlocked(scenario))) unshared.push('stop');
  const { steps } = withoutBackfills(withoutSteps(scenario, ...unshared));
  const keepsTwins = (step: Step): boolean =>
    step.action !== 'patch' ||
    Object.keys(pickFields(step.fields, [...SCHEDULE_FIELDS, 'misfire', 'misfire_max'])).length === 0;
  return withWideLimits({
    ...scenario,
    cadence: isExcused('intervalFromCreation', scenario.cadence === 'interval') ? 'hourly' : scenario.cadence,
    a: { ...PLAIN_TASK, fields: shared },
    b: { ...plan, fields, schedule: 'same' },
    steps: onTask('b', steps.filter(keepsTwins)),
  });
}

/** A task that inherits its schedule from a task that always succeeds behaves like one that has this schedule itself. */
const inheritedTwin: Law = {
  narrow: toTwins,
  async check(trial) {
    const { scenario } = trial;
    // A blocked run counts towards `max_runs` while it waits, and for good if it gives up.
    trial.excuseIf('skippedUpstreamBlocks', mayBeBlocked(scenario) && usesField(scenario, 'max_runs'));
    const alone = await trial.observe({ define: (task) => omitFields(task, ['after']) });
    trial.excuseIf('startDeadlineFromUpstream', usesField(scenario, 'start_within') && wasLate(alone, 'a'));
    const inheriting = await trial.observe({
      define: (task, key) => (key === 'b' ? omitFields(task, ['schedule', ...SCHEDULE_FIELDS]) : task),
    });
    const isEffectOfBlock = (fact: Fact): boolean =>
      fact.kind === 'health' ||
      isFailureAlert(fact) ||
      isReportOf(fact, 'missed', 'pending', 'failed') ||
      // A cancellation ends the blocked run.
      (isReportOf(fact, 'skipped') && hasStep(scenario, 'cancel'));
    // On its own schedule, a task that is still busy after downtime skips the missed times for its `overlap`.
    const mayOverlapDowntime =
      usesField(withFieldsOf(scenario, 'b'), 'overlap', 'skip') && hasStep(scenario, 'downtime', 'cluster-pause');
    const isOfMissedTimes = (fact: Fact): boolean => fact.key === 'b' && isReportOf(fact, 'skipped', 'missed');
    assertSameFacts(
      alone,
      inheriting,
      (fact) =>
        isEarlySkip(scenario, fact) ||
        isExcused('upstreamSelectsMissedTimes', mayOverlapDowntime && isOfMissedTimes(fact)) ||
        isExcused('skippedUpstreamBlocks', mayBeBlocked(scenario) && fact.key === 'b' && isEffectOfBlock(fact)),
    );
  },
};

/** Enough periods of downtime for more missed runs than a task can have open. */
const LONG_DOWNTIME: Step = { action: 'downtime', key: 'a', afterPeriods: 110.3 };
/** Enough time for the slow dependent task to catch up. */
const CATCH_UP_MS = 600_000;

const listNominalTimes = (calls: readonly Call[]): Set<string> => new Set(calls.map(({ nominalAt }) => nominalAt));

/** A plain task that inherits its schedule runs exactly the times for which its upstream task has succeeded. */
const follows: Law<{ isSlow: boolean; hasLongDowntime: boolean }> = {
  choices: fc.record({ isSlow: fc.boolean(), hasLongDowntime: fc.constantFrom(false, false, false, true) }),
  narrow(scenario) {
    // A repair or a backfill of an old time does not start the chain again, and a cancellation ends it.
    const { steps } = withoutSteps(scenario, 'run', 'retry', 'backfill', 'cancel', 'stop');
    return { ...scenario, b: { ...PLAIN_TASK, schedule: 'inherited' }, steps: onTask('a', steps) };
  },
  check(trial, { isSlow, hasLongDowntime }) {
    const { cadence, steps } = trial.scenario;
    const scenario: Scenario = {
      ...trial.scenario,
      b: { ...PLAIN_TASK, schedule: 'inherited', target: isSlow ? 'slow' : 'succeeds' },
      steps: hasLongDowntime && cadence === 'fiveMinutes' ? [...steps, LONG_DOWNTIME] : steps,
    };
    const inspect = async (play: Play): Promise<void> => {
      const { calls } = play.world.targets;
      const listSuccesses = () => listNominalTimes(calls.filter(({ key, status }) => key === 'a' && status === 200));
      const succeededInTime = listSuccesses();
      await play.world.passUntil(play.world.nowMs + CATCH_UP_MS);
      const followed = listNominalTimes(calls.filter(({ key }) => key === 'b'));
      const succeeded = listSuccesses();
      const unfounded = [...followed].filter((time) => !succeeded.has(time));
      assert.ok(unfounded.length === 0, `b has run without a success of a, for ${unfounded.join(', ')}`);
      // The node does not know of a success whose response it has lost.
      const unknown = succeeded.size - ((await play.readReport('a'))?.succeeded ?? 0);
      const lost = [...succeededInTime].filter((time) => !followed.has(time));
      assert.ok(lost.length <= unknown, `b has not run for ${lost.length} successes of a, such as ${lost[0]}`);
    };
    return trial.play({}, inspect, scenario);
  },
};

export const DEPENDENCY_LAWS = { 'done-upstream': doneUpstream, 'inherited-twin': inheritedTwin, follows };
