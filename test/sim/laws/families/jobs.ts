/**
 * The laws of jobs. A worker polls for its runs, whereas xcron sends a callback. The two take different paths through the
 * scheduler, but the task's policies must select the same runs at the same times, with the same alerts.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { DECLARED_SETTINGS } from '../../../../src/tasks/jobs/job-settings.ts';
import { isExcused } from '../exceptions.ts';
import { assertSameFacts } from '../facts.ts';
import { assertAccepted, type Law } from '../law.ts';
import type { Variation } from '../play.ts';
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
import { APP } from '../world/worker.ts';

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

/** Enqueues the task as a recurring job, and then gives it its key and the fields that a call cannot have. */
function enqueueWithSettings(from: 'call' | 'worker', chosen: object): Variation {
  return {
    async write(play, method, path, body = {}) {
      if (method !== 'PUT' || !path.startsWith('/v1/tasks/')) return play.ask(method, path, body);
      const { schedule, callback: _, ...fields } = body as Readonly<Record<string, unknown>>;
      const isSetting = ([name]: readonly [string, unknown]): boolean => name in DECLARED_SETTINGS;
      const settings = { ...Object.fromEntries(Object.entries(fields).filter(isSetting)), ...chosen };
      const others = Object.fromEntries(Object.entries(fields).filter((field) => !isSetting(field)));
      const worker = play.world.worker ?? assert.fail('the world has no worker');
      if (from === 'worker') worker.jobSettings = { a: settings };
      // A poll that is already open has not declared them.
      await play.ask('POST', `/v1/receivers/${APP}/poll`, { id: 'declaration', job_settings: worker.jobSettings });
      const job = { app: APP, job: 'a', key: 'a', cron: schedule, options: from === 'call' ? settings : {} };
      assertAccepted(await play.ask('POST', '/v1/jobs', { jobs: [job] }), 'the job');
      const reply = await play.ask('PATCH', `/v1/tasks/key:${APP}:a:a`, { overlap: 'allow', ...others, key: 'a' });
      assertAccepted(reply, 'the edit');
      return reply;
    },
  };
}

/** A job behaves the same whether its call names its settings, or its worker declares them. */
const declaredLikeGiven: Law<object> = {
  // Few scenarios have a setting that matters, so each case adds one, and a failure that shows it.
  choices: fc.constantFrom<object>(
    { delivery: 'at_most_once' },
    { retry: { attempts: 1 } },
    { retry: { backoff: '1m' } },
  ),
  narrow(scenario) {
    // An edit or a new call replaces the settings that a worker declares, and after a start no worker is connected.
    // A call cannot have the headers that `variables` needs.
    const { a, ...rest } = withoutSteps(withoutFields(scenario, 'name', 'variables'), 'put', 'patch', 'downtime');
    return { ...rest, a: { ...a, isJob: true, target: a.target === 'succeeds' ? 'fails-once' : a.target }, b: null };
  },
  async check(trial, chosen) {
    const given = await trial.observe(enqueueWithSettings('call', chosen));
    assertSameFacts(given, await trial.observe(enqueueWithSettings('worker', chosen)));
  },
};

export const JOB_LAWS = { 'job-like-callback': jobLikeCallback, 'declared-like-given': declaredLikeGiven };
