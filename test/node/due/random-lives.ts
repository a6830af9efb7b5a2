import { schedulePlanner } from '../../../src/node/due/schedule-planner.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { ChangeCommand, TaskDraft } from '../../../src/tasks/command.ts';
import type { TargetState } from '../../../src/tasks/lifecycle.ts';
import { DEFAULT_RETRY } from '../../../src/tasks/limits.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { type Answer, called, type Request, TargetWorld } from './target-world.ts';

/**
 * Tasks of all kinds at targets that are away, slow or full at random, while owners change them, leaders change and clocks
 * are set. After a while all targets are well, and everything comes to its end.
 */

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;

/** What a target does during this time. Otherwise it is well. */
interface Trouble {
  readonly fromMs: number;
  readonly toMs: number;
  /** The target whose paths are in trouble: an origin, or one path. */
  readonly where: string;
  readonly how: keyof typeof HOW;
}

const HOW = {
  'bad gateway': () => 502,
  refused: () => 'refused',
  hangs: () => 'hangs',
  'fails at random': (random) => (random.chance(0.3) ? 502 : 200),
  error: () => 500,
  'wrong request': (random) => (random.chance(0.5) ? 400 : 200),
  'too many': () => ({ status: 429, retryAfterMs: 20 * SECOND_MS }),
  'asks for time': () => ({ status: 503, retryAfterMs: 45 * SECOND_MS }),
  slow: () => 200,
} satisfies Record<string, (random: Random) => Answer>;
const KINDS = Object.keys(HOW) as readonly Trouble['how'][];
const IS_AWAY: readonly Trouble['how'][] = ['bad gateway', 'refused', 'hangs'];

export const LIMITS = {
  two: { concurrency: 2 },
  steady: { rate: { count: 5, perMs: SECOND_MS } },
  both: { concurrency: 3, rate: { count: 60, perMs: MINUTE_MS } },
} as const;

export interface Gap {
  readonly fromMs: number;
  readonly toMs: number;
  /** The next leader was restarted, so it has to learn anew which targets are away. */
  readonly isNew: boolean;
}

interface TargetStates {
  readonly breaker: TargetState | undefined;
  readonly isRouteDown: boolean;
}

export interface Life {
  readonly world: TargetWorld;
  readonly troubles: readonly Trouble[];
  readonly drafts: ReadonlyMap<TaskId, Partial<TaskDraft>>;
  /** What was done, for people who look for the cause of a failure. */
  readonly did: readonly string[];
  /** When there was no leader, in milliseconds since the world began. */
  readonly gaps: readonly Gap[];
  /** Whether clocks were set. Then due times are not what a schedule says. */
  readonly hasWrongClock: boolean;
  /** From then on all targets are well, and owners do nothing. */
  readonly healedMs: number;
  /** The leader's view of the origin's circuit breaker and of the route when each request began. */
  readonly seenAs: ReadonlyMap<string, TargetStates>;
}

export const keyOf = ({ taskId, run, attempt }: Request): string => `${taskId}/${run}/${attempt}`;

