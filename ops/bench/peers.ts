import { cpus, loadavg } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { Pool } from 'undici';
import { ensureSystemTools, NATS_SERVER, programPath, thisMachine } from '../scripts/system-tools.ts';
import { bullMqUntil } from './bullmq.ts';
import { type Target, targetUntil } from './calls.ts';
import { etcdUntil, PUT, putsByGrpc } from './etcd.ts';
import { BODY, createMany, dueSoon, YEAR_MS } from './falling-due.ts';
import type { LoadResult } from './load.ts';
import { load, median, metric, type Running } from './measuring.ts';
import { clusterUntil, nodeUntil } from './own-servers.ts';
import { initdbPath, pgBossUntil } from './pg-boss.ts';
import type { Queue } from './queue-process.ts';

/**
 * xcron compared with other products that also write to disk before they answer. Both sides of a row are warm and take
 * turns, so that other work on the machine affects both. Products that are not installed are left out and named.
 */
interface Sizes {
  readonly rounds: number;
  readonly seconds: number;
  readonly tasks: number;
}
const FULL: Sizes = { rounds: 3, seconds: 2, tasks: 10_000 };

const XCRON = 'xcron';
const CONNECTIONS = 64;
const MANY_CONNECTIONS = 256;
const STEADY_PER_SECOND = 500;
const STEADY_SHARE = 0.3;
/** No round begins after this time, so that the bench also ends on a busy machine. */
const ROUNDS_MS_MAX = 45_000;

type Measure<T> = () => Promise<T>;
/** The results of each side in one round. */
type Round<T> = Readonly<Record<string, T>>;

export const MISSING = {
  etcd: 'etcd: "apt-get install etcd-server", or a release from its project',
  h2load: 'etcd over gRPC, which needs h2load: "apt-get install nghttp2-client", or "brew install nghttp2"',
  redis: 'Redis with BullMQ: "apt-get install redis-server", or "brew install redis"',
  postgres: 'PostgreSQL with pg-boss: "apt-get install postgresql", or "brew install postgresql"',
};

/** The first round only warms all sides up. */
async function inTurns<T>(rounds: number, sides: Round<Measure<T>>): Promise<readonly Round<T>[]> {
  const began = performance.now();
  const done: Round<T>[] = [];
  while (done.length < 2 || (done.length <= rounds && performance.now() - began < ROUNDS_MS_MAX)) {
    const round: Record<string, T> = {};
    for (const [side, measure] of Object.entries(sides)) round[side] = await measure();
    done.push(round);
  }
  return done.slice(1);
}

const shown = (value: number): string =>
  value >= 100 ? Math.round(value).toLocaleString('en') : value.toPrecision(value < 1 ? 2 : 3);

