import assert from 'node:assert/strict';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { naiveFires, parseNaiveCron, sampleOffsetPeriods } from '../../schedule/cron/naive-cron.ts';
import { draft } from '../../tasks/scenario.ts';
import { startSimulatedCluster } from '../simulated-cluster.ts';
import { createManualClock } from './manual-clock.ts';
import { type ExcludedPeriod, modelSentRuns, type TimelineEvent } from './naive-runs.ts';

export interface YearOptions {
  readonly seed: number;
  readonly tasks: number;
  readonly days: number;
}

/**
 * Runs a node with many tasks through a year with outages and wrong clocks, and compares its callbacks with a naive
 * model.
 */

/** How long the clock runs normally before and after each half hour. */
const BEFORE_MS = 400;
const AFTER_MS = 100;
/** All tasks are due on the hour or half hour, and the clock jumps over the time in between. */
const GRID_MS = 1_800_000;
const DAY_MS = 48 * GRID_MS;
const START_MS = Date.UTC(2027, 0, 1);

const ZONES = ['UTC', 'Europe/Berlin', 'America/New_York', 'America/Santiago', 'Australia/Lord_Howe', 'Africa/Cairo'];

interface PlannedTask {
  readonly draft: TaskDraft;
  readonly dueMs: readonly number[];
  readonly off: ExcludedPeriod | null;
  /** The target's response time. */
  readonly responseTimeMs: number;
}

function planTask(random: Random, days: number): PlannedTask {
  const pick = <T>(...values: readonly T[]): T => random.pick(values);
  const fields = [
    pick('0', '30', '0,30', '*/30'),
    pick('0', '2', '1,2,3', '*/6', '23', '9-17/2'),
    pick('*', '*', '*', '1,15', 'L', '15W', '*/3'),
    '*',
    pick('*', '*', '1-5', '0', '5#2'),
  ];
  const timezone = pick(...ZONES);
  const dst = pick('once', 'skip', 'both');
  const overlap = pick('allow', 'skip', 'queue', 'replace');
  const startsAtMs = random.chance(0.2) ? START_MS + random.between(1, days / 2) * DAY_MS : null;
  const endsAtMs = random.chance(0.2) ? START_MS + random.between(days / 2, days) * DAY_MS : null;
  const exceptFrom = Math.floor(START_MS / DAY_MS + random.between(1, days));
  const except = random.chance(0.3) ? [{ fromDay: exceptFrom, throughDay: exceptFrom + 6 }] : null;
  const stretches = sampleOffsetPeriods(timezone, START_MS - 3 * DAY_MS, START_MS + (days + 3) * DAY_MS);
  const dayOf = (atMs: number): number =>
    Math.floor((atMs + (stretches.findLast(({ startMs }) => startMs <= atMs)?.offsetMs ?? 0)) / DAY_MS);
  const isOff = (atMs: number): boolean =>
    except?.some(({ fromDay, throughDay }) => fromDay <= dayOf(atMs) && dayOf(atMs) <= throughDay) === true;
  const offMs = Array.from({ length: (days + 9) * 48 }, (_, step) => START_MS + step * GRID_MS).filter(isOff);
  const dueMs = naiveFires(parseNaiveCron(fields), stretches, START_MS, START_MS + (days + 1) * DAY_MS, dst).filter(
    (atMs) => atMs >= (startsAtMs ?? 0) && atMs <= (endsAtMs ?? Number.POSITIVE_INFINITY) && !isOff(atMs),
  );
  return {
    draft: draft({
      schedule: fields.join(' '),
      timezone,
      dst,
      overlap,
      misfire: pick('latest', 'skip', 'all'),
      misfireMax: pick(3, 100),
      maxRuns: random.chance(0.2) ? Math.floor(random.between(1, 50)) : null,
      startsAtMs,
      endsAtMs,
      except,
    }),
    dueMs,
    off: except === null ? null : { fromMs: offMs[0] ?? 0, untilMs: (offMs.at(-1) ?? 0) + GRID_MS },
    responseTimeMs: pick(20, 20, 1.5 * GRID_MS),
  };
}

type YearFaultKind = 'outage' | 'ahead' | 'behind';

/** Plans about two outages or clock errors per month, with fault-free days in between. */
function planFaults(
  random: Random,
  days: number,
): readonly { readonly kind: YearFaultKind; readonly at: number; readonly steps: number; readonly by: number }[] {
  return Array.from({ length: Math.floor(days / 14) }, (_, index) => ({
    kind: random.pick<YearFaultKind>(['outage', 'outage', 'ahead', 'behind']),
    at: Math.floor((index * 14 + random.between(3, 8)) * 48),
    steps: Math.floor(random.between(1, 60)),
    by: Math.floor(random.between(1, 9)) * GRID_MS,
  }));
}

