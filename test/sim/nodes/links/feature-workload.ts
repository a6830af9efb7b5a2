import { DAY_MS } from '../../../../src/lib/base/time-units.ts';
import { encodeCalendar } from '../../../../src/schedule/calendars/calendar-content.ts';
import { type DaySpan, WORKDAY_MOVES } from '../../../../src/schedule/types.ts';
import type { Random } from '../../../../src/sim/random.ts';
import type { ClusterOperation } from '../../../../src/tasks/cluster/operation.ts';
import type { TaskChanges } from '../../../../src/tasks/decide/command.ts';
import type { Callback } from '../../../../src/tasks/task.ts';
import type { NodeWorld } from '../node-world.ts';
import type { TaskModel } from './task-model.ts';
import { CATCH_UP, DAILY, type Tempo } from './tempos.ts';

/** Draws the features that meet `after`: days off, jitter, `ends_at`, `max_runs`, deadlines, limits and job pauses. */

const APP = 'shop';
const CALENDAR = 'office';
const LIMIT = 'slow';
/** Released runs then wait for longer than the period of a dense schedule, and across outages. */
const LIMIT_RATE = { count: 1, perMs: 7_000 };
const FEATURES = ['jitter', 'ends_at', 'max_runs', 'give_up_after', 'start_within', 'jobs', 'limit'] as const;
type Feature = (typeof FEATURES)[number];

/** A task that inherits its schedule may have none of these fields. */
const NO_RESTRICTIONS: TaskChanges = { jitterMs: null, endsAtMs: null, except: null, otherwise: null };

export class FeatureWorkload {
  readonly #world: NodeWorld;
  readonly #model: TaskModel;
  readonly #random: Random;
  readonly #tempo: Tempo;
  /** Each run has only some of the features, or few chains would live long. */
  readonly #features: readonly Feature[];

  constructor(world: NodeWorld, model: TaskModel, random: Random, tempo: Tempo) {
    this.#world = world;
    this.#model = model;
    this.#random = random;
    this.#tempo = tempo;
    const share = tempo === DAILY ? random.pick([0.2, 0.9]) : 0.5;
    this.#features = FEATURES.filter(() => random.chance(share));
  }

  /** Draws the fields that restrict a schedule. */
  drawRestrictions(schedule: string): TaskChanges {
    if (schedule === '@after') return NO_RESTRICTIONS;
    const random = this.#random;
    const { jittersMs, lengthMs } = this.#tempo;
    const hasDays = this.#tempo === DAILY;
    // A run never moves to a day that has runs of its own.
    const moveChance = schedule.endsWith('* * *') ? 0.25 : 0.9;
    return {
      ...NO_RESTRICTIONS,
      ...(this.#draws('jitter', 0.5) && { jitterMs: random.pick(jittersMs) }),
      ...(this.#draws('ends_at', 0.3) && { endsAtMs: Math.round(this.#world.nowMs + random.between(0, lengthMs)) }),
      ...(hasDays && random.chance(0.5) && { except: random.chance(0.7) ? [CALENDAR] : this.#drawDaysOff() }),
      ...(hasDays && random.chance(moveChance) && { otherwise: random.pick(WORKDAY_MOVES) }),
    };
  }

  drawPolicies(): TaskChanges {
    const random = this.#random;
    const { deadlinesMs } = this.#tempo;
    return {
      limit: this.#draws('limit', 0.4) ? LIMIT : null,
      ...(this.#tempo === CATCH_UP && this.#random.chance(0.7) && { misfire: 'all', overlap: 'allow' }),
      history: this.#tempo === CATCH_UP && this.#random.chance(0.5) ? { runs: 3 } : null,
      maxRuns: this.#draws('max_runs', 0.3) ? random.pick([1, 2, 4, 8]) : null,
      giveUpAfterMs: this.#draws('give_up_after', 0.4) ? random.pick(deadlinesMs) : null,
      startWithinMs: this.#draws('start_within', 0.4) ? random.pick(deadlinesMs) : null,
    };
  }

  /** Its name and its body make a task a job with an endpoint, which can be paused like any job. */
  drawJob(type: string, callback: Callback): TaskChanges {
    if (!this.#draws('jobs', 0.7)) return {};
    return { name: `${APP}:${type}`, callback: { ...callback, body: JSON.stringify({ job: type }) } };
  }

  /** Creates what the tasks refer to. */
  prepareCluster(): void {
    this.#operate({ type: 'set-limit', name: LIMIT, limit: { rate: LIMIT_RATE } });
    this.#uploadCalendar();
  }

  #uploadCalendar(): void {
    if (this.#tempo !== DAILY) return;
    const days = encodeCalendar({ daysOff: this.#drawDaysOff(), workdays: [], events: [] });
    this.#operate({ type: 'set-calendar', name: CALENDAR, days });
  }

  /** Called once in each round, so that a pause often outlasts several due times. */
  operateCluster(): void {
    const random = this.#random;
    if (random.chance(0.1)) this.#uploadCalendar();
    for (const job of this.#model.pausedJobs) if (random.chance(0.4)) this.#operateJobs('resume-jobs', job);
    const types = this.#model.live.flatMap(({ definition }) => definition.jobType ?? []);
    if (types.length > 0 && random.chance(0.5)) this.#operateJobs('pause-jobs', random.pick([null, ...types]));
  }

  #draws(feature: Feature, chance: number): boolean {
    return this.#features.includes(feature) && this.#random.chance(chance);
  }

  #drawDaysOff(): readonly DaySpan[] {
    const today = Math.floor(this.#world.nowMs / DAY_MS);
    return Array.from({ length: 2 }, () => {
      const fromDay = today + this.#random.below(this.#tempo.lengthMs / DAY_MS);
      return { fromDay, throughDay: fromDay + this.#random.below(2) };
    });
  }

  #operateJobs(type: 'pause-jobs' | 'resume-jobs', job: string | null): void {
    this.#operate({ type, app: APP, ...(job !== null && { job }) });
  }

  #operate(operation: ClusterOperation): void {
    const { leader } = this.#world;
    leader?.now(() =>
      leader.process?.node
        .operate(operation, { by: 'links' }, null)
        .catch((error: unknown) => (this.#world.violation ??= error)),
    );
  }
}
