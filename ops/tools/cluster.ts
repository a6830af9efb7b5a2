/**
 * `npm run cluster`: starts a NATS server and three nodes on this machine, for experiments such as killing the leader.
 * Ctrl-C stops all of them.
 *
 *   npm run cluster -- --first-port 9001 --nats-port 4333 --data-dir elsewhere
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { NATS_PING_SETTINGS } from '../../src/cli/cluster/init-templates.ts';
import { commandLine, ensureBuilt } from '../../src/cli/launch/build.mjs';
import { nodeFlags } from '../../src/cli/launch/runtime.mjs';
import { shellQuote } from '../../src/lib/text/shell-quote.ts';
import { prettyPrintLogLine } from '../../src/server/node-log.ts';
import { parseClusterFlags, USAGE } from './cluster-flags.ts';
import { type NatsServer, startNatsServer } from './nats-server.ts';
import { ensureSystemTools, localMachine, NATS_SERVER } from './system-tools.ts';

const flags = parseClusterFlags(process.argv.slice(2));
if (flags === null || typeof flags === 'string') {
  if (flags === null) console.log(USAGE);
  else console.error(`xcron: ${flags}\n${USAGE}`);
  process.exit(flags === null ? 0 : 2);
}
const { firstPort: FIRST_PORT, directory: DIRECTORY, natsPort: NATS_PORT } = flags;
interface DevNode {
  readonly nodeId: string;
  readonly port: number;
}
const NODES: readonly DevNode[] = [0, 1, 2].map((at) => ({ nodeId: `n${at + 1}`, port: FIRST_PORT + at }));
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Preloaded into each node, so that the node exits with this process, even if this process is killed. */
const PARENT_WATCHER = fileURLToPath(new URL('../../src/cli/launch/follow-launcher.cjs', import.meta.url));
const READY_MS_MAX = 60_000;
const EXIT_USAGE = 2;

/** The PID file exists only while the node runs, because the PID may be reused afterwards. */
const pidFileOf = (nodeId: string): string => join(DIRECTORY, `${nodeId}.pid`);

const print = (source: string, line: string): void => console.log(`${source.padEnd(4)} ${line}`);

const serveArgs = ({ nodeId, port }: DevNode, natsUrl: string): readonly string[] => [
  ...['serve', '--node-id', nodeId, '--http-port', String(port), '--data-dir', join(DIRECTORY, nodeId)],
  ...['--cluster', 'demo', '--nats-url', natsUrl, '--peers', NODES.map((node) => node.nodeId).join(',')],
];

function startNode(node: DevNode, natsUrl: string): ChildProcess {
  const { nodeId } = node;
  const child = spawn(
    process.execPath,
    [...nodeFlags(['serve']), '--require', PARENT_WATCHER, commandLine(ROOT), ...serveArgs(node, natsUrl)],
    {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true,
      env: { ...process.env, XCRON_FOLLOW_LAUNCHER: '1' },
    },
  );
  // Show only the log on stderr. A node's stdout has getting-started hints for a single node, which do not apply to a
  // cluster.
  createInterface({ input: child.stderr as NodeJS.ReadableStream }).on('line', (line) =>
    print(nodeId, line.startsWith('{') ? prettyPrintLogLine(line) : line),
  );
  (child.stdout as NodeJS.ReadableStream).resume();
  writeFileSync(pidFileOf(nodeId), `${child.pid}\n`);
  return child;
}

async function isReady(port: number): Promise<boolean> {
  try {
    return (await fetch(`http://127.0.0.1:${port}/readyz`)).ok;
  } catch {
    return false;
  }
}

