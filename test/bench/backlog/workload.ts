import { call } from '../../harness/call.ts';
import { sleep } from '../../harness/wait.ts';
import { BODY } from '../falling-due.ts';
import { BULK_BATCH_SIZE } from '../queue-process.ts';
import { startSingleNode, startTargets, startThreeNodes, type Targets } from './fixture.ts';
import type { Path } from './targets-process.ts';

/** Creates a backlog over HTTP, and observes the callbacks of other tasks while it drains. */
export interface Workload {
  readonly tasks: number;
  /** The tasks alternate between these paths. */
  readonly paths: readonly Path[];
  /** The tasks are spread over this many origins. The default is one. */
  readonly origins?: number;
  /** The tasks repeat daily. By default they are one-shots. */
  readonly isDaily?: boolean;
  readonly rateLimit?: string;
  /** The backlog and the other tasks are in two different namespaces. */
  readonly hasNamespaces?: boolean;
  /** The other tasks call a healthy path of the backlog's origin, instead of a separate origin. */
  readonly sharesOrigin?: boolean;
  /** The other tasks are created this long after the backlog is due, instead of before it. */
  readonly othersAfterMs?: number;
  /** The leader is killed during the backlog. The observation starts when a leader is ready again. */
  readonly fault?: 'restart' | 'failover';
  readonly observeMs?: number;
}

export interface Observation {
  /** The other callbacks in due order. `latenessMs` is undefined if the callback did not arrive. */
  readonly callbacks: readonly { readonly dueAfterMs: number; readonly latenessMs: number | undefined }[];
  readonly observedMs: number;
  readonly runsPerSecond: number;
  /** The sum of `waiting` in `/v1/targets`, or null if the request failed. */
  readonly waiting: number | null;
}

const SECOND_MS = 1_000;
const HALF_DAY_MS = 43_200_000;
const OBSERVE_MS = 20_000;
/** A callback that is due at the end of the observation has this long to arrive. */
const GRACE_MS = 2_000;
const STARVED_AFTER_MS = 10_000;
const KILL_AFTER_MS = 5_000;
const REMINDER_INTERVAL_MS = 3_000;
/** The reminders cover three minutes, which includes the slowest restart that the fixture accepts. */
const REMINDERS = 60;
const CALIBRATION_TASKS = 20_000;
/** The backlog is due after this multiple of its estimated creation time. The second value is for one retry. */
const LEAD_FACTORS = [1.3, 3];
/** This is the longest look-ahead, so the tasks exist before a node may claim them. */
const CREATION_MARGIN_MS = 3_000;
const REQUEST_TIMEOUT_MS = 60_000;
const BURST_TIMEOUT_MS = 120_000;
const LIMIT = 'backlog';

class CreationOverrun extends Error {}

const roundUpToSecond = (atMs: number): number => Math.ceil(atMs / SECOND_MS) * SECOND_MS;
export const sleepUntil = (atMs: number): Promise<void> => sleep(Math.max(0, atMs - Date.now()));
export const toOneShotSchedule = (atMs: number): string => new Date(atMs).toISOString();

