import { createRandom, type Random } from '../../../src/sim/random.ts';
import { createHost, type HostPlan, throughProxy } from './host-model.ts';
import { onceAt, SendingCluster, type Traced } from './sending-cluster.ts';
import type { HostRequest } from './simulated-hosts.ts';

/** Measures a steady stream of one-time tasks, beside schedules on another path of the host (decision 0041). */

interface Work {
  /** Each request works for `workS`, which varies by up to `jitter` percent. */
  readonly workS: number;
  readonly jitter: number;
}

export interface Stream extends HostPlan, Partial<Work> {
  readonly perSecond: number;
  readonly durationS: number;
  /** The percentage of tasks whose first request gets no response, and of those whose requests never do. */
  readonly hangOnce?: number;
  readonly hangAlways?: number;
  /** The tasks are spread over several hosts, some of which never respond. */
  readonly hosts?: readonly [all: number, hanging: number];
  readonly maxInFlight?: number;
  /** If set, the tasks come from `/v1` and have these fields. */
  readonly fields?: object;
  readonly schedules?: Work & { readonly tasks: number; readonly everyMinutes: number };
}

export interface StreamFigures {
  /** The healthy tasks that were delayed by over a minute. */
  readonly late: number;
  /** The further requests of healthy tasks. */
  readonly repeated: number;
  /** The tasks that could have succeeded, but did not. */
  readonly lost: number;
  /** The tasks without any request. */
  readonly unsent: number;
  /** The due times of the schedules without a success. */
  readonly missed: number;
  /** The median delay of the tasks that hang once. */
  readonly retryS: number;
}

interface StreamTask {
  readonly dueS: number;
  readonly workMs: number;
  readonly hangs: 'never' | 'once' | 'always';
  readonly requests: readonly HostRequest[];
}

const START_S = 60;
/** Tasks are created this long before they are due. */
const LEAD_S = 10;
/** After the stream, the measurement waits at most this long for the remaining tasks. */
const TAIL_S = 700;
const QUICK_SCHEDULE = { tasks: 1, everyMinutes: 1, workS: 0.1, jitter: 0 };

const drawWorkMs = ({ workS = 0.2, jitter = 80 }: Partial<Work>, random: Random): number =>
  Math.round(workS * 10 * (100 + jitter * (2 * random.next() - 1)));
const isSuccess = ({ status }: HostRequest): boolean => status === 200;
const isUnfinished = ({ hangs, requests }: StreamTask): boolean => hangs !== 'always' && !requests.some(isSuccess);

export async function measureStream(stream: Stream): Promise<Traced<StreamFigures>> {
  const { perSecond, durationS, schedules = QUICK_SCHEDULE, maxInFlight, fields } = stream;
  const cluster = new SendingCluster({ maxInFlight });
  const random = createRandom(1, 'stream');
  const work = createHost(stream, cluster, START_S);
  const scheduled: (readonly HostRequest[])[] = [];
  while (scheduled.length < schedules.tasks) {
    const workMs = drawWorkMs(schedules, random);
    const respond = () => throughProxy(stream, work(workMs));
    const schedule = `*/${schedules.everyMinutes} * * * *`;
    scheduled.push(await cluster.create({ route: 'http://host-0.test/cron', schedule, respond }));
  }

  const tasks: StreamTask[] = [];
  while (tasks.length < perSecond * durationS) {
    const dueS = START_S + Math.floor(tasks.length / perSecond);
    await cluster.runUntil(dueS - (dueS % LEAD_S) - LEAD_S);
    const { host, hangs } = drawTask(stream, random);
    const workMs = drawWorkMs(stream, random);
    const respond = (earlier: number) =>
      throughProxy(stream, hangs === 'always' || (hangs === 'once' && earlier === 0) ? null : work(workMs));
    const route = `http://host-${host}.test/hook`;
    const requests = await cluster.create({ route, schedule: onceAt(dueS), fields, respond });
    tasks.push({ dueS, workMs, hangs, requests });
  }
  const endS = START_S + durationS;
  await cluster.runUntil(endS + 30);
  for (let atS = endS; atS < endS + TAIL_S && tasks.some(isUnfinished); atS += 10) await cluster.runUntil(atS);

  const dueTimes = schedules.tasks * Math.floor((endS - 1) / (60 * schedules.everyMinutes));
  const met = scheduled.flat().filter((request) => isSuccess(request) && request.startedAtMs < endS * 1_000);
  return { ...summarize(tasks, cluster.nowMs), missed: dueTimes - met.length, traceHash: cluster.traceHash };
}

function drawTask({ hosts: [all, hanging] = [1, 0], hangOnce = 0, hangAlways = 0 }: Stream, random: Random) {
  const host = random.below(all);
  const percentile = random.below(100);
  if (host >= all - hanging || percentile < hangAlways) return { host, hangs: 'always' } as const;
  return { host, hangs: percentile < hangAlways + hangOnce ? 'once' : 'never' } as const;
}

function summarize(tasks: readonly StreamTask[], nowMs: number): Omit<StreamFigures, 'missed'> {
  const delayS = ({ requests, workMs, dueS }: StreamTask): number =>
    ((requests.find(isSuccess)?.endedAtMs ?? nowMs) - workMs) / 1_000 - dueS;
  const { never: healthy = [], once = [] } = Object.groupBy(tasks, ({ hangs }) => hangs);
  const retries = once.map(delayS).sort((a, b) => a - b);
  return {
    late: healthy.filter((task) => delayS(task) > 60).length,
    repeated: healthy.flatMap(({ requests }) => requests.slice(1)).length,
    lost: tasks.filter(isUnfinished).length,
    unsent: tasks.filter(({ requests }) => requests.length === 0).length,
    retryS: Math.round(retries[retries.length >> 1] ?? 0),
  };
}