async function waitUntilReady(isStopping: () => boolean): Promise<boolean> {
  const untilMs = Date.now() + READY_MS_MAX;
  while (!isStopping() && Date.now() < untilMs) {
    if ((await Promise.all(NODES.map(({ port }) => isReady(port)))).every(Boolean)) return true;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  return false;
}

function printFirstSteps(natsUrl: string): void {
  const [first, second, third] = NODES.map(({ port }) => `http://127.0.0.1:${port}`);
  const leader = `$(curl -s ${second}/v1/cluster | sed 's/.*"leader_id":"\\([^"]*\\)".*/\\1/')`;
  const task = `{"schedule":"'$(($(date +%s)+15))'","callback":{"url":"http://127.0.0.1:9000/","body":{"hello":"cluster"}}}`;
  for (const line of [
    '',
    `Three nodes run on ${first}, ${second} and ${third}, connected through ${natsUrl}.`,
    `Their data is in ${DIRECTORY}. Ctrl-C ends all of them.`,
    `Dashboards: ${[first, second, third].map((url) => `${url}/`).join('  ')}`,
    `For xcron commands: export XCRON_SERVER=${first},${second},${third}`,
    'Run "npx --no -- xcron listen" in a second terminal, then paste these lines into a third. They create a task on one node, read it',
    'on another, and kill the leader before the task is due in 15 seconds. The callback comes anyway.',
    `  curl ${first}/v1/tasks -H 'content-type: application/json' -d '${task}'`,
    `  curl ${second}/v1/tasks`,
    `  kill -9 $(cat ${shellQuote(DIRECTORY)}/${leader}.pid)`,
    '',
  ])
    console.log(line);
}

const isPortInUse = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1' });
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });

async function run(): Promise<number> {
  for (const { nodeId, port } of NODES) {
    if (!(await isPortInUse(port))) continue;
    console.error(`xcron: port ${port} for node ${nodeId} is in use; choose other ports with --first-port`);
    return EXIT_USAGE;
  }
  let stopping = false;
  const { promise: stopRequested, resolve } = Promise.withResolvers<void>();
  const stop = (): void => {
    stopping = true;
    resolve();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, stop);
  // Writing fails once the terminal is closed. The child processes still have to be stopped.
  for (const output of [process.stdout, process.stderr]) output.on('error', stop);
  await ensureBuilt(ROOT, localMachine.print);
  mkdirSync(DIRECTORY, { recursive: true });
  const natsConfig = join(DIRECTORY, 'nats-pings.conf');
  writeFileSync(natsConfig, `${NATS_PING_SETTINGS}\n`);
  const nats: NatsServer = await startNatsServer({
    flags: ['-c', natsConfig],
    ...((await isPortInUse(NATS_PORT)) ? {} : { port: NATS_PORT }),
  });
  print('nats', `nats-server listens on ${nats.url}`);
  const nodes = NODES.map((node) => ({ node, child: startNode(node, nats.url) }));
  let wasKilled = false;
  const exits = nodes.map(async ({ node, child }) => {
    const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
    rmSync(pidFileOf(node.nodeId), { force: true });
    wasKilled ||= signal !== null;
    const restartHint =
      signal === null
        ? ''
        : `; start it again with: npx --no -- xcron ${serveArgs(node, nats.url).map(shellQuote).join(' ')}`;
    if (!stopping) print(node.nodeId, `ended (${signal ?? `exit ${code}`})${restartHint}`);
    return code ?? 0;
  });
  void Promise.all(exits).then(() => {
    if (!wasKilled) stop();
    else if (!stopping) print('nats', 'still runs for nodes that you start again; Ctrl-C ends it');
  });
  if (await waitUntilReady(() => stopping)) printFirstSteps(nats.url);
  await stopRequested;
  const stopNodes = (): void => {
    for (const { child } of nodes) child.kill('SIGTERM');
  };
  stopNodes();
  // A second Ctrl-C ends the nodes that still wait for their callbacks.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, stopNodes);
  const codes = await Promise.all(exits);
  await nats.kill('SIGTERM');
  return Math.max(...codes);
}

process.exitCode = (await ensureSystemTools([NATS_SERVER], localMachine, 'a cluster needs')) ? await run() : EXIT_USAGE;
