import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { findProgram } from '../../ops/tools/system-tools.ts';
import { BULLMQ_PACKAGES } from './bullmq.ts';
import { trustCertificate } from './calls.ts';
import { type Burst, DOMAIN, SECRET } from './hosts/burst.ts';
import { type BurstSender, type StartSender, startBullMqSender, startUndici, startXcron } from './hosts/senders.ts';
import { type Hosts, type Received, startHosts } from './hosts/target-process.ts';
import { median } from './measuring.ts';
import { parseCount, parseOrPrintUsage } from './options.ts';
import { createTempDir } from './own-servers.ts';
import { formatValue, INSTALL_HINTS } from './peers.ts';
import { installPackages } from './queue-process.ts';
import { openCheckout, WORKING_TREE } from './workers/checkouts.ts';
import { readCpuUs } from './workers/cpu-time.ts';

/** Measures the lateness of signed callbacks from cron lines to many HTTPS hosts, beside BullMQ and undici alone. */
const USAGE = `npm run bench -- hosts [--nodes 1,3] [--hosts 1,50,1000] [--due 500,5000] [--response 0,100,500] [--rounds 3]
  [--first] [--own-paths] [--hanging COUNT] [--at-most-once] [--baseline COMMIT] [--no-peers] [--packages DIR]`;

/** These make V8 optimize each sender, and give it a TLS session of each host. */
const WARM_UPS = [1, 50, 1_000].map(
  (hosts): Burst => ({ hosts, due: 3_000, responseMs: 0, hanging: 0, hasOwnPaths: false, delivery: 'at_least_once' }),
);
/** The time from the start of the creation to the due time: a fixed part, and one for a restart. */
const LEAD_MS = { base: 1_500, restart: 9_000 };
/** The rest is twice what the sender's last creation would take for this many callbacks. This is the guess for its first. */
const FIRST_CREATION_MS = 1;
const creationMsBySender = new WeakMap<BurstSender, number>();
/** xcron works this long before the due time, so its CPU time counts from then. */
const LOOK_AHEAD_MS = 600;

function parseOptions(args: readonly string[]) {
  const text = (initial: string) => ({ type: 'string', default: initial }) as const;
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseArgs({
    args: [...args],
    options: {
      ...{ nodes: text('1,3'), hosts: text('1,50,1000'), due: text('500,5000'), response: text('0,100,500') },
      ...{ rounds: text('3'), hanging: text('0'), first: flag, 'at-most-once': flag, 'no-peers': flag },
      'own-paths': flag,
      ...{ baseline: { type: 'string' }, packages: { type: 'string' } },
    },
  });
  const list = (name: 'nodes' | 'hosts' | 'due' | 'response' | 'hanging', max: number, mayBeZero = false): number[] =>
    values[name].split(',').map((each) => (mayBeZero && each === '0' ? 0 : parseCount(`--${name}`, each, max)));
  const nodeCounts = list('nodes', 3);
  if (nodeCounts.includes(2)) throw new Error('--nodes is 2; allowed: 1 or 3');
  const delivery = values['at-most-once'] ? 'at_most_once' : 'at_least_once';
  const hasOwnPaths = values['own-paths'];
  const bursts = list('hosts', 10_000).flatMap((hosts) =>
    list('due', 100_000).flatMap((due) =>
      list('response', 10_000, true).flatMap((responseMs) =>
        list('hanging', 100, true).map(
          (hanging): Burst => ({ hosts, due, responseMs, hanging, hasOwnPaths, delivery }),
        ),
      ),
    ),
  );
  const hasPeers = !values['no-peers'] && delivery === 'at_least_once' && values.hanging === '0';
  return { ...values, nodeCounts, bursts, hasPeers, rounds: parseCount('--rounds', values.rounds, 100) };
}

type Options = ReturnType<typeof parseOptions>;
type Figures = Received & { readonly cpuMs: number };

async function measure(sender: BurstSender, hosts: Hosts, burst: Burst, isFirst: boolean): Promise<Figures> {
  const restartMs = isFirst && sender.restart !== undefined ? LEAD_MS.restart : 0;
  const leadMs = LEAD_MS.base + restartMs + 2 * (creationMsBySender.get(sender) ?? FIRST_CREATION_MS) * burst.due;
  const startedAtMs = Date.now();
  const dueAtMs = Math.ceil((startedAtMs + leadMs) / 1_000) * 1_000;
  const received = hosts.receive(burst);
  await sender.schedule({ ...burst, dueAtMs, port: hosts.port, hangingPort: hosts.hangingPort });
  creationMsBySender.set(sender, (Date.now() - startedAtMs) / burst.due);
  if (isFirst) await sender.restart?.();
  if (Date.now() > dueAtMs) throw new Error('this machine is too busy to create tasks before they are due');
  await pause(Math.max(0, dueAtMs - LOOK_AHEAD_MS - Date.now()));
  const beforeUs = readCpuUs(sender.listPids());
  return { ...(await received), cpuMs: (readCpuUs(sender.listPids()) - beforeUs) / 1_000 };
}

