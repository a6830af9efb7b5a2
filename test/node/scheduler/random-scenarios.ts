import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { ChangeCommand, TaskDraft } from '../../../src/tasks/decide/command.ts';
import type { TargetState } from '../../../src/tasks/lifecycle.ts';
import { DEFAULT_RETRY_POLICY } from '../../../src/tasks/limits.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import {
  SchedulerSimulator,
  type SimulatedRequest,
  type SimulatedResponse,
  taskCalling,
} from '../../support/scheduler-simulator.ts';
import { START_MS } from '../../tasks/scenario.ts';

/**
 * Random scenarios: tasks of all kinds call targets that are down, slow or overloaded, while clients change the tasks,
 * leaders fail over and clocks are stepped. Eventually all targets recover and every run finishes.
 */

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;

/** A fault of a target during an interval. Outside of faults, the target is healthy. */
interface Fault {
  readonly fromMs: number;
  readonly toMs: number;
  /** The affected URL prefix: an origin, or one path. */
  readonly prefix: string;
  readonly kind: keyof typeof FAULT_RESPONSES;
}

const FAULT_RESPONSES = {
  'bad gateway': () => 502,
  refused: () => 'refused',
  hangs: () => 'hangs',
  'fails at random': (random) => (random.chance(0.3) ? 502 : 200),
  error: () => 500,
  'wrong request': (random) => (random.chance(0.5) ? 400 : 200),
  'too many': () => ({ status: 429, retryAfterMs: 20 * SECOND_MS }),
  'asks for time': () => ({ status: 503, retryAfterMs: 45 * SECOND_MS }),
  slow: () => 200,
} satisfies Record<string, (random: Random) => SimulatedResponse>;
const KINDS = Object.keys(FAULT_RESPONSES) as readonly Fault['kind'][];
const OUTAGE_KINDS: readonly Fault['kind'][] = ['bad gateway', 'refused', 'hangs'];

export const LIMITS = {
  two: { concurrency: 2 },
  steady: { rate: { count: 5, perMs: SECOND_MS } },
  both: { concurrency: 3, rate: { count: 60, perMs: MINUTE_MS } },
} as const;

export interface LeaderlessInterval {
  readonly fromMs: number;
  readonly toMs: number;
  /** Whether the next leader was restarted, and so has lost its in-memory target health. */
  readonly isRestarted: boolean;
}

interface TargetStates {
  readonly breaker: TargetState | undefined;
  readonly isRouteDown: boolean;
}

export interface ScenarioResult {
  readonly world: SchedulerSimulator;
  readonly faults: readonly Fault[];
  readonly drafts: ReadonlyMap<TaskId, Partial<TaskDraft>>;
  /** A log of the actions in the scenario, for debugging. */
  readonly actions: readonly string[];
  /** The intervals without a leader, in milliseconds since the start of the simulation. */
  readonly gaps: readonly LeaderlessInterval[];
  /** Whether the clocks were stepped, in which case due times differ from the schedule. */
  readonly hasClockStep: boolean;
  /** From this time on, all targets are healthy and clients make no changes. */
  readonly recoveredAtMs: number;
  /** The leader's view of the origin's circuit breaker and of the route when each request began. */
  readonly targetStates: ReadonlyMap<string, TargetStates>;
}

export const requestKeyOf = ({ taskId, run, attempt }: SimulatedRequest): string => `${taskId}/${run}/${attempt}`;

