/**
 * The law of advice. After any history, one night of a chain breaks, and a user follows the advice of the chain's
 * picture until there is none. The law takes the due times from the preview, and the successes from the targets.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import type { ResponseOf } from '../../../../src/api/http/response-types.ts';
import type { Preview } from '../../../../src/client/responses.ts';
import type { Fields } from '../fields.ts';
import { assertAccepted, type Law, namesOf } from '../law.ts';
import type { Play, Variation } from '../play.ts';
import {
  CADENCES,
  DAY_MS,
  type Scenario,
  usesField,
  withFieldsOf,
  withoutFields,
  withoutSteps,
  withWideLimits,
} from '../scenario.ts';
import { isAccepted, pathOf, toTimestamp } from '../world/api.ts';
import { callbackOf } from '../world/http-targets.ts';
import type { Behaviour, Call } from '../world/targets.ts';
import { assertNoRepetition, withDependent } from './chains.ts';

type Chain = ResponseOf<'readChain'>;
type StepKey = 'a' | 'b' | 'c';

const STEP_KEYS: readonly StepKey[] = ['a', 'b', 'c'];
/** This long after its due time, a slow run is in flight, and the prompt steps before it have ended. */
const IN_FLIGHT_MS = 5_000;
const SETTLING_MS = 31_000;
/** A weekend and a holiday. */
const MOVE_MAX_MS = 3 * DAY_MS;
const PREVIEWED_MAX = 100;
/** Each step may need a resume and two requests. */
const ADVICE_MAX = 3 * STEP_KEYS.length;
const LISTED_RUNS_MAX = 30;

interface Failure {
  /** How the target of the broken step responds. */
  readonly target: Behaviour;
  /** The fields that the broken step needs. */
  readonly fields?: Fields;
  /** Acts once the broken step is due. */
  readonly interrupt?: (play: Play, key: StepKey) => Promise<unknown>;
}

const FAILURES = {
  refused: { target: 'refuses' },
  backoff: { target: 'fails', fields: { retry: { attempts: 3, backoff: '47m', backoff_max: '47m' } } },
  stopped: {
    target: 'slow',
    async interrupt(play, key) {
      const run = (await play.listNewestRuns(key, LISTED_RUNS_MAX)).find(({ state }) => state !== 'succeeded');
      if (run?.ended_at === null) await play.ask('POST', `${pathOf(key)}/executions/${run.run}/cancel`);
    },
  },
  unknown: {
    target: 'slow',
    fields: { delivery: 'at_most_once', retry: undefined },
    async interrupt({ world }) {
      await world.kill();
      await world.start();
    },
  },
  downtime: { target: 'succeeds', fields: { misfire: 'skip', misfire_max: undefined } },
} satisfies Record<string, Failure>;

interface AdviceChoice {
  readonly failure: keyof typeof FAILURES;
  readonly broken: StepKey;
  /** The step whose picture the user opens. */
  readonly asked: StepKey;
  /** The upstream tasks of the third step. */
  readonly after: readonly StepKey[];
  /** What happens to the broken step, or to another one, before the user asks. */
  readonly aside: 'nothing' | 'pause' | 'restore-before' | 'restore-after';
  readonly hasShortHistory: boolean;
}

/** The due times of each step, as its preview announces them. */
class DueTimes {
  readonly #timesMs = new Map<StepKey, number[]>();

