/**
 * A scenario is a random history as plain data: a task `a`, perhaps a task `b` that runs after it, and the steps that
 * an operator, the targets and the machine take. `play.ts` plays it, and a law plays it twice.
 */
import * as fc from 'fast-check';
import { anyField, anyFields, type Fields, omitFields, WIDER_LIMITS } from './fields.ts';
import { BEHAVIOURS, type Behaviour } from './world/targets.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

/**
 * How often a scenario's tasks run. `respelled` means the same as `schedule`, and `other` is a different schedule.
 * `periodMs` is the unit of the scenario's waits.
 */
export const CADENCES = {
  fiveMinutes: { schedule: '*/5 * * * *', respelled: '0 */5 * * * *', other: '*/15 * * * *', periodMs: 5 * MINUTE_MS },
  hourly: { schedule: '0 * * * *', respelled: '@hourly', other: '30 */2 * * *', periodMs: HOUR_MS },
  interval: { schedule: '@every 8h', respelled: '@every 480m', other: '0 */6 * * *', periodMs: 8 * HOUR_MS },
  nightly: { schedule: '30 2 * * *', respelled: '0 30 2 * * *', other: '0 9 * * *', periodMs: DAY_MS },
  sundays: { schedule: '0 17 * * 0', respelled: '0 17 * * sun', other: '0 17 L * *', periodMs: 2 * DAY_MS },
  monthEnd: { schedule: '0 17 L * *', respelled: '0 0 17 L * *', other: '0 17 * * 0', periodMs: 2 * DAY_MS },
  // On Sundays, both expressions name 02:30, which a clock change skips.
  joined: {
    schedule: '30 2 * * *; 30 2,11 * * 0,6',
    respelled: '0 30 2 * * *;30 2,11 * * sun,sat',
    other: '@manual',
    periodMs: DAY_MS,
  },
  manual: { schedule: '@manual', respelled: '@MANUAL', other: '0 * * * *; 20 */3 * * *', periodMs: HOUR_MS },
};

/** Shortly before a month that ends on a Sunday, and before the clocks change in New York and in Berlin. */
const START_DATES = ['2027-02-24', '2027-03-12', '2027-03-26'];

/** These address one task, and take no time. */
const TASK_ACTIONS = [
  'pause',
  'resume',
  'skip',
  'run',
  'stop',
  'backfill',
  'reschedule',
  'put',
  'cancel',
  'restore',
] as const;

const ACTIONS = [...TASK_ACTIONS, 'wait', 'retry', 'add-holiday'] as const;

/** These last a little over twice as long as the wait before them. */
const INTERRUPTIONS = ['downtime', 'task-pause', 'job-pause', 'cluster-pause'] as const;

export type Key = 'a' | 'b';

export type Step = { readonly key: Key; readonly afterPeriods: number } & (
  | { readonly action: (typeof ACTIONS)[number] | (typeof INTERRUPTIONS)[number] }
  | { readonly action: 'change-target'; readonly target: Behaviour }
  | { readonly action: 'patch'; readonly fields: Fields }
);

export interface TaskPlan {
  readonly fields: Fields;
  readonly isJob: boolean;
  readonly target: Behaviour;
}

export interface Scenario {
  readonly startDate: string;
  readonly cadence: keyof typeof CADENCES;
  readonly a: TaskPlan;
  /** Runs after `a`. It inherits the schedule of `a`, repeats it, or has the cadence's other one. */
  readonly b: (TaskPlan & { readonly schedule: 'inherited' | 'same' | 'other' }) | null;
  readonly steps: readonly Step[];
}

/** A callback without any fields, which always succeeds. */
export const PLAIN_TASK: TaskPlan = { fields: {}, isJob: false, target: 'succeeds' };

const anyBehaviour = fc.constantFrom(...(Object.keys(BEHAVIOURS) as Behaviour[]));

