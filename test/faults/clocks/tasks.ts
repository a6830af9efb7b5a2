import { call } from '../../harness/call.ts';
import { type CreatedTask, createTask } from '../scenarios/rounds.ts';
import type { Sink } from '../sink.ts';
import type { MissedRange, ObservedTask } from './checker.ts';

/** One of the typical tasks whose behaviour under a wrong clock is tested. */
interface PlannedTask extends Pick<ObservedTask, 'kind' | 'dueMs' | 'intervalMs'> {
  readonly schedule: string;
}

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** A busy machine may not respond to a request for seconds. */
const READ_RETRIES_MAX = 5;

/**
 * Plans the tasks in true time. Each kind that is not due right away is due at least half an hour later, after the
 * round has ended.
 */
export function planTasks(nowMs: number): readonly PlannedTask[] {
  const minuteMs = Math.ceil(nowMs / MINUTE_MS) * MINUTE_MS;
  const daily = new Date(minuteMs + 40 * MINUTE_MS);
  const once = (kind: string, dueMs: number): PlannedTask => ({
    kind,
    schedule: String(dueMs / SECOND_MS),
    dueMs,
    intervalMs: null,
  });
  return [
    { kind: 'second', schedule: '* * * * * *', dueMs: 0, intervalMs: SECOND_MS },
    { kind: 'minute', schedule: '* * * * *', dueMs: 0, intervalMs: MINUTE_MS },
    {
      kind: 'daily',
      schedule: `${daily.getUTCMinutes()} ${daily.getUTCHours()} * * *`,
      dueMs: daily.getTime(),
      intervalMs: DAY_MS,
    },
    once('in 30 min', minuteMs + HOUR_MS / 2),
    once('in 65 min', minuteMs + HOUR_MS + 5 * MINUTE_MS),
    everyTenMinutes('every 10m', nowMs),
  ];
}

/** Plans the tasks that are created while the clock is wrong. */
export const planTasksWhileWrong = (nowMs: number): readonly PlannedTask[] => [
  { kind: 'second, made meanwhile', schedule: '* * * * * *', dueMs: 0, intervalMs: SECOND_MS },
  everyTenMinutes('every 10m, made meanwhile', nowMs),
];

function everyTenMinutes(kind: string, nowMs: number): PlannedTask {
  const intervalMs = 10 * MINUTE_MS;
  return { kind, schedule: '@every 10m', dueMs: nowMs + intervalMs, intervalMs };
}

type CreatedClockTask = PlannedTask &
  CreatedTask &
  Pick<ObservedTask, 'createdAtMs' | 'creationMs' | 'isCreatedWhileWrong'>;

export async function createPlannedTasks(
  url: string,
  sink: Sink,
  planned: readonly PlannedTask[],
  isCreatedWhileWrong: boolean,
): Promise<readonly CreatedClockTask[]> {
  const requestedAtMs = Date.now();
  const creations = planned.map(async (one) => {
    const created = await createTask(() => url, sink, one.kind.replaceAll(/\W+/g, '-'), one.schedule);
    const createdAtMs = Date.now();
    return { ...one, ...created, createdAtMs, creationMs: createdAtMs - requestedAtMs, isCreatedWhileWrong };
  });
  return Promise.all(creations);
}

/** Fetches each task's next due time and missed due times from the node. */
export async function observeTasks(
  url: string,
  created: readonly CreatedClockTask[],
): Promise<readonly ObservedTask[]> {
  const read = async (path: string): Promise<Readonly<Record<string, unknown>>> => {
    let response = await call({ method: 'GET', url: `${url}${path}` });
    for (let retries = 0; retries < READ_RETRIES_MAX && response.kind !== 'answered'; retries += 1)
      response = await call({ method: 'GET', url: `${url}${path}` });
    if (response.kind !== 'answered' || response.status !== 200)
      throw new Error(`${path}: ${JSON.stringify(response)}`);
    return response.value;
  };
  const { items } = (await read('/v1/missed?limit=100')) as { readonly items: readonly MissedResponse[] };
  const missedOf = (id: string): readonly MissedRange[] =>
    items
      .filter(({ task }) => task.id === id)
      .map(({ from, through }) => ({ fromMs: Date.parse(from), throughMs: Date.parse(through) }));
  return Promise.all(
    created.map(async (task) => {
      const { next_at: nextAt } = await read(`/v1/tasks/${task.id}`);
      return { ...task, nextAtMs: typeof nextAt === 'string' ? Date.parse(nextAt) : null, missed: missedOf(task.id) };
    }),
  );
}

interface MissedResponse {
  readonly task: { readonly id: string };
  readonly from: string;
  readonly through: string;
}
