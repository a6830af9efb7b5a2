import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { ChangeCommand } from '../../../src/tasks/decide/command.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import type { SchedulePlanner } from '../../../src/tasks/occurrences/due-times.ts';
import type { TaskRecord } from '../../../src/tasks/task.ts';
import { LOOK_AHEAD_MS, type MemoryCluster } from '../../harness/memory-cluster.ts';
import { startSimulatedCluster } from '../simulated-cluster.ts';
import { createManualClock, type ManualClock } from '../year/manual-clock.ts';
import { type ClusterTimeline, findViolations, type SchedulingGap } from './expected-runs.ts';
import { LIMITS, MOVED_ZONE, type RequestSpan, randomSchedule, randomTaskDraft, type TaskOwner } from './owner.ts';

/**
 * Simulates two minutes of many task owners on a three-node cluster. They pause, update and skip at random, mostly just
 * before a due time, while nodes crash and an operator pauses all scheduling. The callbacks are compared with a naive
 * model.
 */

/** How many owners share a cluster. */
export const OWNER_COUNT = 30;
const DURATION_MS = 120_000;
/** A fault-free period at the end, so that late callbacks can arrive. */
const QUIET_MS = 25_000;
const ACTIONS_PER_OWNER_MAX = 4;
const MOVED_MS = 30_000;
const HISTORY_READ_INTERVAL_MS = 20_000;

export interface OwnersReport {
  readonly violations: readonly string[];
  readonly calls: number;
}

interface Fixture {
  readonly clock: ManualClock;
  readonly cluster: MemoryCluster;
  readonly random: Random;
  /** True while the cluster is down or all scheduling is paused. */
  isDown: boolean;
}

export async function simulateOwners(seed: number): Promise<OwnersReport> {
  const random = createRandom(seed, 'owners');
  const midnightMs = Date.UTC(2027, 5, 2);
  const startMs = midnightMs - Math.round(random.between(20_000, 100_000));
  const clock = createManualClock(startMs);
  const network = createRandom(seed, 'network');
  const responseTimeMs = new Map<string, number>();
  /** The typical message latency between nodes. */
  const latencyMs = random.pick([1, 1, 10]);
  const cluster = startSimulatedCluster(
    ['n1', 'n2', 'n3'],
    clock,
    random.chance(0.8) ? LOOK_AHEAD_MS : 0,
    ENTRY_VERSION,
    ENTRY_VERSION,
    {
      random: network.next,
      writesAfterSends: false,
      deliver: (run) =>
        clock.setTimer(network.chance(0.05) ? network.between(5, 40) : network.between(0.2, 2 * latencyMs), run),
    },
    ({ taskId }) => responseTimeMs.get(taskId) ?? 0,
  );
  const fixture: Fixture = { clock, cluster, random, isDown: false };
  await waitForLeader(fixture);
  for (const [name, limit] of Object.entries(LIMITS))
    await advanceUntilSettled(
      fixture,
      cluster.leader()?.node.operate({ type: 'set-limit', name, limit }, { by: 'test' }, null),
    );
  const owners: TaskOwner[] = [];
  for (let number = 0; number < OWNER_COUNT; number += 1) {
    const draft = randomTaskDraft(random, `owner ${number}`, clock.nowMs(), midnightMs);
    const since = startSpan(clock);
    const created = await advanceUntilSettled(
      fixture,
      cluster.leader()?.node.submit({ type: 'CreateTask', draft, idempotency: null }, { by: 'test' }),
    );
    since.respondedAtMs = clock.nowMs();
    // Some random tasks have no due time at all.
    if (created?.outcome !== 'committed') continue;
    const { taskId } = created.task;
    responseTimeMs.set(taskId, random.pick([0, 0, 5, 300, 2_500]));
    const plans = [{ schedule: created.task.definition.schedule, since }];
    owners.push({
      draft,
      taskId,
      responseTimeMs: responseTimeMs.get(taskId) ?? 0,
      plans,
      pauses: [],
      skipped: [],
      limited: null,
      pendingRequests: 0,
    });
  }
  const skips = collectSkips(fixture, owners);
  const { gaps, losses, moved } = await runScenario(fixture, owners);
  await clock.advance(QUIET_MS);
  const timeline: ClusterTimeline = { gaps, losses, moved, endedMs: clock.nowMs() };
  const violations = [...cluster.failures.map(String)];
  for (const owner of owners.filter(({ pendingRequests }) => pendingRequests === 0)) {
    const callbacks = cluster.sent.flatMap(({ atMs, request }) =>
      request.taskId === owner.taskId ? [{ atMs, dueAtMs: request.scheduledAtMs }] : [],
    );
    const task = await cluster.leader()?.state.readTask(owner.taskId);
    const records = [...(skips.get(owner) ?? []), ...(task?.records ?? [])];
    for (const violation of findViolations(owner, callbacks, records, timeline))
      violations.push(`${violation}: ${describeScenario(owner, timeline)}`);
  }
  const calls = cluster.sent.length;
  await stop(fixture);
  return { violations, calls };
}