export async function simulateYear({ seed, tasks, days }: YearOptions): Promise<void> {
  const random = createRandom(seed, 'year');
  const planned = Array.from({ length: tasks }, () => planTask(random, days)).filter(({ dueMs }) => dueMs.length > 0);
  const byId = new Map<string, PlannedTask>();
  const clock = createManualClock(START_MS);
  const cluster = startSimulatedCluster(
    ['n1'],
    clock,
    undefined,
    undefined,
    undefined,
    undefined,
    ({ taskId }) => byId.get(taskId)?.responseTimeMs ?? 0,
  );
  cluster.enableCompaction();
  while (cluster.leader() === undefined) await clock.advance(100);
  for (const plan of planned) {
    const command = { type: 'CreateTask', draft: plan.draft, idempotency: null } as const;
    const outcome = cluster.leader()?.node.submit(command, { by: 'test' });
    await clock.advance(0);
    const created = await outcome;
    assert.ok(created?.outcome === 'committed', JSON.stringify([created, plan.draft]));
    byId.set(created.task.taskId, plan);
  }
  const timeline: TimelineEvent[] = [];
  const faults = planFaults(random, days);
  const dueMs = new Set(planned.flatMap((plan) => [...plan.dueMs, plan.off?.untilMs ?? START_MS]));
  if (process.env.SHOW)
    for (const t of faults)
      console.log(
        t.kind,
        new Date(START_MS + t.at * GRID_MS).toISOString(),
        new Date(START_MS + (t.at + t.steps) * GRID_MS).toISOString(),
        t.by / GRID_MS / 2,
      );
  let aheadMs = 0;
  let wrongSinceMs = 0;
  let killedMs = 0;
  const stepClock = (byMs: number): void => {
    clock.stepWallClock(byMs);
    aheadMs += byMs;
  };
  for (let step = 1; step < days * 48; step += 1) {
    const trueMs = START_MS + step * GRID_MS;
    const starting = faults.find(({ at }) => at === step);
    const ending = faults.find(({ at, steps }) => at + steps === step);
    const isDown = faults.some(({ kind, at, steps }) => kind === 'outage' && at <= step && step < at + steps);
    if (starting === undefined && ending === undefined && !dueMs.has(trueMs + aheadMs)) continue;
    // Jump the clock to shortly before the half hour.
    const untilMs = trueMs - BEFORE_MS - (clock.nowMs() - aheadMs);
    const setBack = (byMs: number, sinceMs: number): void => {
      stepClock(-byMs);
      const nowMs = trueMs - BEFORE_MS + aheadMs;
      // Only times that the clock jumped over are due again. Later ones were handled normally.
      timeline.push({ kind: 'set-back', nowMs, sinceMs: sinceMs + byMs > nowMs ? sinceMs : nowMs });
    };
    if (starting?.kind === 'ahead') {
      wrongSinceMs = trueMs - BEFORE_MS + aheadMs;
      stepClock(starting.by);
    } else if (starting?.kind === 'behind') setBack(starting.by, trueMs - BEFORE_MS - starting.by);
    else if (ending?.kind === 'ahead') setBack(ending.by, wrongSinceMs);
    else if (ending?.kind === 'behind') stepClock(ending.by);
    await clock.jump(untilMs);
    if (starting?.kind === 'outage') {
      cluster.nodes()[0]?.kill();
      killedMs = trueMs - BEFORE_MS;
      // A queued run was sent when the previous run finished.
      timeline.push({ kind: 'look', nowMs: killedMs + aheadMs, trueMs: killedMs });
    }
    if (isDown) continue;
    if (ending?.kind === 'outage') {
      timeline.push({ kind: 'restart', killedMs, trueMs: trueMs - BEFORE_MS });
      cluster.restart('n1');
      while (cluster.leader() === undefined) await clock.advance(50);
    }
    timeline.push({ kind: 'look', nowMs: trueMs - BEFORE_MS + aheadMs, trueMs: trueMs - BEFORE_MS });
    await clock.advance(trueMs + AFTER_MS - (clock.nowMs() - aheadMs));
    timeline.push({ kind: 'look', nowMs: trueMs + aheadMs, trueMs });
  }
  assert.deepEqual(cluster.failures, []);
  const sent = new Map<string, number[]>();
  for (const { request } of cluster.sent) {
    const { taskId, attempt, scheduledAtMs } = request;
    const before = sent.get(taskId) ?? [];
    // A run that the node had preclaimed when it was killed is sent as attempt 2, because the node cannot know that
    // attempt 1 was never sent.
    if (attempt === 1 || !before.includes(scheduledAtMs)) sent.set(taskId, [...before, scheduledAtMs]);
  }
  const mismatches: string[] = [];
  for (const [taskId, plan] of byId) {
    const expected = modelSentRuns(plan.draft, plan.off, plan.dueMs, plan.responseTimeMs, timeline);
    const found = sent.get(taskId) ?? [];
    if (found.join() === expected.join()) continue;
    const at = [...found, 0].findIndex((atMs, index) => atMs !== expected[index]);
    const [ours, theirs] = [found, expected].map((runs) =>
      runs[at] === undefined ? 'none' : new Date(runs[at]).toISOString(),
    );
    const { schedule, timezone, misfire, misfireMax, overlap, maxRuns, except, endsAtMs } = plan.draft;
    mismatches.push(
      `${ours} instead of ${theirs} ${JSON.stringify({ schedule, timezone, misfire, misfireMax, overlap, maxRuns, except, endsAtMs, took: plan.responseTimeMs })}`,
    );
  }
  assert.equal(
    mismatches.length,
    0,
    `${mismatches.length} of ${byId.size} tasks, such as\n${mismatches.slice(0, 10).join('\n')}`,
  );
  assert.ok(cluster.sent.length > tasks, `${cluster.sent.length} runs`);
  for (const node of cluster.nodes()) node.kill();
  await clock.advance(0);
}