/** Prints a row for each side that xcron is compared with. */
function print(work: string, unit: string, rounds: readonly Round<number>[]): void {
  const valuesOf = (side: string): readonly number[] => rounds.map((round) => round[side] ?? Number.NaN);
  const ours = valuesOf(XCRON);
  for (const peer of Object.keys(rounds[0] ?? {})) {
    if (peer === XCRON) continue;
    const theirs = valuesOf(peer);
    const ratios = ours.map((value, at) => value / (theirs[at] ?? Number.NaN));
    const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)} in ${rounds.length}`;
    const figures = `${shown(median(ours))}${unit} | ${peer}: ${shown(median(theirs))}${unit}`;
    console.log(`| ${work} | ${figures} | ${median(ratios).toFixed(2)} | ${range} |`);
  }
}

/** One figure of what each side has measured. */
const only = <Name extends string>(
  name: Name,
  rounds: readonly Round<Record<Name, number>>[],
): readonly Round<number>[] =>
  rounds.map((round) => Object.fromEntries(Object.entries(round).map(([side, figures]) => [side, figures[name]])));

async function creations(nodes: readonly Running[], connections: number, seconds: number): Promise<LoadResult> {
  const decisions = async (): Promise<number> =>
    (await Promise.all(nodes.map(({ port }) => metric(port, 'xcron_proposals_total')))).reduce((a, b) => a + b, 0);
  const before = await decisions();
  const result = await load(nodes[0]?.port ?? 0, connections, seconds);
  // createTask reports errors with status 200, and wrk only looks at statuses.
  const decided = (await decisions()) - before;
  if (decided < result.answered) throw new Error(`${result.answered} answers, and ${decided} decisions in the log`);
  return result;
}

async function besideEtcd({ rounds, seconds }: Sizes, program: string, h2load: string | null): Promise<void> {
  await using end = new AsyncDisposableStack();
  const port = await etcdUntil(end, program);
  const nodes = await clusterUntil(end);
  for (const connections of [1, CONNECTIONS, MANY_CONNECTIONS]) {
    const put = async (): Promise<LoadResult> => {
      const result = await load(port, connections, seconds, PUT);
      if (result.errors > 0) console.error(`etcd: ${result.errors} puts failed or were answered too late`);
      return result;
    };
    const isMany = connections === MANY_CONNECTIONS;
    const reached = await inTurns<Pick<LoadResult, 'perSecond' | 'p99Ms'>>(rounds, {
      'etcd put': put,
      ...(isMany && h2load !== null
        ? { 'etcd put by gRPC': () => putsByGrpc(h2load, port, connections, seconds) }
        : {}),
      [XCRON]: () => creations(nodes, connections, seconds),
    });
    const work = `createTask, 3 nodes, ${connections} at once`;
    print(work, '/s', only('perSecond', reached));
    if (isMany) print(`${work}: 99 of 100 answered within`, ' ms', only('p99Ms', reached));
  }
}

/** How many callbacks a second leave when all are due at one instant. */
async function burst(count: number, target: Target, create: (dueAtMs: number) => Promise<unknown>): Promise<number> {
  const all = target.next(count);
  await dueSoon(create);
  return (count * 1_000) / (await all).lastLateMs;
}

async function byUndici(tasks: number, target: Target): Promise<number> {
  const pool = new Pool(target.origin, { connections: CONNECTIONS, pipelining: 1 });
  const all = target.next(tasks);
  const path = `/${Date.now()}`;
  const headers = { 'content-type': 'application/json' };
  let left = tasks;
  const loop = async (): Promise<void> => {
    while (left > 0) {
      left -= 1;
      const { body } = await pool.request({ path, method: 'POST', headers, body: JSON.stringify(BODY) });
      await body.dump();
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, loop));
  await pool.close();
  return (tasks * 1_000) / (await all).lastLateMs;
}

async function besideQueues(
  sizes: Sizes,
  redis: string | null,
  initdb: string | null,
  onlyBulk: boolean,
): Promise<void> {
  await using end = new AsyncDisposableStack();
  const { rounds, seconds, tasks } = sizes;
  const target = await targetUntil(end);
  const nodes = await nodeUntil(end);
  const [node] = nodes;
  if (node === undefined) return;
  const urlOf = (dueAtMs: number): string => `${target.origin}/${dueAtMs}`;
  const order = (dueAtMs: number) =>
    ({ kind: 'many', count: tasks, dueAtMs, url: urlOf(dueAtMs), body: JSON.stringify(BODY) }) as const;
  const many = (queue: Queue) => (): Promise<number> => queue.ask(order(Date.now() + YEAR_MS));
  const boss = initdb === null ? null : await pgBossUntil(end, initdb);
  const bullMq = redis === null ? null : await bullMqUntil(end, redis);

  const bulk = await inTurns(rounds, {
    ...(boss === null ? {} : { 'pg-boss insert': many(boss) }),
    ...(bullMq === null ? {} : { 'BullMQ addBulk': many(bullMq) }),
    [XCRON]: () => createMany(node, tasks, urlOf, Date.now() + YEAR_MS),
  });
  print('bulk creation, 1 node', '/s', bulk);
  if (onlyBulk) return;

  if (bullMq !== null) {
    const single = await inTurns(rounds, {
      'BullMQ add': () => bullMq.ask({ kind: 'single', atOnce: CONNECTIONS, seconds }),
      [XCRON]: async () => (await creations(nodes, CONNECTIONS, seconds)).perSecond,
    });
    print(`createTask, 1 node, ${CONNECTIONS} at once`, '/s', single);
  }

  const bursts = await inTurns(rounds, {
    'undici alone': () => byUndici(tasks, target),
    ...(bullMq === null ? {} : { BullMQ: () => burst(tasks, target, (dueAtMs) => bullMq.ask(order(dueAtMs))) }),
    [XCRON]: () => burst(tasks, target, (dueAtMs) => createMany(node, tasks, urlOf, dueAtMs)),
  });
  print(`${tasks.toLocaleString('en')} due at one instant, 1 node`, '/s', bursts);
}

/** Whoever sits behind a load balancer mostly meets a node that does not lead. */
async function throughFollower({ rounds, tasks }: Sizes): Promise<void> {
  await using end = new AsyncDisposableStack();
  const [leader, follower] = await clusterUntil(end);
  if (leader === undefined || follower === undefined) return;
  const through = (node: Running) => (): Promise<number> =>
    createMany(node, tasks, () => 'http://127.0.0.1:9/', Date.now() + YEAR_MS);
  const reached = await inTurns(rounds, { 'through the leader': through(leader), [XCRON]: through(follower) });
  print('bulk creation, 3 nodes, through a follower', '/s', reached);
}

interface Steady {
  readonly lateMs: number;
  readonly cpuMs: number;
}

async function steadily(count: number, nodes: readonly Running[], target: Target): Promise<Steady> {
  const [first] = nodes;
  if (first === undefined) throw new Error('no node');
  const cpuSeconds = async (): Promise<number> =>
    (await Promise.all(nodes.map(({ port }) => metric(port, 'process_cpu_seconds_total')))).reduce((a, b) => a + b, 0);
  const urlOf = (dueAtMs: number): string => `${target.origin}/${dueAtMs}`;
  const all = target.next(count);
  const dueAtMs = await dueSoon((atMs) => createMany(first, count, urlOf, atMs, 1_000 / STEADY_PER_SECOND));
  await pause(Math.max(0, dueAtMs - Date.now()));
  const before = await cpuSeconds();
  const { medianLateMs } = await all;
  return { lateMs: medianLateMs, cpuMs: ((await cpuSeconds()) - before) * (1_000 / count) };
}

async function steady({ rounds, tasks }: Sizes): Promise<void> {
  const count = tasks * STEADY_SHARE;
  await using end = new AsyncDisposableStack();
  const target = await targetUntil(end);
  const [three, one] = [await clusterUntil(end), await nodeUntil(end)];
  const reached = await inTurns(rounds, {
    '1 node': () => steadily(count, one, target),
    [XCRON]: () => steadily(count, three, target),
  });
  const work = `at a steady ${STEADY_PER_SECOND} a second, 3 nodes`;
  print(`median lateness ${work}`, ' ms', only('lateMs', reached));
  print(`processor time of a run ${work}`, ' ms', only('cpuMs', reached));
}

/** With `onlyBulk`, it prints the rows about tasks that are created in bulk, and no others. */
export async function benchPeers(onlyBulk: boolean, sizes = FULL): Promise<void> {
  if (!(await ensureSystemTools([NATS_SERVER], thisMachine, 'the bench needs'))) throw new Error('no nats-server');
  const [etcd, redis, initdb] = [programPath('etcd'), programPath('redis-server'), initdbPath()];
  const h2load = programPath('h2load');
  const busy = (): string => `${cpus().length} cores, load ${loadavg()[0]?.toFixed(1)}`;
  console.log(`before: ${busy()}\n`);
  console.log('| work | xcron | beside it | ratio, median | its range in how many rounds |\n|---|---|---|---|---|');
  if (etcd !== null && !onlyBulk) await besideEtcd(sizes, etcd, h2load);
  await besideQueues(sizes, redis, initdb, onlyBulk);
  await throughFollower(sizes);
  if (!onlyBulk) await steady(sizes);
  console.log(`\nafter: ${busy()}`);
  if (etcd === null && !onlyBulk) console.log(`left out ${MISSING.etcd}`);
  if (h2load === null && !onlyBulk) console.log(`left out ${MISSING.h2load}`);
  if (redis === null) console.log(`left out ${MISSING.redis}`);
  if (initdb === null) console.log(`left out ${MISSING.postgres}`);
}