function toDailySchedule(atMs: number): string {
  const at = new Date(atMs);
  return `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
}

async function post(url: string, body: object) {
  const response = await call({ method: 'POST', url, body, timeoutMs: REQUEST_TIMEOUT_MS });
  if (response.kind === 'answered' && response.status === 200) return response.value;
  throw new Error(`POST ${url} failed: ${JSON.stringify(response)}`);
}

/** Resolves to the task ids. */
export async function createTasks(api: string, tasks: readonly object[]): Promise<string[]> {
  const items = (await post(`${api}/tasks/bulk`, { tasks })).items as readonly { result: string; task_id: string }[];
  const rejected = items.find(({ result }) => result !== 'created');
  if (rejected !== undefined) throw new Error(`a task was rejected: ${JSON.stringify(rejected)}`);
  return items.map(({ task_id }) => task_id);
}

async function createBacklog(api: string, workload: Workload, origins: readonly string[], dueAtMs: number) {
  const { tasks, paths, isDaily, rateLimit } = workload;
  const shared = {
    ...(isDaily ? { schedule: toDailySchedule(dueAtMs), timezone: 'UTC' } : { schedule: toOneShotSchedule(dueAtMs) }),
    ...(rateLimit === undefined ? {} : { limit: LIMIT }),
  };
  for (let from = 0; from < tasks; from += BULK_BATCH_SIZE) {
    const batch = Array.from({ length: Math.min(BULK_BATCH_SIZE, tasks - from) }, (_, at) => ({
      ...shared,
      callback: { url: `${origins[(from + at) % origins.length]}${paths[(from + at) % paths.length]}`, body: BODY },
    }));
    await createTasks(api, batch);
    if (Date.now() > dueAtMs - CREATION_MARGIN_MS)
      throw new CreationOverrun('the backlog was not created before it was due');
  }
}

/** Estimates the creation time from a sample of tasks that are not due during the measurement. */
async function chooseDueTime(api: string, workload: Workload, origins: readonly string[], leadFactor: number) {
  const tasks = Math.min(workload.tasks, CALIBRATION_TASKS);
  const createSample = () => createBacklog(api, { ...workload, tasks }, origins, Date.now() + HALF_DAY_MS);
  // A new node is slower until its code is optimized, which would inflate the estimate for a large backlog.
  if (workload.tasks > CALIBRATION_TASKS) await createSample();
  const startedAtMs = Date.now();
  await createSample();
  const estimateMs = ((Date.now() - startedAtMs) * workload.tasks) / tasks;
  return roundUpToSecond(Date.now() + leadFactor * estimateMs + CREATION_MARGIN_MS + SECOND_MS);
}

async function retryOverrun<Result>(attempt: (leadFactor: number) => Promise<Result>): Promise<Result> {
  const [first = 1, second = 1] = LEAD_FACTORS;
  try {
    return await attempt(first);
  } catch (error) {
    if (!(error instanceof CreationOverrun)) throw error;
    console.error(`${error.message}; retrying with a later due time`);
    return attempt(second);
  }
}

/** Creates the every-second task and the reminders. */
async function createOthers(api: string, url: string, firstReminderAtMs: number) {
  const dueTimes = Array.from({ length: REMINDERS }, (_, at) => firstReminderAtMs + at * REMINDER_INTERVAL_MS);
  const tasks = ['* * * * * *', ...dueTimes.map(toOneShotSchedule)].map((schedule) => ({
    schedule,
    callback: { url },
  }));
  const [everySecondId = '', ...ids] = await createTasks(api, tasks);
  return { everySecondId, reminders: dueTimes.map((dueAtMs, at) => ({ id: ids[at] ?? '', dueAtMs })) };
}

/** Reads the other callbacks that are due from `fromMs` through `throughMs`. */
async function readCallbacks(
  targets: Targets,
  { everySecondId, reminders }: Awaited<ReturnType<typeof createOthers>>,
  fromMs: number,
  throughMs: number,
): Promise<Observation['callbacks']> {
  const { latenessMs } = await targets.report();
  const runs = reminders.filter(({ dueAtMs }) => dueAtMs >= fromMs && dueAtMs <= throughMs);
  for (let dueAtMs = fromMs; dueAtMs <= throughMs; dueAtMs += SECOND_MS) runs.push({ id: everySecondId, dueAtMs });
  return runs
    .sort((one, other) => one.dueAtMs - other.dueAtMs)
    .map(({ id, dueAtMs }) => ({ dueAfterMs: dueAtMs - fromMs, latenessMs: latenessMs[`${id}@${dueAtMs}`] }));
}

async function readWaiting(url: string): Promise<number | null> {
  const response = await call({ method: 'GET', url: `${url}/v1/targets` });
  if (response.kind !== 'answered' || response.status !== 200) return null;
  return (response.value.items as readonly { waiting: number }[]).reduce((sum, { waiting }) => sum + waiting, 0);
}

/** With `stopsIfStarved`, the observation ends once a callback has been missing for `STARVED_AFTER_MS`. */
export const observeBacklog = (program: string, workload: Workload, stopsIfStarved: boolean): Promise<Observation> =>
  retryOverrun(async (leadFactor) => {
    const { hasNamespaces, rateLimit, othersAfterMs, fault, observeMs = OBSERVE_MS } = workload;
    await using cleanup = new AsyncDisposableStack();
    const targets = await startTargets(cleanup, 1 + (workload.origins ?? 1));
    const [separateOrigin, ...origins] = targets.origins;
    const healthyUrl = `${workload.sharesOrigin ? origins[0] : separateOrigin}/healthy`;
    const { url, killLeader } = await (fault === 'failover' ? startThreeNodes : startSingleNode)(cleanup, program);
    const backlogApi = `${url}/v1${hasNamespaces ? '/namespaces/backlog' : ''}`;
    const othersApi = `${url}/v1${hasNamespaces ? '/namespaces/others' : ''}`;
    if (rateLimit !== undefined) await post(`${url}/v1/cluster/set-limit`, { name: LIMIT, rate: rateLimit });

    const dueAtMs = await chooseDueTime(backlogApi, workload, origins, leadFactor);
    let others =
      othersAfterMs === undefined ? await createOthers(othersApi, healthyUrl, dueAtMs + REMINDER_INTERVAL_MS) : null;
    await createBacklog(backlogApi, workload, origins, dueAtMs);
    let fromMs = dueAtMs;
    if (others === null) {
      await sleepUntil(dueAtMs + (othersAfterMs ?? 0));
      others = await createOthers(othersApi, healthyUrl, Date.now() + REMINDER_INTERVAL_MS);
      fromMs = roundUpToSecond(Date.now());
    } else {
      // This reminder has the backlog's due time and the highest id, so it sorts after the whole backlog.
      const [id = ''] = await createTasks(othersApi, [
        { schedule: toOneShotSchedule(dueAtMs), callback: { url: healthyUrl } },
      ]);
      others.reminders.push({ id, dueAtMs });
    }
    if (fault !== undefined) {
      await sleepUntil(dueAtMs + KILL_AFTER_MS);
      await killLeader();
      fromMs = roundUpToSecond(Date.now());
    }

    let observedMs = 0;
    let callbacks: Observation['callbacks'] = [];
    const isStarved = (): boolean =>
      callbacks.some(
        ({ dueAfterMs, latenessMs }) => latenessMs === undefined && observedMs - dueAfterMs >= STARVED_AFTER_MS,
      );
    while (observedMs < observeMs && !(stopsIfStarved && isStarved())) {
      observedMs += SECOND_MS;
      await sleepUntil(fromMs + observedMs + GRACE_MS);
      callbacks = await readCallbacks(targets, others, fromMs, fromMs + observedMs);
    }
    const { completed, lastCompletedAtMs } = await targets.report();
    const elapsedMs = (completed === workload.tasks ? lastCompletedAtMs : Date.now()) - dueAtMs;
    return {
      callbacks,
      observedMs,
      runsPerSecond: (completed * SECOND_MS) / elapsedMs,
      waiting: await readWaiting(url),
    };
  });

/** Resolves to the runs per second on a new node, from the due time to the last response. */
export const measureBurst = (program: string, tasks: number): Promise<number> =>
  retryOverrun(async (leadFactor) => {
    await using cleanup = new AsyncDisposableStack();
    const workload: Workload = { tasks, paths: ['/instant'] };
    const targets = await startTargets(cleanup, 1);
    const api = `${(await startSingleNode(cleanup, program)).url}/v1`;
    const dueAtMs = await chooseDueTime(api, workload, targets.origins, leadFactor);
    await createBacklog(api, workload, targets.origins, dueAtMs);
    while (Date.now() < dueAtMs + BURST_TIMEOUT_MS) {
      await sleep(SECOND_MS);
      const { completed, lastCompletedAtMs } = await targets.report();
      if (completed === tasks) return (tasks * SECOND_MS) / (lastCompletedAtMs - dueAtMs);
    }
    throw new Error(`the burst did not complete within ${BURST_TIMEOUT_MS} ms`);
  });