/** Reads the records of skipped runs regularly, because the history of a task keeps only its newest records. */
function collectSkips({ clock, cluster }: Fixture, owners: readonly TaskOwner[]): ReadonlyMap<TaskOwner, TaskRecord[]> {
  const skips = new Map(owners.map((owner): [TaskOwner, TaskRecord[]] => [owner, []]));
  async function collect(): Promise<void> {
    clock.setTimer(HISTORY_READ_INTERVAL_MS, () => void collect());
    for (const [{ taskId }, records] of skips) {
      const task = await cluster.leader()?.state.readTask(taskId);
      records.push(...(task?.records.filter(({ throughMs }) => throughMs !== undefined) ?? []));
    }
  }
  void collect();
  return skips;
}

const startSpan = ({ nowMs }: Pick<ManualClock, 'nowMs'>): RequestSpan => ({
  requestedAtMs: nowMs(),
  respondedAtMs: Number.POSITIVE_INFINITY,
});

/** Advances the clock until the promise settles. */
async function advanceUntilSettled<T>({ clock }: Fixture, promise: Promise<T> | undefined): Promise<T | undefined> {
  let isSettled = promise === undefined;
  void promise?.finally(() => {
    isSettled = true;
  });
  while (!isSettled) await clock.advance(1);
  return promise;
}

async function waitForLeader({ clock, cluster }: Fixture): Promise<void> {
  while (cluster.leader() === undefined) await clock.advance(10);
}

async function stop({ clock, cluster }: Fixture): Promise<void> {
  for (const node of cluster.nodes()) node.kill();
  await clock.advance(0);
}

type Action = { readonly atMs: number; readonly run: () => Promise<void> | void };

async function runScenario(fixture: Fixture, owners: readonly TaskOwner[]): Promise<Omit<ClusterTimeline, 'endedMs'>> {
  const { clock, cluster, random } = fixture;
  const startMs = clock.nowMs();
  const gaps: SchedulingGap[] = [];
  const losses: number[] = [];
  let moved: ClusterTimeline['moved'] = null;
  const actions: Action[] = owners.flatMap((owner) =>
    Array.from({ length: random.below(ACTIONS_PER_OWNER_MAX + 1) }, () => ({
      atMs: pickActionTime(owner, random, startMs),
      run: () => void act(fixture, owner),
    })),
  );
  const faultAtMs = startMs + random.between(5_000, 60_000);
  const faultMs = random.pick([3_000, 12_000, 15_000, 40_000]);
  const fault = random.pick(['outage', 'pause', 'loss', 'none'] as const);
  if (fault === 'outage' || fault === 'pause')
    actions.push({
      atMs: faultAtMs,
      run: async () => {
        const from = startSpan(clock);
        fixture.isDown = true;
        if (fault === 'outage') for (const node of cluster.nodes()) node.kill();
        else await advanceUntilSettled(fixture, operate(fixture, 'pause-scheduling'));
        from.respondedAtMs = clock.nowMs();
        await clock.advance(faultMs);
        const to = startSpan(clock);
        if (fault === 'outage') {
          cluster.usePlanner(movedPlanner);
          for (const nodeId of ['n1', 'n2', 'n3']) cluster.restart(nodeId);
          await waitForLeader(fixture);
        } else await advanceUntilSettled(fixture, operate(fixture, 'resume-scheduling'));
        fixture.isDown = false;
        await clock.advance(1_000);
        to.respondedAtMs = clock.nowMs();
        gaps.push({ from, to, isOutage: fault === 'outage' });
        if (fault === 'outage')
          moved = {
            byMs: MOVED_MS,
            since: { requestedAtMs: from.requestedAtMs, respondedAtMs: clock.nowMs() + 3_000 },
          };
      },
    });
  if (fault === 'loss')
    actions.push({
      atMs: faultAtMs,
      run: async () => {
        const lost = random.pick(cluster.nodes());
        if (lost.node.status().role === 'leader') losses.push(clock.nowMs());
        lost.kill();
        await clock.advance(faultMs);
        cluster.restart(lost.nodeId);
      },
    });
  for (const { atMs, run } of actions.sort((a, b) => a.atMs - b.atMs)) {
    if (atMs > clock.nowMs()) await clock.advance(atMs - clock.nowMs());
    await run();
  }
  await clock.advance(Math.max(0, startMs + DURATION_MS - clock.nowMs()));
  return { gaps, losses, moved };
}

/**
 * Picks a time for an owner's action. Most bugs occur around a due time, and while a node has already preclaimed the
 * run.
 */
function pickActionTime({ plans }: TaskOwner, random: Random, startMs: number): number {
  const anyMs = startMs + random.between(0, DURATION_MS);
  const dueAtMs = plans[0] === undefined ? null : schedulePlanner.nextFireMs(plans[0].schedule, anyMs);
  if (dueAtMs === null || dueAtMs > startMs + DURATION_MS || random.chance(0.2)) return anyMs;
  return dueAtMs - random.pick([random.between(0, 10), random.between(0, 100), random.between(-50, 3_000)]);
}

