/**
 * The law of jobs. A worker polls for its runs, whereas xcron sends a callback. The two take different paths through the
 * scheduler, but the task's policies must select the same runs at the same times, with the same alerts.
 */
import { isExcused } from '../exceptions.ts';
import { assertSameFacts } from '../facts.ts';
import type { Law } from '../law.ts';
import {
  hasStep,
  type Scenario,
  type Step,
  type TaskPlan,
  withoutFields,
  withoutSteps,
  withWideLimits,
} from '../scenario.ts';
import type { Behaviour } from '../world/targets.ts';

/** The fields that only jobs have, or only callbacks. A job's `name` is its type. */
const UNSHARED_FIELDS = [
  'name',
  'signature',
  'success_if',
  'variables',
  'priority',
  'group',
  'group_concurrency',
  'deadline',
];

function toSharedBehaviour(target: Behaviour): Behaviour {
  // A worker has no host that could be unreachable.
  if (target === 'unreachable') return 'fails-once';
  return isExcused('timeoutIsLease', target === 'slow' || target === 'slower') ? 'succeeds' : target;
}

const toCallback = <Plan extends TaskPlan>(plan: Plan): Plan => ({
  ...plan,
  isJob: false,
  target: toSharedBehaviour(plan.target),
});

const toSharedStep = (step: Step): Step =>
  step.action === 'change-target' ? { ...step, target: toSharedBehaviour(step.target) } : step;

const toJobs = ({ a, b, ...rest }: Scenario): Scenario => ({
  ...rest,
  a: { ...a, isJob: true },
  b: b && { ...b, isJob: true },
});

/** A job behaves like a callback. */
const jobLikeCallback: Law = {
  narrow(scenario) {
    const { a, b, steps } = withoutFields(withoutSteps(withWideLimits(scenario), 'job-pause'), ...UNSHARED_FIELDS);
    return { ...scenario, a: toCallback(a), b: b && toCallback(b), steps: steps.map(toSharedStep) };
  },
  async check(trial) {
    const asCallbacks = await trial.observe({});
    // No worker is connected just after a start, so a retry from before the downtime waits for a target that is down.
    const hasFailed = asCallbacks.some(({ kind, text }) => kind === 'call' && text.endsWith(': 500'));
    trial.excuseIf('waitEndsAtNextRun', hasFailed && hasStep(trial.scenario, 'downtime'));
    assertSameFacts(asCallbacks, await trial.observe({}, toJobs(trial.scenario)));
  },
};

export const JOB_LAWS = { 'job-like-callback': jobLikeCallback };