const taskPlan = {
  fields: anyFields,
  isJob: fc.constantFrom(false, false, true),
  target: fc.oneof(fc.constant(PLAIN_TASK.target), anyBehaviour),
};

const timing = { key: fc.constantFrom<Key>('a', 'b'), afterPeriods: fc.constantFrom(0.13, 0.57, 1.21, 3.37) };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ ...timing, action: fc.constantFrom(...ACTIONS) }) },
  { weight: 4, arbitrary: fc.record({ ...timing, action: fc.constantFrom(...INTERRUPTIONS) }) },
  { weight: 2, arbitrary: fc.record({ ...timing, action: fc.constant('change-target'), target: anyBehaviour }) },
  { weight: 1, arbitrary: fc.record({ ...timing, action: fc.constant('patch'), fields: anyField }) },
);

export const anyScenario: fc.Arbitrary<Scenario> = fc.record({
  startDate: fc.constantFrom(...START_DATES),
  cadence: fc.constantFrom(...(Object.keys(CADENCES) as Scenario['cadence'][])),
  a: fc.record(taskPlan),
  b: fc.option(fc.record({ ...taskPlan, schedule: fc.constantFrom('inherited', 'same', 'other') }), { freq: 3 }),
  steps: fc.array(anyStep, { maxLength: 9, size: 'max' }),
});

/** Whether a task of the scenario has the field at any time, with this value if one is given. */
export function usesField({ a, b, steps }: Scenario, name: string, value?: unknown): boolean {
  const patches = steps.map((step) => (step.action === 'patch' ? step.fields : {}));
  return [a.fields, b?.fields ?? {}, ...patches]
    .flatMap((fields) => Object.entries(fields))
    .some(([usedName, usedValue]) => usedName === name && (value === undefined || usedValue === value));
}

export const isTaskAction = ({ action }: Step): boolean =>
  action === 'patch' || TASK_ACTIONS.some((one) => one === action);

export const hasStep = ({ steps }: Scenario, ...actions: Step['action'][]): boolean =>
  steps.some(({ action }) => actions.includes(action));

function mapFields(scenario: Scenario, change: (fields: Fields) => Fields): Scenario {
  const map = <T extends { readonly fields: Fields }>(part: T): T => ({ ...part, fields: change(part.fields) });
  const { a, b, steps } = scenario;
  return {
    ...scenario,
    a: map(a),
    b: b && map(b),
    steps: steps.map((step) => (step.action === 'patch' ? map(step) : step)),
  };
}

export const withoutFields = (scenario: Scenario, ...names: string[]): Scenario =>
  mapFields(scenario, (fields) => omitFields(fields, names));

/**
 * Replaces each limit with one that is never reached. The manual leaves open which waiting run goes next, so two worlds
 * can differ under a limit. `families/limits.ts` checks the same operations under the limits that are reached.
 */
export const withWideLimits = (scenario: Scenario): Scenario =>
  mapFields(scenario, (fields) =>
    fields.limit === 'single' || fields.limit === 'slow' ? { ...fields, limit: WIDER_LIMITS[fields.limit] } : fields,
  );

export const withoutSteps = (scenario: Scenario, ...actions: Step['action'][]): Scenario => ({
  ...scenario,
  steps: scenario.steps.filter(({ action }) => !actions.includes(action)),
});

/** Leaves out the other task and the patches of it. */
export function withFieldsOf(scenario: Scenario, key: string): Scenario {
  const { a, b, steps } = scenario;
  if (b === null) return scenario;
  const isOwn = (step: Step): boolean => step.action !== 'patch' || step.key === key;
  return { ...scenario, a: key === 'b' ? b : a, b: null, steps: steps.filter(isOwn) };
}

/** Whether the history leaves several missed runs that the task wants to send. */
export const catchesUp = (scenario: Scenario): boolean =>
  usesField(scenario, 'misfire', 'all') && hasStep(scenario, 'downtime', 'cluster-pause', 'job-pause');