  /** Replaces the times that are still to come. */
  async update(play: Play): Promise<void> {
    for (const key of STEP_KEYS) {
      const { json } = await play.ask<Preview>('GET', `${pathOf(key)}/preview?count=${PREVIEWED_MAX}`);
      const past = (this.#timesMs.get(key) ?? []).filter((atMs) => atMs <= play.world.nowMs);
      this.#timesMs.set(key, [...past, ...json.next.map(({ at }) => Date.parse(at))]);
    }
  }

  /** Returns when `a` is next due, or `b` after that. `c` is due with its last upstream task. */
  findTurnMs(step: StepKey): number {
    const findFrom = (key: StepKey, fromMs: number): number =>
      this.#timesMs.get(key)?.find((atMs) => atMs >= fromMs) ?? assert.fail(`${key} is never due`);
    return step === 'a' ? findFrom('a', 0) : findFrom('b', findFrom('a', 0));
  }

  /** Returns when the night is over. A step with its own schedule can be due before its upstream run, if that is moved. */
  findEndMs(scenario: Scenario): number {
    const lastMs = this.findTurnMs('b');
    const ofFirst = withFieldsOf(scenario, 'a');
    const isMoved = usesField(ofFirst, 'jitter') || usesField(ofFirst, 'otherwise', 'next_workday');
    const movedMs = this.#timesMs.get('a')?.find((atMs) => lastMs <= atMs && atMs <= lastMs + MOVE_MAX_MS);
    return isMoved ? (movedMs ?? lastMs) : lastMs;
  }

  findNewest(key: StepKey, nowMs: number): string {
    const atMs = this.#timesMs.get(key)?.findLast((one) => one <= nowMs);
    return toTimestamp(atMs ?? assert.fail(`${key} has not been due`));
  }
}

/** Waits until the targets have nothing in flight, and have received nothing new for a while. */
async function settle({ world }: Play): Promise<void> {
  const { calls } = world.targets;
  do await world.passUntil(world.nowMs + SETTLING_MS);
  while ((await world.hasAttemptInFlight()) || calls.some(({ atMs }) => world.nowMs - atMs < SETTLING_MS / 2));
}

async function cancelAndRestore(play: Play, key: StepKey): Promise<void> {
  assertAccepted(await play.ask('DELETE', pathOf(key)), 'the cancellation');
  assertAccepted(await play.ask('POST', `${pathOf(key)}/restore`), 'the restore');
}

const listSuccesses = ({ world }: Play, key: StepKey, dueAt: string): Call[] =>
  world.targets.calls.filter((call) => call.key === key && call.dueAt === dueAt && call.status === 200);

/** Plays the night that breaks. Returns the requests that were cut off, which may or may not have done their work. */
async function breakNight(play: Play, dueTimes: DueTimes, { failure, broken, after }: AdviceChoice): Promise<Call[]> {
  const { world } = play;
  const { target, interrupt }: Failure = FAILURES[failure];
  world.targets.behaviours.set(broken, target);
  if (failure === 'downtime') await world.kill();
  await world.passUntil(dueTimes.findTurnMs(broken === 'c' && !after.includes('b') ? 'a' : broken) + IN_FLIGHT_MS);
  const cutOff = interrupt === undefined ? [] : world.targets.calls.filter(({ status }) => status === null);
  await interrupt?.(play, broken);
  await world.passUntil(dueTimes.findEndMs(play.scenario) + SETTLING_MS);
  if (failure === 'downtime') await world.start();
  world.targets.behaviours.clear();
  await settle(play);
  return cutOff;
}

/** Returns a record of the requests, and of the warnings that were left. */
async function followAdvice(play: Play, picturePaths: readonly string[]): Promise<string[]> {
  const followed: string[] = [];
  for (;;) {
    const chains: Chain[] = [];
    for (const path of picturePaths) chains.push((await play.ask<Chain>('GET', path)).json);
    const advice = chains.find((chain) => chain.advice !== null)?.advice;
    if (advice === undefined || advice === null)
      return [...followed, ...chains.flatMap(({ warnings = [] }) => warnings)];
    const { method, path, body } = advice.request;
    followed.push(`${path} ${JSON.stringify(body)} at ${toTimestamp(play.world.nowMs)}`);
    assert.ok(followed.length <= ADVICE_MAX, `the advice does not stop:\n${followed.join('\n')}`);
    if (advice.resume) assertAccepted(await play.ask('POST', `/v1/tasks/${advice.task_id}/resume`), 'the resume');
    assertAccepted(await play.ask(method, path, body), `the advice ${followed.at(-1)}`);
    await settle(play);
  }
}

/** Creates `c` together with `b`. */
function addThirdStep(after: readonly StepKey[], fields: Fields): Variation {
  return {
    async write(play, method, path, body) {
      const reply = await play.ask(method, path, body);
      if (method === 'PUT' && path === pathOf('b') && isAccepted(reply)) {
        const definition = { variables: 'off', ...fields, after, callback: callbackOf('c') };
        assertAccepted(await play.ask('PUT', pathOf('c'), definition), 'the third step');
      }
      return reply;
    },
  };
}

/** Follow the advice until it stops: then every step has succeeded once, and is healthy. */
const followAdviceLaw: Law<AdviceChoice> = {
  choices: fc.record({
    failure: fc.constantFrom(...namesOf(FAILURES)),
    broken: fc.constantFrom(...STEP_KEYS),
    asked: fc.constantFrom(...STEP_KEYS),
    after: fc.constantFrom<StepKey[]>(['b'], ['b'], ['a'], ['a', 'b']),
    aside: fc.constantFrom('nothing', 'nothing', 'pause', 'restore-before', 'restore-after'),
    hasShortHistory: fc.boolean(),
  }),
  narrow(scenario) {
    // The chain must have another night.
    const endless = withoutFields(withoutSteps(withDependent(scenario), 'cancel'), 'ends_at', 'max_runs');
    // The memory cluster has no signing secret for workers, so a job with a signature could never succeed.
    const unsigned = withoutFields(endless, 'signature');
    // The next night must not come before the user has asked.
    const cadence = scenario.cadence === 'fiveMinutes' || scenario.cadence === 'manual' ? 'hourly' : scenario.cadence;
    // A step with `@manual` has no nights.
    const isManualStep = unsigned.b?.schedule === 'other' && CADENCES[cadence].other === '@manual';
    const b = isManualStep && unsigned.b ? { ...unsigned.b, schedule: 'same' as const } : unsigned.b;
    const nightly = CADENCES[cadence].other === '@manual' ? withoutSteps(unsigned, 'reschedule') : unsigned;
    return withWideLimits({ ...nightly, cadence, b });
  },
  check(trial, choice) {
    const { failure, broken, asked, aside, hasShortHistory } = choice;
    const { fields: needed }: Failure = FAILURES[failure];
    const fieldsOf = (key: StepKey): Fields => ({
      ...(hasShortHistory && { history: { runs: 1 } }),
      ...(key === broken && needed),
    });
    // If downtime ends on a day off, its times are not yet missed: they wait for a workday.
    const given = failure === 'downtime' ? withoutFields(trial.scenario, 'except', 'otherwise') : trial.scenario;
    const { a, b, steps } = given;
    const scenario: Scenario = {
      ...given,
      a: { ...a, fields: { ...a.fields, ...fieldsOf('a') } },
      b: b && { ...b, fields: { ...b.fields, ...fieldsOf('b') } },
    };
    const inheritsAll = b?.schedule === 'inherited' && !steps.some(({ action }) => action === 'reschedule');

    const inspect = async (play: Play): Promise<void> => {
      const { calls, behaviours } = play.world.targets;
      behaviours.clear();
      for (const key of STEP_KEYS) await play.ask('POST', `${pathOf(key)}/resume`);
      await settle(play);
      if (aside === 'restore-before') await cancelAndRestore(play, asked);
      const sentBefore = calls.length;
      const dueTimes = new DueTimes();
      await dueTimes.update(play);
      const cutOff = await breakNight(play, dueTimes, choice);
      const listNewestSuccesses = (key: StepKey) =>
        listSuccesses(play, key, dueTimes.findNewest(key, play.world.nowMs));

      const hasSucceeded = async (key: StepKey): Promise<boolean> =>
        listNewestSuccesses(key).length > 0 && (await play.listNewestRuns(key, 1))[0]?.state === 'succeeded';
      // A restore forgets the step's runs. A later step can then be retried, but no new run of it can start.
      const needsNewRun = failure !== 'refused' && failure !== 'backoff';
      const isRunNeeded = !(await hasSucceeded(asked)) || (needsNewRun && asked !== 'c');
      if (aside === 'restore-after' && !isRunNeeded) await cancelAndRestore(play, asked);
      await dueTimes.update(play);
      // A paused step gets advice only for a run, and downtime leaves none.
      if (aside === 'pause' && failure !== 'downtime' && !(await hasSucceeded(broken)))
        await play.ask('POST', `${pathOf(broken)}/pause`);

      // A step with its own schedule can belong to another night than the others, and then has its own picture.
      const picturePaths = (inheritsAll ? [asked] : [asked, ...STEP_KEYS]).map((key) => `${pathOf(key)}/chain`);
      // A missed time has no run there, so the user selects it.
      for (const key of !inheritsAll && failure === 'downtime' ? play.keys : [])
        picturePaths.push(`${pathOf(key)}/chain?at=${dueTimes.findNewest(key, play.world.nowMs)}`);
      const followed = await followAdvice(play, picturePaths);
      const record = ['after this advice and these warnings:', ...followed].join('\n');
      for (const key of STEP_KEYS) {
        const dueAt = dueTimes.findNewest(key, play.world.nowMs);
        assert.ok(listNewestSuccesses(key).length > 0, `${key} has not succeeded for ${dueAt}, ${record}`);
        const health = (await play.readTask(key))?.health;
        assert.ok(health === 'healthy', `${key} is ${health}, ${record}`);
      }
      const counted = calls.slice(sentBefore).filter((call) => !cutOff.includes(call));
      assertNoRepetition(counted, counted);
    };
    // A join can inherit only a schedule that all of its upstream tasks have.
    const after = inheritsAll || choice.after.length === 1 ? choice.after : ['b' as const];
    return trial.play(addThirdStep(after, fieldsOf('c')), inspect, scenario);
  },
};

export const ADVICE_LAWS = { 'follow-advice': followAdviceLaw };