export function runRandomScenario(seed: number): ScenarioResult {
  const random = createRandom(seed, 'target-lives');
  const recoveredAtMs = random.pick([3, 3, 10, 10, 30, 150]) * MINUTE_MS;
  const hosts = ['a.test', 'b.test', 'c.test'].slice(0, 1 + random.below(3));
  const paths = hosts.flatMap((host) =>
    ['x', 'y', 'z/1', 'z/2', 'w'].slice(0, 1 + random.below(5)).map((path) => `http://${host}/${path}`),
  );
  const faults = Array.from({ length: 1 + random.below(5) }, (): Fault => {
    const fromMs = random.between(0, 0.7 * recoveredAtMs);
    const lastsMs = random.pick([random.between(1, 30) * SECOND_MS, random.between(0, recoveredAtMs)]);
    const kind = random.chance(0.6) ? random.pick(OUTAGE_KINDS) : random.pick(KINDS);
    const prefix = random.chance(0.5) ? random.pick(paths).replace(/[0-9]$/, '') : `http://${random.pick(hosts)}`;
    return { fromMs, toMs: Math.min(recoveredAtMs, fromMs + lastsMs), prefix, kind };
  });
  const faultOf = ({ url, atMs }: Pick<SimulatedRequest, 'url' | 'atMs'>) =>
    faults.find(({ fromMs, toMs, prefix }) => atMs >= fromMs && atMs < toMs && url.startsWith(prefix));
  const baseLatencyMs = random.pick([20, 100, 100, 1_500]);
  const targetStates = new Map<string, TargetStates>();
  const world: SchedulerSimulator = new SchedulerSimulator({
    seed,
    nodes: 3,
    ...(seed % 2 === 0 ? { queueLimits: { pageSize: 1 + (seed % 5), queuesMax: 1 + (seed % 7) } } : {}),
    respond: (request) => {
      const health = world.leaderNode?.health;
      const task = taskCalling(request.url);
      const isRouteDown = health?.viewOf(task).isRouteDown === true;
      targetStates.set(requestKeyOf(request), { breaker: health?.breakerOf(task)?.state, isRouteDown });
      return FAULT_RESPONSES[faultOf(request)?.kind ?? 'slow'](random);
    },
    tookMs: (request) =>
      faultOf(request)?.kind === 'slow' ? random.between(2, 20) * SECOND_MS : baseLatencyMs * random.between(0.5, 1.5),
    job: () => ({
      tookMs: random.between(0, 20) * SECOND_MS,
      status: world.passedMs < recoveredAtMs && random.chance(0.2) ? 'failed' : 'succeeded',
    }),
  });
  for (const [name, limit] of Object.entries(LIMITS)) world.setLimit(name, limit);
  const drafts = new Map<TaskId, Partial<TaskDraft>>();
  const deadlines = createRandom(seed, 'start-deadlines');
  const actions: string[] = [];
  const gaps: LeaderlessInterval[] = [];
  const logAction = (what: string) => actions.push(`${(world.passedMs / SECOND_MS).toFixed(3)} ${what}`);
  for (let count = 5 + random.below(40); count > 0; count -= 1) {
    const drawn = drawTask(random, paths, recoveredAtMs);
    const hasDeadline = drawn.endsAtMs !== undefined && deadlines.chance(0.2);
    const draft = hasDeadline ? { ...drawn, startWithinMs: deadlines.pick([5, 30, 300]) * SECOND_MS } : drawn;
    drafts.set(world.create(draft), draft);
  }
  const tasks = [...drafts.keys()];
  const plan = (run: () => void, atMs = random.between(0, recoveredAtMs)) => world.at(atMs, run);
  for (let acts = random.below(tasks.length); acts > 0; acts -= 1) {
    const taskId = random.pick(tasks);
    plan(() => logAction(`${taskId}: ${applyRandomCommand(world, random, taskId, paths)}`));
  }
  for (let elections = random.pick([0, 0, 1, 2, 4]); elections > 0; elections -= 1)
    plan(() => gaps.push(elect(world, random)));
  const hasClockStep = random.chance(0.15);
  if (hasClockStep) {
    const byMs = random.pick([-60, -5, -1, 1, 5, 60]) * MINUTE_MS;
    const setClocks = (ms: number) => {
      logAction(`clocks are set by ${ms / SECOND_MS} s`);
      world.stepClocks(ms);
    };
    plan(() => setClocks(byMs), 0.4 * recoveredAtMs);
    if (random.chance(0.5)) plan(() => setClocks(-byMs), 0.8 * recoveredAtMs);
  }
  world.advance(recoveredAtMs);
  for (const taskId of tasks)
    if (world.change({ type: 'ResumeTask', taskId, version: null })) logAction(`${taskId}: resumed`);
  world.advance(Math.round(recoveredAtMs * 0.1 + SETTLE_MS));
  // After a backward clock step, runs become due later: this simulator does not replan them.
  if (hasClockStep) {
    if (world.state.executions.values().some(({ state }) => state === 'waiting'))
      world.exemptions.record('retriesFollowWallClock');
    world.advance(2 * 60 * MINUTE_MS);
  }
  // A retry that no success wakes may back off until the end of its 24 hours.
  for (let hours = 0; hours < 25 && hasPacedRetries(world); hours += 1) {
    world.exemptions.record('pacedRetriesWait');
    world.advance(60 * MINUTE_MS);
  }
  return { world, faults, drafts, actions, gaps, hasClockStep, recoveredAtMs, targetStates };
}

const hasPacedRetries = ({ state, leaderNode }: SchedulerSimulator): boolean =>
  leaderNode?.health.outages.length !== 0 ||
  state.executions.values().some((run) => run.state === 'waiting' && run.attempts.at(-1)?.isAway === true);

/** Longer than any ordinary backoff; only the retries after target failures wait longer. */
const SETTLE_MS = 30 * MINUTE_MS;

