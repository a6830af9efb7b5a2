/**
 * Laws about requests with `chain` (U10 to U13 in decision 0045). They check what the targets receive, and know
 * nothing of how a run finds its upstream run.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { isExcused } from '../exceptions.ts';
import { assertSameFacts, collectFacts, type Fact } from '../facts.ts';
import type { Law } from '../law.ts';
import type { Play } from '../play.ts';
import {
  hasStep,
  type Key,
  PLAIN_TASK,
  type Scenario,
  usesField,
  withoutFields,
  withoutSteps,
  withWideLimits,
} from '../scenario.ts';
import { isAccepted, pathOf, toTimestamp } from '../world/api.ts';
import type { Behaviour, Call } from '../world/targets.ts';

/** A trial's runs get their time within this long after the request. A whole minute belongs to the schedule. */
const TRIAL_REQUEST_MS = 2_000;
const MINUTE_MS = 60_000;
/** A slow run of the trial then ends after the due time. The half second keeps the trial off a whole minute. */
const TRIAL_LEAD_MS = 12_500;
const REPAIRED_PERIODS = 6;
/** Enough time for prompt targets to receive a repair. */
const SETTLING_MS = 120_000;

export const withDependent = (scenario: Scenario): Scenario => ({
  ...scenario,
  b: scenario.b ?? { ...PLAIN_TASK, schedule: 'inherited' },
});

const isSuccess = ({ status }: Call): boolean => status === 200;

/** Each call of `b` needs an earlier call of `a` for the same time, which has succeeded. */
function assertOrder(checked: readonly Call[], all: readonly Call[]): void {
  for (const call of checked.filter(({ key }) => key === 'b')) {
    const before = all.slice(0, all.indexOf(call));
    const isFounded = before.some((one) => one.key === 'a' && one.nominalAt === call.nominalAt && isSuccess(one));
    assert.ok(isFounded, `b has run for ${call.nominalAt} before a has succeeded`);
  }
}

/** `checked` must not repeat an earlier success. */
export function assertNoRepetition(checked: readonly Call[], all: readonly Call[]): void {
  for (const call of checked) {
    const before = all.slice(0, all.indexOf(call));
    const isRepeated = before.some((one) => one.key === call.key && one.nominalAt === call.nominalAt && isSuccess(one));
    assert.ok(!isRepeated, `${call.key} has run for ${call.nominalAt} again after its success`);
  }
}

/** `overlap: skip` acts like `queue` while the run of a trial is open (U12). */
const waitsForTrial = (scenario: Scenario): boolean =>
  isExcused('queuedRunWaits', usesField(scenario, 'overlap', 'queue')) ||
  isExcused('skipWaitsForChain', usesField(scenario, 'overlap', 'skip'));

/** Whether the scheduled runs of a task have overlapped by themselves. Beside a trial, the skipped one would wait. */
async function hasSkippedRun(play: Play): Promise<boolean> {
  const reports = await Promise.all(play.keys.map((key) => play.readReport(key)));
  return reports.some((report) => (report?.outcomes.overlap ?? 0) > 0);
}

interface TrialChoice {
  readonly first: Key;
  /** How the targets respond to the runs of a trial. */
  readonly target: Behaviour;
  /** Delays each trial until just before the next due time, so that the two meet. */
  readonly meetsDueTime: boolean;
}

