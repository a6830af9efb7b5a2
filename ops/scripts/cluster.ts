/**
 * `npm run cluster`: starts a NATS server and three nodes on this machine, to try out and to kill. One Ctrl-C ends all
 * of them.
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
import { commandLine, ensureBuilt } from '../../src/cli/launch/build.mjs';
import { nodeFlags } from '../../src/cli/launch/runtime.mjs';
import { prettyPrintLogLine } from '../../src/cli/serve/node-log.ts';
import { readFlags, USAGE } from './cluster-flags.ts';
import { type NatsServer, startNatsServer } from './nats-server.ts';
import { ensureSystemTools, NATS_SERVER, thisMachine } from './system-tools.ts';

const flags = readFlags(process.argv.slice(2));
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
/** Loaded into each node, so that it ends when this process is gone, even if this process was killed. */
const FOLLOW = fileURLToPath(new URL('../../src/cli/launch/follow-launcher.cjs', import.meta.url));
const READY_MS_MAX = 60_000;
const EXIT_USAGE = 2;

/** Exists only while the node runs, because another process may get the same number afterwards. */
const pidFileOf = (nodeId: string): string => join(DIRECTORY, `${nodeId}.pid`);

const say = (who: string, line: string): void => console.log(`${who.padEnd(4)} ${line}`);

const serving = ({ nodeId, port }: DevNode, natsUrl: string): readonly string[] => [
  ...['serve', '--node-id', nodeId, '--http-port', String(port), '--data-dir', join(DIRECTORY, nodeId)],
  ...['--cluster', 'demo', '--nats-url', natsUrl, '--peers', NODES.map((node) => node.nodeId).join(',')],
];

function startNode(node: DevNode, natsUrl: string): ChildProcess {
  const { nodeId } = node;
  const child = spawn(
    process.execPath,
    [...nodeFlags(['serve']), '--require', FOLLOW, commandLine(ROOT), ...serving(node, natsUrl)],
    {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true,
      env: { ...process.env, XCRON_FOLLOW_LAUNCHER: '1' },
    },
  );
  // Shows only the log, from stderr. What a node prints to stdout are the first steps with a single node, not with a
  // cluster.
  createInterface({ input: child.stderr as NodeJS.ReadableStream }).on('line', (line) =>
    say(nodeId, line.startsWith('{') ? prettyPrintLogLine(line) : line),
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

async function allReady(isOver: () => boolean): Promise<boolean> {
  const untilMs = Date.now() + READY_MS_MAX;
  while (!isOver() && Date.now() < untilMs) {
    if ((await Promise.all(NODES.map(({ port }) => isReady(port)))).every(Boolean)) return true;
    await new Promise((looked) => setTimeout(looked, 100));
  }
  return false;
}

function sayFirstSteps(natsUrl: string): void {
  const [first, second, third] = NODES.map(({ port }) => `http://127.0.0.1:${port}`);
  const leader = `$(curl -s ${second}/v1/cluster | sed 's/.*"leader_id":"\\([^"]*\\)".*/\\1/')`;
  const task = `{"schedule":"'$(($(date +%s)+15))'","callback":{"url":"http://127.0.0.1:9000/","body":{"hello":"cluster"}}}`;
  for (const line of [
    '',
    `Three nodes run on ${first}, ${second} and ${third}, connected through ${natsUrl}.`,
    `Their data is in ${DIRECTORY}. Ctrl-C ends all of them.`,
    `Dashboards: ${[first, second, third].map((url) => `${url}/`).join('  ')}`,
    'Run "npx --no -- xcron listen" in a second terminal, then paste these lines into a third. They create a task on one node, read it',
    'on another, and kill the leader before the task is due in 15 seconds. The callback comes anyway.',
    `  curl ${first}/v1/tasks -H 'content-type: application/json' -d '${task}'`,
    `  curl ${second}/v1/tasks`,
    `  kill -9 $(cat ${DIRECTORY}/${leader}.pid)`,
    '',
  ])
    console.log(line);
}

const isTaken = (port: number): Promise<boolean> =>
  new Promise((known) => {
    const socket = connect({ port, host: '127.0.0.1' });
    socket.once('connect', () => {
      socket.destroy();
      known(true);
    });
    socket.once('error', () => known(false));
  });

async function run(): Promise<number> {
  for (const { nodeId, port } of NODES) {
    if (!(await isTaken(port))) continue;
    console.error(`xcron: port ${port} for node ${nodeId} is in use; choose other ports with --first-port`);
    return EXIT_USAGE;
  }
  let stopping = false;
  const { promise: told, resolve } = Promise.withResolvers<void>();
  const stop = (): void => {
    stopping = true;
    resolve();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, stop);
  // If the terminal is closed, the next line cannot be written. Everything that was started here still has to end.
  for (const output of [process.stdout, process.stderr]) output.on('error', stop);
  await ensureBuilt(ROOT, thisMachine.say);
  mkdirSync(DIRECTORY, { recursive: true });
  const nats: NatsServer = await startNatsServer((await isTaken(NATS_PORT)) ? {} : { port: NATS_PORT });
  say('nats', `nats-server listens on ${nats.url}`);
  const nodes = NODES.map((node) => ({ node, child: startNode(node, nats.url) }));
  let wasKilled = false;
  const ends = nodes.map(async ({ node, child }) => {
    const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
    rmSync(pidFileOf(node.nodeId), { force: true });
    wasKilled ||= signal !== null;
    const again =
      signal === null ? '' : `; start it again with: npx --no -- xcron ${serving(node, nats.url).join(' ')}`;
    if (!stopping) say(node.nodeId, `ended (${signal ?? `exit ${code}`})${again}`);
    return code ?? 0;
  });
  void Promise.all(ends).then(() => {
    if (!wasKilled) stop();
    else if (!stopping) say('nats', 'still runs for nodes that you start again; Ctrl-C ends it');
  });
  if (await allReady(() => stopping)) sayFirstSteps(nats.url);
  await told;
  for (const { child } of nodes) child.kill('SIGTERM');
  const codes = await Promise.all(ends);
  await nats.kill('SIGTERM');
  return Math.max(...codes);
}

process.exitCode = (await ensureSystemTools([NATS_SERVER], thisMachine, 'a cluster needs')) ? await run() : EXIT_USAGE;