function drawTask(random: Random, paths: readonly string[], recoveredAtMs: number): Partial<TaskDraft> {
  const maybe = <T>(chance: number, value: T): T | null => (random.chance(chance) ? value : null);
  const at = (ms: number): number => START_MS + Math.round(ms);
  const isOneShot = random.chance(0.4);
  const intervalMs = random.pick([recoveredAtMs / 100, recoveredAtMs / 10, recoveredAtMs / 3]);
  const schedules = [
    '* * * * *',
    recoveredAtMs > 30 * MINUTE_MS ? '*/5 * * * *' : '*/5 * * * * *',
    `@every ${Math.max(1, Math.round(intervalMs / SECOND_MS))}s`,
  ];
  const isJob = random.chance(0.1);
  const more: Partial<TaskDraft> = isOneShot
    ? {}
    : {
        endsAtMs: at(recoveredAtMs * random.between(0.8, 1.1)),
        maxRuns: maybe(0.2, 1 + random.below(10)),
        startsAtMs: maybe(0.1, at(recoveredAtMs * random.between(0, 0.4))),
        jitterMs: maybe(0.1, random.pick([500, 4_000])),
      };
  return {
    schedule: isOneShot ? new Date(at(random.between(SECOND_MS, recoveredAtMs))).toISOString() : random.pick(schedules),
    callback: { url: random.pick(paths), method: 'POST', headers: {}, body: null },
    retry: random.chance(0.7)
      ? DEFAULT_RETRY_POLICY
      : { ...DEFAULT_RETRY_POLICY, attempts: random.pick([1, 2, 4, 30]) },
    misfire: random.pick(['latest', 'latest', 'skip', 'all']),
    misfireMax: maybe(0.3, 3),
    overlap: random.chance(0.4) ? random.pick(['skip', 'queue', 'replace']) : 'allow',
    delivery: random.chance(0.15) ? 'at_most_once' : 'at_least_once',
    limit: maybe(0.2, random.pick(Object.keys(LIMITS))),
    giveUpAfterMs: maybe(0.15, random.pick([5, 60, 600]) * SECOND_MS),
    ...(isJob ? { completion: 'report', deadlineMs: MINUTE_MS } : {}),
    ...more,
  };
}

/** Applies a random client command to a task, and returns a description of it. */
function applyRandomCommand(
  world: SchedulerSimulator,
  random: Random,
  taskId: TaskId,
  paths: readonly string[],
): string {
  const order = { taskId, version: null } as const;
  const task = world.state.task(taskId);
  if (task === undefined) return 'is gone';
  const changes = (): Partial<TaskDraft> => {
    const later = new Date(world.wallMs + Math.round(random.between(10, 60_000))).toISOString();
    const url = { callback: { ...task.definition.callback, url: random.pick(paths) } };
    const isOneShot = task.definition.schedule.kind === 'once';
    return random.pick([{ name: 'other' }, url, isOneShot ? { schedule: later } : { schedule: '*/7 * * * * *' }]);
  };
  const sinceMs = START_MS;
  const lastMs = Math.min(task.nextAtMs ?? world.wallMs, world.wallMs) - 1;
  const commands: readonly ChangeCommand[] = [
    { type: 'PauseTask', ...order },
    { type: 'CancelTask', ...order },
    { type: 'UpdateTask', ...order, changes: changes() },
    { type: 'UpdateTask', ...order, changes: changes() },
    { type: 'RetryWaiting', ...order },
    { type: 'RetryRun', ...order, run: 1 + random.below(Math.max(1, task.runCount)) },
    { type: 'RunTask', ...order },
    { type: 'SkipRun', ...order, dueAtMs: task.nextAtMs ?? 0 },
    ...(task.definition.schedule.kind === 'once' || lastMs < sinceMs
      ? []
      : [
          {
            type: 'BackfillTask',
            ...order,
            sinceMs,
            spans: [{ fromMs: sinceMs, throughMs: Math.min(lastMs, sinceMs + 2 * MINUTE_MS) }],
            replannedAtMs: null,
            runCount: task.runCount,
            again: true,
          } as const,
        ]),
  ];
  const command: ChangeCommand = task.state === 'paused' ? { type: 'ResumeTask', ...order } : random.pick(commands);
  const isDone = world.change(command);
  const { type, taskId: _, version: _version, ...what } = { changes: undefined, ...command };
  return `${type} ${JSON.stringify(what)}${isDone ? '' : ' is refused'}`;
}

function elect(world: SchedulerSimulator, random: Random): LeaderlessInterval {
  const at = random.below(world.nodes.length);
  const leaderlessMs = random.pick([0, 500, 15_000]);
  const isRestarted = random.chance(0.3);
  world.lead(null);
  if (isRestarted) world.restart(at);
  world.at(leaderlessMs, () => {
    if (world.leaderNode === null) world.lead(at);
  });
  return { fromMs: world.passedMs, toMs: world.passedMs + leaderlessMs, isRestarted };
}

/** Returns the due times of a task according to its schedule alone. */
export function listDueTimes(
  world: SchedulerSimulator,
  taskId: TaskId,
  fromMs: number,
  throughMs: number,
): readonly number[] {
  const { schedule } = world.state.task(taskId)?.definition ?? {};
  const times: number[] = [];
  if (schedule === undefined) return times;
  for (let at = schedulePlanner.nextFireMs(schedule, fromMs - 1); at !== null && at <= throughMs;)
    at = schedulePlanner.nextFireMs(schedule, times[times.push(at) - 1] as number);
  return times;
}