const operate = ({ cluster }: Fixture, type: 'pause-scheduling' | 'resume-scheduling') =>
  cluster.leader()?.node.operate({ type }, { by: 'test' }, null);

/** Performs a random owner action on a random node. Other owners act while the response is pending. */
async function act(fixture: Fixture, owner: TaskOwner): Promise<void> {
  const { cluster, clock, random, isDown } = fixture;
  const node = random.pick(cluster.nodes().length === 0 ? [undefined] : cluster.nodes())?.node;
  if (node === undefined || (isDown && cluster.leader() === undefined)) return;
  const { taskId, plans, pauses, skipped } = owner;
  const actionSpan = startSpan(clock);
  const submit = async (command: ChangeCommand) => {
    owner.pendingRequests += 1;
    const response = await node.submit(command, { by: owner.draft.name ?? '' });
    actionSpan.respondedAtMs = clock.nowMs();
    if (response.outcome === 'committed' || response.outcome === 'refused') owner.pendingRequests -= 1;
    return response.outcome === 'committed' ? response.task : null;
  };
  const target = { taskId, version: null };
  const pause = pauses.at(-1);
  if (pause !== undefined && pause.to === null) {
    if (!Number.isFinite(pause.from.respondedAtMs)) return;
    pause.to = actionSpan;
    if ((await submit({ type: 'ResumeTask', ...target })) === null) pause.to = null;
    return;
  }
  const kind = random.pick(['pause', 'pause', 'pause', 'change', 'name', 'skip', 'limit'] as const);
  if (kind === 'pause') {
    const newPause = { from: actionSpan, to: null };
    pauses.push(newPause);
    if ((await submit({ type: 'PauseTask', ...target })) === null) pauses.splice(pauses.indexOf(newPause), 1);
  } else if (owner.pendingRequests > 0) return;
  else if (kind === 'name') await submit({ type: 'UpdateTask', ...target, changes: { name: 'other' } });
  else if (kind === 'change') {
    const isOnce = plans[0]?.schedule.kind === 'once';
    const later = new Date(Math.round(clock.nowMs() + random.between(10, 20_000))).toISOString();
    const task = await submit({
      type: 'UpdateTask',
      ...target,
      changes: { schedule: isOnce ? later : randomSchedule(random) },
    });
    if (task !== null) plans.push({ schedule: task.definition.schedule, since: actionSpan });
  } else if (kind === 'limit' && (owner.draft.maxRuns ?? owner.limited) === null) {
    const maxRuns = 1 + random.below(12);
    if ((await submit({ type: 'UpdateTask', ...target, changes: { maxRuns } })) !== null)
      owner.limited = { maxRuns, by: actionSpan };
  } else if (kind === 'skip') {
    const dueAtMs = schedulePlanner.nextFireMs(plans.at(-1)?.schedule ?? ({} as never), clock.nowMs());
    if (dueAtMs !== null && (await submit({ type: 'SkipRun', ...target, dueAtMs })) !== null)
      skipped.push({ dueAtMs, by: actionSpan });
  }
}

/** A planner for a machine whose time zone data was updated while its node was down. */
const movedPlanner: SchedulePlanner = {
  ...schedulePlanner,
  tzdata: 'renewed',
  nextFireMs(schedule, afterMs) {
    const byMs = schedule.kind === 'cron' && schedule.timezone === MOVED_ZONE ? MOVED_MS : 0;
    const nextMs = schedulePlanner.nextFireMs(schedule, afterMs - byMs);
    return nextMs === null ? null : nextMs + byMs;
  },
  latestFireMs(schedule, knownMs, throughMs) {
    const byMs = schedule.kind === 'cron' && schedule.timezone === MOVED_ZONE ? MOVED_MS : 0;
    return Math.max(knownMs, schedulePlanner.latestFireMs(schedule, knownMs - byMs, throughMs - byMs) + byMs);
  },
};

function describeScenario(
  { draft, plans, pauses, skipped, limited, responseTimeMs }: TaskOwner,
  { gaps, losses }: ClusterTimeline,
): string {
  const time = (ms: number): string => (Number.isFinite(ms) ? new Date(ms).toISOString().slice(11, 23) : 'never');
  const when = (of: RequestSpan | null): string =>
    of === null ? 'still' : `${time(of.requestedAtMs)}–${time(of.respondedAtMs)}`;
  const { name, tags: _, callback: _callback, retry: _retry, ...fields } = draft;
  return JSON.stringify({
    name,
    ...fields,
    responseTimeMs,
    plans: plans.map(({ schedule, since }) => `${schedule.format} since ${when(since)}`),
    pauses: pauses.map(({ from, to }) => `${when(from)} to ${when(to)}`),
    skipped: skipped.map(({ dueAtMs, by }) => `${time(dueAtMs)} at ${when(by)}`),
    limited: limited && `${limited.maxRuns} at ${when(limited.by)}`,
    gaps: gaps.map(({ from, to, isOutage }) => `${isOutage ? 'off' : 'paused'} ${when(from)} to ${when(to)}`),
    losses: losses.map(time),
  });
}
