/**
 * The law of jobs. A worker polls for its runs, whereas xcron sends a callback. The two take different paths through the
 * scheduler, but the task's policies must select the same runs at the same times, with the same alerts.
 */
import { isExcused } from '../exceptions.ts';
import { assertSameFacts } from '../facts.ts';
import { omitFields } from '../fields.ts';
import type { Law } from '../law.ts';
import { type Scenario, type Step, type TaskPlan, withoutSteps } from '../scenario.ts';
import type { Behaviour } from '../world/targets.ts';

/** The fields that only jobs have, or only callbacks. A job's `name` is its type. */
const UNSHARED_FIELDS = ['name', 'signature', 'success_if', 'priority', 'group', 'group_concurrency', 'deadline'];

function toSharedBehaviour(target: Behaviour): Behaviour {
  // A worker has no host that could be unreachable.
  if (target === 'unreachable') return 'fails-once';
  return isExcused('timeoutIsLease', target === 'slow' || target === 'slower') ? 'succeeds' : target;
}

const toCallback = <Plan extends TaskPlan>(plan: Plan): Plan => ({
  ...plan,
  isJob: false,
  fields: omitFields(plan.fields, UNSHARED_FIELDS),
  target: toSharedBehaviour(plan.target),
});

function toSharedStep(step: Step): Step {
  if (step.action === 'change-target') return { ...step, target: toSharedBehaviour(step.target) };
  return step.action === 'patch' ? { ...step, fields: omitFields(step.fields, UNSHARED_FIELDS) } : step;
}

const toJobs = ({ a, b, ...rest }: Scenario): Scenario => ({
  ...rest,
  a: { ...a, isJob: true },
  b: b && { ...b, isJob: true },
});

/** A job behaves like a callback. */
const jobLikeCallback: Law = {
  narrow: (scenario) => ({
    ...scenario,
    a: toCallback(scenario.a),
    b: scenario.b && toCallback(scenario.b),
    steps: withoutSteps(scenario, 'job-pause').steps.map(toSharedStep),
  }),
  check: async (trial) => assertSameFacts(await trial.observe({}), await trial.observe({}, toJobs(trial.scenario))),
};

export const JOB_LAWS = { 'job-like-callback': jobLikeCallback };
