import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { Random } from '../../../src/sim/random.ts';
import type { ChangeCommand } from '../../../src/tasks/decide/command.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { findLastReplanMs } from '../../../src/tasks/occurrences/backfill.ts';
import { scanBackfillDueTimes } from '../../../src/tasks/occurrences/backfill-times.ts';
import type { Task } from '../../../src/tasks/task.ts';
import type { NodeWorld } from './node-world.ts';
import { type RandomActor, startRandomActor } from './random-actor.ts';

/**
 * Simulates a user who starts backfills, skips runs and stops backfills while the other workloads run. Ranges overlap
 * on purpose: a due time that is sent twice is detected by its execution id (see `due-time-checker.ts`).
 */

const RANGE_MS_MAX = 15_000;
const LIMIT = 8;
const STOP_CHANCE = 0.6;

const mayStopRunOf = (task: Task | undefined): boolean => task !== undefined && task.openRuns.length > 0;

export class ManualRunWorkload {
  readonly counts = { backfills: 0, skips: 0, stops: 0 };
  readonly #world: NodeWorld;
  readonly #actor: RandomActor;
  readonly #random: Random;
  readonly #stopsRuns: boolean;

  constructor(world: NodeWorld, seed: number, stopsRuns: boolean) {
    this.#stopsRuns = stopsRuns;
    this.#world = world;
    this.#actor = startRandomActor(world, seed, 'runs by hand', () => this.#act());
    this.#random = this.#actor.random;
  }

  stop(): void {
    this.#actor.stop();
  }

  #act(): void {
    const { committed, hosts } = this.#world;
    const running = hosts.filter(({ process }) => process !== null);
    const live = committed.liveTaskIds();
    if (running.length === 0 || live.length === 0) return;
    const stoppable = this.#stopsRuns ? live.filter((taskId) => mayStopRunOf(committed.task(taskId))) : [];
    const isStop = stoppable.length > 0 && this.#random.chance(STOP_CHANCE);
    const task = committed.task(this.#random.pick(isStop ? stoppable : live));
    const { process } = this.#random.pick(running);
    if (task === undefined) return;
    const command = isStop ? this.#stopCommandFor(task) : this.#commandFor(task);
    if (command === null) return;
    const by = this.#world.executedOnce.nextRequestName();
    process?.node.submit(command, { by }).then(
      (outcome) =>
        this.#world.check(() => {
          this.#world.executedOnce.recordResponse(by, outcome);
          if (outcome.outcome !== 'committed') return;
          if (command.type === 'BackfillTask') this.counts.backfills += 1;
          if (command.type === 'SkipRun') this.counts.skips += 1;
          if (command.type === 'CancelRun') this.counts.stops += 1;
        }),
      (error: unknown) =>
        this.#world.check(() => {
          throw error;
        }),
    );
  }

  #stopCommandFor({ taskId, openRuns }: Task): ChangeCommand {
    return { type: 'CancelRun', taskId, version: null, run: this.#random.pick(openRuns) };
  }

  #commandFor(task: Task): ChangeCommand | null {
    const { taskId, nextAtMs, backfills } = task;
    const target = { taskId, version: null };
    if (backfills !== undefined && this.#random.chance(0.2)) return { type: 'StopBackfill', ...target };
    if (this.#random.chance(0.3)) return nextAtMs === null ? null : { type: 'SkipRun', ...target, dueAtMs: nextAtMs };
    const { nowMs } = this.#world;
    const fromMs = Math.round(nowMs - this.#random.next() * RANGE_MS_MAX);
    const range = { fromMs, toMs: nowMs, again: false };
    const context = { nowMs, planner: schedulePlanner, limit: LIMIT, history: { sinceMs: Infinity, spans: [] } };
    const { spans, count } = scanBackfillDueTimes(task, this.#recentExecutions(task), range, context);
    if (count === 0) return null;
    const resolved = { spans, replannedAtMs: findLastReplanMs(task), scannedVersion: task.version };
    return { type: 'BackfillTask', ...target, sinceMs: fromMs, ...resolved, again: false };
  }

  #recentExecutions({ taskId, runCount }: Task): readonly Execution[] {
    const runs = Array.from({ length: Math.min(runCount, 100) }, (_, back) => runCount - back);
    return runs.flatMap((run) => this.#world.committed.execution(taskId, run) ?? []);
  }
}
