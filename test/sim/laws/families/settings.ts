/**
 * Laws about settings that must not matter. A default that is spelled out, a limit that is never reached and a holiday
 * in ten years all take the node down other code paths, such as those without look-ahead, but must change no run.
 */
import * as fc from 'fast-check';
import { DAY_MS } from '../../../../src/lib/base/time-units.ts';
import { isExcused } from '../exceptions.ts';
import { anyNeutralField, type Fields, omitFields, SCHEDULE_FIELDS } from '../fields.ts';
import { assertAccepted, type Law, namesOf } from '../law.ts';
import { INTERRUPTION_FACTOR, type Play, type Variation } from '../play.ts';
import { CADENCES, type Key, type Scenario, type Step, usesField } from '../scenario.ts';
import type { Definition } from '../world/api.ts';
import { originOf } from '../world/http-targets.ts';

/** The same history twice gives the same facts. If this fails, the other laws mean nothing. */
const repeatable: Law = { check: (trial) => trial.assertNoEffect({}) };

const NAMESPACE = 'team';

const CLUSTER_SETTINGS = {
  none: {},
  quota: {
    namespace: NAMESPACE,
    async prepare(play: Play) {
      const quota = { namespace: NAMESPACE, tasks: 1_000, in_flight: 1_000 };
      assertAccepted(await play.ask('POST', '/v1/cluster/set-quota', quota), 'the quota');
    },
  },
  concurrency: {
    async prepare(play: Play) {
      for (const key of play.keys)
        assertAccepted(
          await play.ask('PUT', '/v1/targets', { url: originOf(key), concurrency: 64 }),
          'the concurrency',
        );
    },
  },
} satisfies Record<string, Variation>;

/** Lists the neutral fields that the node would refuse for this task, or that are not neutral beside its other fields. */
function listUnsuitableFields(scenario: Scenario, definition: Definition, key: Key): string[] {
  const isJob = scenario[key]?.isJob === true;
  const names = isJob ? ['signature', 'success_if'] : ['priority', 'group', 'group_concurrency', 'deadline'];
  // Only one-time jobs have a retention of their own.
  names.push('retention');
  if (usesField(scenario, 'completion')) names.push('group_concurrency', 'success_if');
  if (definition.schedule === undefined) names.push(...SCHEDULE_FIELDS);
  if (isExcused('intervalAnchor', scenario.cadence === 'interval')) names.push('starts_at');
  // `except` gives an interval a time zone, without which the node refuses a deadline at a time of day.
  if (scenario.cadence === 'interval' && usesField(scenario, 'expect')) names.push('except');
  return names;
}

/** Neutral values of task fields, and cluster settings that are never reached, change nothing. */
const neutralSetting: Law<{ fields: readonly Fields[]; setting: keyof typeof CLUSTER_SETTINGS }> = {
  choices: fc.record({
    fields: fc.array(anyNeutralField, { maxLength: 8, size: 'max' }),
    setting: fc.constantFrom(...namesOf(CLUSTER_SETTINGS)),
  }),
  async check(trial, { fields, setting }) {
    const { scenario } = trial;
    const neutral: Fields = Object.assign({}, ...fields);
    const used = Object.keys(neutral).filter((name) => usesField(scenario, name));
    const define = (definition: Definition, key: Key): Definition => ({
      ...omitFields(neutral, [...used, ...listUnsuitableFields(scenario, definition, key)]),
      ...definition,
    });
    await trial.assertNoEffect({ ...CLUSTER_SETTINGS[setting], define });
  },
};

/** Each of these is beyond the reach of every scenario. */
const UNREACHED_LIMITS = {
  quota: CLUSTER_SETTINGS.quota,
  concurrency: CLUSTER_SETTINGS.concurrency,
  'named-concurrency': { define: (task) => ({ limit: 'wide', ...task }) },
  'named-rate': { define: (task) => ({ limit: 'fast', ...task }) },
  'give-up-after': { define: (task) => ({ give_up_after: '30d', ...task }) },
} satisfies Record<string, Variation>;

/** With its last steps, a scenario of this length ends before the longest `give_up_after`. */
const LONGEST_SCENARIO_MS = 24 * DAY_MS;

/** Returns the first steps that take at most this long, if each of them is an interruption. */
function takeStepsWithin({ cadence, steps }: Scenario, durationMs: number): readonly Step[] {
  let endMs = 0;
  return steps.filter(({ afterPeriods }) => {
    endMs += afterPeriods * (1 + INTERRUPTION_FACTOR) * CADENCES[cadence].periodMs;
    return endMs <= durationMs;
  });
}

/** A limit that is never reached changes nothing, however long the work takes. */
const unreachedLimit: Law<keyof typeof UNREACHED_LIMITS> = {
  choices: fc.constantFrom(...namesOf(UNREACHED_LIMITS)),
  narrow: (scenario) => ({ ...scenario, steps: takeStepsWithin(scenario, LONGEST_SCENARIO_MS) }),
  check: (trial, limit) => trial.assertNoEffect(UNREACHED_LIMITS[limit]),
};

export const SETTING_LAWS = { repeatable, 'neutral-setting': neutralSetting, 'unreached-limit': unreachedLimit };