export function live(seed: number): Life {
  const random = createRandom(seed, 'target-lives');
  const healedMs = random.pick([3, 3, 10, 10, 30, 150]) * MINUTE_MS;
  const hosts = ['a.test', 'b.test', 'c.test'].slice(0, 1 + random.below(3));
  const paths = hosts.flatMap((host) =>
    ['x', 'y', 'z/1', 'z/2', 'w'].slice(0, 1 + random.below(5)).map((path) => `http://${host}/${path}`),
  );
  const troubles = Array.from({ length: 1 + random.below(5) }, (): Trouble => {
    const fromMs = random.between(0, 0.7 * healedMs);
    const lastsMs = random.pick([random.between(1, 30) * SECOND_MS, random.between(0, healedMs)]);
    const how = random.chance(0.6) ? random.pick(IS_AWAY) : random.pick(KINDS);
    const where = random.chance(0.5) ? random.pick(paths).replace(/[0-9]$/, '') : `http://${random.pick(hosts)}`;
    return { fromMs, toMs: Math.min(healedMs, fromMs + lastsMs), where, how };
  });
  const troubleOf = ({ url, atMs }: Pick<Request, 'url' | 'atMs'>) =>
    troubles.find(({ fromMs, toMs, where }) => atMs >= fromMs && atMs < toMs && url.startsWith(where));
  const usualMs = random.pick([20, 100, 100, 1_500]);
  const seenAs = new Map<string, TargetStates>();
  const world: TargetWorld = new TargetWorld({
    seed,
    nodes: 3,
    ...(seed % 2 === 0 ? { queueLimits: { pageSize: 1 + (seed % 5), queuesMax: 1 + (seed % 7) } } : {}),
    answer: (request) => {
      const [health, task] = [world.leading?.health, called(request.url)];
      const isRouteDown = health?.viewOf(task).isRouteDown === true;
      seenAs.set(keyOf(request), { breaker: health?.breakerOf(task)?.state, isRouteDown });
      return HOW[troubleOf(request)?.how ?? 'slow'](random);
    },
    tookMs: (request) =>
      troubleOf(request)?.how === 'slow' ? random.between(2, 20) * SECOND_MS : usualMs * random.between(0.5, 1.5),
    job: () => ({
      tookMs: random.between(0, 20) * SECOND_MS,
      status: world.passedMs < healedMs && random.chance(0.2) ? 'failed' : 'succeeded',
    }),
  });
  for (const [name, limit] of Object.entries(LIMITS)) world.setLimit(name, limit);
  const drafts = new Map<TaskId, Partial<TaskDraft>>();
  const did: string[] = [];
  const gaps: Gap[] = [];
  const note = (what: string) => did.push(`${(world.passedMs / SECOND_MS).toFixed(3)} ${what}`);
  for (let count = 5 + random.below(40); count > 0; count -= 1) {
    const draft = drawTask(random, paths, healedMs);
    drafts.set(world.create(draft), draft);
  }
  const tasks = [...drafts.keys()];
  const plan = (run: () => void, atMs = random.between(0, healedMs)) => world.at(atMs, run);
  for (let acts = random.below(tasks.length); acts > 0; acts -= 1) {
    const taskId = random.pick(tasks);
    plan(() => note(`${taskId}: ${act(world, random, taskId, paths)}`));
  }
  for (let elections = random.pick([0, 0, 1, 2, 4]); elections > 0; elections -= 1)
    plan(() => gaps.push(elect(world, random)));
  const hasWrongClock = random.chance(0.15);
  if (hasWrongClock) {
    const byMs = random.pick([-60, -5, -1, 1, 5, 60]) * MINUTE_MS;
    const setClocks = (ms: number) => {
      note(`clocks are set by ${ms / SECOND_MS} s`);
      world.setClocks(ms);
    };
    plan(() => setClocks(byMs), 0.4 * healedMs);
    if (random.chance(0.5)) plan(() => setClocks(-byMs), 0.8 * healedMs);
  }
  world.pass(healedMs);
  for (const taskId of tasks)
    if (world.change({ type: 'ResumeTask', taskId, version: null })) note(`${taskId}: resumed`);
  // After clocks were set back, what is due comes later.
  world.pass(Math.round(healedMs * 0.1 + QUIET_MS) + (hasWrongClock ? 2 * 60 * MINUTE_MS : 0));
  // A retry that no success wakes may be paced up to the end of its day.
  for (let hours = 0; hours < 25 && hasPacedRetries(world); hours += 1) world.pass(60 * MINUTE_MS);
  return { world, troubles, drafts, did, gaps, hasWrongClock, healedMs, seenAs };
}

const hasPacedRetries = ({ state, leading }: TargetWorld): boolean =>
  leading?.health.outages.length !== 0 ||
  state.executions.values().some((run) => run.state === 'waiting' && run.attempts.at(-1)?.isAway === true);

/** Longer than any backoff that is not paced. */
const QUIET_MS = 30 * MINUTE_MS;

