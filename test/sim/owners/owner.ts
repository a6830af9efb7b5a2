import type { Schedule } from '../../../src/schedule/types.ts';
import type { Random } from '../../../src/sim/random.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { draft } from '../../tasks/scenario.ts';

/** The interval in which a request took effect. Until the response arrives, it is unknown whether it has. */
export interface RequestSpan {
  readonly requestedAtMs: number;
  respondedAtMs: number;
}

/** A simulated client that owns one task, and the changes that it has made so far. */
export interface TaskOwner {
  readonly draft: TaskDraft;
  readonly taskId: TaskId;
  /** The target's response time. */
  readonly responseTimeMs: number;
  /** The task's schedules, starting with the one that it was created with. */
  readonly plans: { readonly schedule: Schedule; readonly since: RequestSpan }[];
  /** The task's pauses. `to` is null while the task is still paused. */
  readonly pauses: { readonly from: RequestSpan; to: RequestSpan | null }[];
  /** Due times that the owner has skipped. */
  readonly skipped: { readonly dueAtMs: number; readonly by: RequestSpan }[];
  /** The `max_runs` that the owner has added to a task without one. */
  limited: { readonly maxRuns: number; readonly by: RequestSpan } | null;
  /** The number of requests without a conclusive response. While there are any, the task's state is unknown. */
  pendingRequests: number;
}

/** A zone whose rules change during the first outage, so that its local times come half a minute later. */
export const MOVED_ZONE = 'America/Santiago';
/** The zone's offset behind UTC in June. */
export const MOVED_ZONE_HOURS = 4;

const SCHEDULES = ['* * * * * *', '*/2 * * * * *', '*/5 * * * * *', '1,2,30 * * * * *', '@every 3s', '@every 7500ms'];

export const LIMITS = { one: { concurrency: 1 }, steady: { rate: { count: 5, perMs: 1_000 } } };

/** Randomizes every task field that affects when the task fires. `midnightMs` is a midnight within the simulation. */
export function randomTaskDraft(random: Random, name: string, startMs: number, midnightMs: number): TaskDraft {
  const maybe = <T>(chance: number, value: T): T | null => (random.chance(chance) ? value : null);
  const soonMs = (fromMs: number, toMs: number): number => startMs + Math.round(random.between(fromMs, toMs));
  const isDaily = random.chance(0.15);
  const daily = new Date(soonMs(5_000, 110_000) - MOVED_ZONE_HOURS * 3_600_000);
  const expression = `${daily.getUTCSeconds()} ${daily.getUTCMinutes()} ${daily.getUTCHours()} * * *`;
  const day = Math.round(midnightMs / 86_400_000);
  const schedule = isDaily
    ? expression
    : random.chance(0.2)
      ? new Date(soonMs(1_000, 90_000)).toISOString()
      : random.pick(SCHEDULES);
  const isOnce = schedule.endsWith('Z');
  const more = isOnce
    ? {}
    : {
        maxRuns: maybe(0.15, 1 + random.below(12)),
        startsAtMs: maybe(0.1, soonMs(1_000, 40_000)),
        endsAtMs: maybe(0.1, soonMs(60_000, 110_000)),
        except: maybe(0.25, [{ fromDay: day, throughDay: day }]),
        jitterMs: maybe(0.15, random.pick([500, 4_000])),
      };
  return draft({
    name,
    schedule,
    timezone: isDaily ? MOVED_ZONE : 'UTC',
    misfire: random.pick(['latest', 'skip', 'all']),
    misfireMax: maybe(0.5, 3),
    overlap: random.chance(0.3) ? random.pick(['skip', 'queue', 'replace']) : 'allow',
    delivery: random.chance(0.15) ? 'at_most_once' : 'at_least_once',
    limit: maybe(0.1, random.pick(Object.keys(LIMITS))),
    giveUpAfterMs: maybe(0.15, random.pick([5_000, 11_000, 30_000])),
    ...more,
  });
}

export const randomSchedule = (random: Random): string => random.pick(SCHEDULES);