/** The scheduled runs are the same with and without trials, and a trial runs each step once, in order. */
const trialApart: Law<TrialChoice> = {
  choices: fc.record({
    first: fc.constantFrom<Key>('a', 'a', 'b'),
    target: fc.constantFrom<Behaviour>('succeeds', 'refuses', 'slow'),
    meetsDueTime: fc.boolean(),
  }),
  narrow(scenario) {
    // `stop` acts on the newest run, which would be that of a trial.
    const unstopped = withoutSteps(withDependent(scenario), 'stop');
    const unlimited = withWideLimits(unstopped);
    if (!waitsForTrial(scenario)) return unlimited;
    // A trial that times out or reports a failure is retried for hours. One whose report is lost stays open.
    // Jitter can put a due time just before a pause, which skips the run if it waits for the trial.
    const untimed = withoutFields(unlimited, 'timeout', 'completion', 'jitter');
    return isExcused('queueExtendsStartDeadline') ? withoutFields(untimed, 'start_within') : untimed;
  },
  async check(trial, { first, target, meetsDueTime }) {
    const requestsMs: number[] = [];
    const isOfTrial = (nominalMs = 0): boolean =>
      nominalMs % MINUTE_MS !== 0 &&
      requestsMs.some((atMs) => atMs <= nominalMs && nominalMs < atMs + TRIAL_REQUEST_MS);
    const betweenSteps = async (play: Play): Promise<void> => {
      const { world } = play;
      world.targets.findOverride = (nominalAt) => (isOfTrial(Date.parse(nominalAt)) ? target : undefined);
      const dueAtMs = Date.parse((await play.readTask(first))?.next_at ?? '');
      const leadsMs = dueAtMs - TRIAL_LEAD_MS - world.nowMs;
      world.after(meetsDueTime && leadsMs > 0 ? leadsMs : 0, () => {
        requestsMs.push(world.nowMs);
        void world.send('POST', `${pathOf(first)}/run`, { chain: true });
      });
    };
    const withTrials = await trial.play({ betweenSteps }, (play) => {
      const calls = play.world.targets.calls.filter(({ nominalAt }) => isOfTrial(Date.parse(nominalAt)));
      if (first === 'a') assertOrder(calls, calls);
      if (!losesResponses(trial.scenario)) assertNoRepetition(calls, calls);
      return collectFacts(play);
    });
    // Health and alerts are about all runs of a task.
    const isOfSchedule = ({ kind, nominalAtMs }: Fact): boolean =>
      kind === 'report' || (kind === 'call' && !isOfTrial(nominalAtMs));
    const mayWait = waitsForTrial(trial.scenario);
    const select = (facts: readonly Fact[]): Fact[] =>
      facts.filter(isOfSchedule).map((fact) => (mayWait ? { ...fact, atMs: 0 } : fact));
    const withoutTrials = await trial.play({}, async (play) => {
      trial.excuseIf('skipWaitsForChain', usesField(trial.scenario, 'overlap', 'skip') && (await hasSkippedRun(play)));
      return collectFacts(play);
    });
    // The retry of a trial's dead letter finishes a completed task again, so its retention starts later.
    const isRetainedLonger = ({ kind, key }: Fact): boolean =>
      isExcused('retentionInBackground', kind === 'report' && hasStep(trial.scenario, 'retry')) &&
      !withoutTrials.some((fact) => fact.kind === 'state' && fact.key === key);
    assertSameFacts(select(withoutTrials), select(withTrials), isRetainedLonger);
  },
};

/** A target can respond to a node that is killed before it has recorded the response. */
const losesResponses = (scenario: Scenario): boolean => hasStep(scenario, 'downtime');

/** After any history, a repair sends what is lacking in order, repeats no success, and leaves nothing to retry. */
const repairOnce: Law<{ readonly failing: Key; readonly target: Behaviour }> = {
  choices: fc.record({
    failing: fc.constantFrom<Key>('a', 'a', 'b'),
    target: fc.constantFrom<Behaviour>('refuses', 'flaky'),
  }),
  narrow: withDependent,
  check(trial, { failing, target }) {
    const scenario = { ...trial.scenario, [failing]: { ...trial.scenario[failing], target } };
    const inspect = async (play: Play): Promise<void> => {
      const { world, cadence } = play;
      const { calls, behaviours } = world.targets;
      const requestedAtMs = world.nowMs;
      const sentBefore = calls.length;
      behaviours.clear();
      const from = toTimestamp(Math.max(play.startMs, requestedAtMs - REPAIRED_PERIODS * cadence.periodMs));
      // The second request is a double click, and the third finds nothing left.
      for (const waitMs of [0, SETTLING_MS, SETTLING_MS]) {
        const reply = await play.ask('POST', `${pathOf('a')}/backfill`, { chain: true, failed: true, from });
        if (!isAccepted(reply) && waitMs === 0) return;
        await world.passUntil(world.nowMs + waitMs);
      }
      await play.ask('POST', '/v1/dead-letters/retry', { filter: { all: true } });
      await world.passUntil(world.nowMs + SETTLING_MS);

      const later = calls.slice(sentBefore);
      assertNoRepetition(later, losesResponses(scenario) ? later : calls);
      // A manual run can stand in for the upstream run of a scheduled one.
      if (scenario.b?.schedule === 'inherited' && !hasStep(scenario, 'run', 'reschedule')) assertOrder(later, calls);
    };
    return trial.play({}, inspect, scenario);
  },
};

export const CHAIN_LAWS = { 'trial-apart': trialApart, 'repair-once': repairOnce };