function drawTask(random: Random, paths: readonly string[], healedMs: number): Partial<TaskDraft> {
  const perhaps = <T>(chance: number, value: T): T | null => (random.chance(chance) ? value : null);
  const at = (ms: number): number => START_MS + Math.round(ms);
  const isOnce = random.chance(0.4);
  const everyMs = random.pick([healedMs / 100, healedMs / 10, healedMs / 3]);
  const lines = [
    '* * * * *',
    healedMs > 30 * MINUTE_MS ? '*/5 * * * *' : '*/5 * * * * *',
    `@every ${Math.max(1, Math.round(everyMs / SECOND_MS))}s`,
  ];
  const isJob = random.chance(0.1);
  const more: Partial<TaskDraft> = isOnce
    ? {}
    : {
        endsAtMs: at(healedMs * random.between(0.8, 1.1)),
        maxRuns: perhaps(0.2, 1 + random.below(10)),
        startsAtMs: perhaps(0.1, at(healedMs * random.between(0, 0.4))),
        jitterMs: perhaps(0.1, random.pick([500, 4_000])),
      };
  return {
    schedule: isOnce ? new Date(at(random.between(SECOND_MS, healedMs))).toISOString() : random.pick(lines),
    callback: { url: random.pick(paths), method: 'POST', headers: {}, body: null },
    retry: random.chance(0.7) ? DEFAULT_RETRY : { ...DEFAULT_RETRY, attempts: random.pick([1, 2, 4, 30]) },
    misfire: random.pick(['latest', 'latest', 'skip', 'all']),
    misfireMax: perhaps(0.3, 3),
    overlap: random.chance(0.4) ? random.pick(['skip', 'queue', 'replace']) : 'allow',
    delivery: random.chance(0.15) ? 'at_most_once' : 'at_least_once',
    limit: perhaps(0.2, random.pick(Object.keys(LIMITS))),
    giveUpAfterMs: perhaps(0.15, random.pick([5, 60, 600]) * SECOND_MS),
    ...(isJob ? { completion: 'report', deadlineMs: MINUTE_MS } : {}),
    ...more,
  };
}

/** The owner of a task does something. Returns what. */
function act(world: TargetWorld, random: Random, taskId: TaskId, paths: readonly string[]): string {
  const order = { taskId, version: null } as const;
  const task = world.state.task(taskId);
  if (task === undefined) return 'is gone';
  const changes = (): Partial<TaskDraft> => {
    const later = new Date(world.wallMs + Math.round(random.between(10, 60_000))).toISOString();
    const url = { callback: { ...task.definition.callback, url: random.pick(paths) } };
    const isOnce = task.definition.schedule.kind === 'once';
    return random.pick([{ name: 'other' }, url, isOnce ? { schedule: later } : { schedule: '*/7 * * * * *' }]);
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
            again: true,
          } as const,
        ]),
  ];
  const command: ChangeCommand = task.state === 'paused' ? { type: 'ResumeTask', ...order } : random.pick(commands);
  const isDone = world.change(command);
  const { type, taskId: _, version: _version, ...what } = { changes: undefined, ...command };
  return `${type} ${JSON.stringify(what)}${isDone ? '' : ' is refused'}`;
}

function elect(world: TargetWorld, random: Random): Gap {
  const at = random.below(world.nodes.length);
  const withoutMs = random.pick([0, 500, 15_000]);
  const isNew = random.chance(0.3);
  world.lead(null);
  if (isNew) world.restart(at);
  world.at(withoutMs, () => {
    if (world.leading === null) world.lead(at);
  });
  return { fromMs: world.passedMs, toMs: world.passedMs + withoutMs, isNew };
}

/** The due times of a task by its schedule alone. */
export function dueTimes(world: TargetWorld, taskId: TaskId, fromMs: number, throughMs: number): readonly number[] {
  const { schedule } = world.state.task(taskId)?.definition ?? {};
  const times: number[] = [];
  if (schedule === undefined) return times;
  for (let at = schedulePlanner.nextFireMs(schedule, fromMs - 1); at !== null && at <= throughMs; )
    at = schedulePlanner.nextFireMs(schedule, times[times.push(at) - 1] as number);
  return times;
}