/** Returns a function that measures a burst: on one sender that has warmed up, or on a new sender each time. */
async function prepare(cleanup: AsyncDisposableStack, start: StartSender, hosts: Hosts, options: Options) {
  // Hanging hosts would leave retries and open circuit breakers to the next round.
  if (options.first || options.hanging !== '0')
    return async (burst: Burst): Promise<Figures> => {
      await using own = new AsyncDisposableStack();
      const sender = await start(own);
      if (!options.first) await measure(sender, hosts, { ...burst, hanging: 0 }, false);
      return await measure(sender, hosts, burst, options.first);
    };
  const sender = await start(cleanup);
  const hostsMax = Math.max(...options.bursts.map(({ hosts }) => hosts));
  for (const burst of WARM_UPS)
    await measure(sender, hosts, { ...burst, hosts: Math.min(burst.hosts, hostsMax) }, false);
  return (burst: Burst): Promise<Figures> => measure(sender, hosts, burst, false);
}

function printCell(burst: Burst, rounds: ReadonlyMap<string, readonly Figures[]>): void {
  const peer = rounds.get('BullMQ');
  for (const [side, figures] of rounds) {
    const columns = (['medianMs', 'p99Ms', 'cpuMs', 'connections', 'resumed'] as const).map((name) =>
      Math.round(median(figures.map((each) => each[name]))).toLocaleString('en'),
    );
    const ratio = peer && formatValue(median(figures.map(({ medianMs }, at) => medianMs / (peer[at]?.medianMs ?? 0))));
    const repeated = figures.reduce((sum, each) => sum + each.repeated, 0);
    const hosts = burst.hanging === 0 ? burst.hosts : `${burst.hosts} and ${burst.hanging} that hang`;
    console.log(`| ${[hosts, burst.due, burst.responseMs, side, ratio ?? '', ...columns, repeated].join(' | ')} |`);
  }
}

async function listSides(cleanup: AsyncDisposableStack, options: Options): Promise<Map<string, StartSender>> {
  const secrets = createTempDir(cleanup, 'secrets');
  writeFileSync(join(secrets, 'bench'), SECRET);
  const flags = ['--secrets-dir', secrets, '--signature', 'bench'];
  const sides = new Map<string, StartSender>();
  const checkouts = [
    WORKING_TREE,
    ...(options.baseline === undefined ? [] : [openCheckout(cleanup, options.baseline)]),
  ];
  for (const nodes of options.nodeCounts)
    for (const { name, program } of checkouts)
      sides.set(`${name}, ${nodes === 1 ? '1 node' : '3 nodes'}`, (own) => startXcron(own, { nodes, program, flags }));
  if (!options.hasPeers) return sides;
  const redis = findProgram('redis-server');
  if (redis === null) console.log(`skipped ${INSTALL_HINTS.redis}`);
  else {
    const packages = options.packages ?? createTempDir(cleanup, 'bullmq');
    await installPackages(packages, BULLMQ_PACKAGES);
    sides.set('BullMQ', (own) => startBullMqSender(own, redis, packages));
  }
  return sides.set('undici alone', startUndici);
}

export async function benchHosts(args: readonly string[]): Promise<void> {
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  await using cleanup = new AsyncDisposableStack();
  // This comes first, because npm may need the certificates that `trustCertificate` replaces.
  const starters = await listSides(cleanup, options);
  const hosts = await startHosts(cleanup, trustCertificate(cleanup, `*.${DOMAIN}`));
  const sides: [string, (burst: Burst) => Promise<Figures>][] = [];
  for (const [name, start] of starters) sides.push([name, await prepare(cleanup, start, hosts, options)]);
  console.log(
    '| hosts | due | response, ms | sender | median ÷ BullMQ | median, ms | p99, ms | CPU, ms | connections | resumed | repeated |',
  );
  console.log(`${'|---'.repeat(11)}|`);
  for (const burst of options.bursts) {
    const rounds = new Map(sides.map(([name]) => [name, [] as Figures[]]));
    for (let round = 0; round < options.rounds; round += 1)
      for (const [name, run] of round % 2 === 0 ? sides : sides.toReversed()) rounds.get(name)?.push(await run(burst));
    printCell(burst, rounds);
  }
}
