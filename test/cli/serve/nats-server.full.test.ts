import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { findNatsServer } from '../../../src/server/nats-server-program.ts';
import { tryCreateTask, YEARLY_TASK } from '../../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../../harness/node-process.ts';
import { reservePortRange } from '../../harness/ports.ts';
import { runXcron } from '../../harness/run-xcron.ts';
import { until } from '../../harness/wait.ts';

const program = findNatsServer(process.env);
const environment = { PATH: process.env.PATH ?? '', XCRON_NATS_SERVER: program.ok ? program.value.file : '' };
const root = mkdtempSync(join(tmpdir(), 'xcron-nats-server-'));
after(() => removeOwn(root));

/** Writes a folder for each machine of a cluster. */
async function prepareMachines(count: number, extraConfig = '') {
  const firstPort = await reservePortRange(2 * count);
  const ports = Array.from({ length: count }, (_, at) => firstPort + 2 * at);
  const routes = ports.map((port) => `"nats://127.0.0.1:${port + 1}"`);
  return ports.map((port) => {
    const folder = mkdtempSync(join(root, 'a machine '));
    const config = join(folder, 'nats-server.conf');
    const cluster = `cluster { name: test, listen: "127.0.0.1:${port + 1}", routes: [${routes}] }`;
    writeFileSync(config, `listen: "127.0.0.1:${port}"\nlog_file: "log"\n${cluster}\n${extraConfig}`);
    const urls = [port, ...ports.filter((other) => other !== port)].map((one) => `127.0.0.1:${one}`);
    const identity = ['--node-id', `n${port}`, '--peers', ports.map((one) => `n${one}`).join()];
    const flags = [...identity, '--nats-server-config', config, '--nats-url', urls.join()];
    return { port, config, flags, data: join(folder, 'data') };
  });
}
type Machine = Awaited<ReturnType<typeof prepareMachines>>[number];

async function prepareMachine(extraConfig?: string): Promise<Machine> {
  const [machine] = await prepareMachines(1, extraConfig);
  assert.ok(machine);
  return machine;
}

async function start(t: TestContext, { data, flags }: Machine): Promise<NodeProcess> {
  const node = await startNodeProcess(data, { flags, environment });
  t.after(() => node.kill('SIGKILL'));
  return node;
}

const run = (command: string, { data, flags }: Machine, variables = {}) =>
  runXcron([command, '--http-port', '0', '--data-dir', data, ...flags], { ...environment, ...variables });

/** The server and its watchdog. The server is the leader of their process group. */
const listProcesses = ({ config }: Machine) =>
  execFileSync('ps', ['-Aww', '-o', 'pid=,pgid=,args='], { encoding: 'utf8' })
    .split('\n')
    .filter((line) => line.includes(`-c ${config} --log=`))
    .map((line) => line.trim().split(/ +/, 2).map(Number));
const findServer = (machine: Machine) => listProcesses(machine).find(([pid, group]) => pid === group)?.[0];

const listConnections = (node: NodeProcess): number[] =>
  [...node.output().matchAll(/:(\d+)","msg":"connected to NATS"/g)].map(([, port]) => Number(port));

test('a node restarts after kill -9, keeps its server from a second process, and stops it', async (t) => {
  const machine = await prepareMachine();
  await (await start(t, machine)).kill('SIGKILL');
  const node = await start(t, machine);
  const server = findServer(machine);
  assert.ok(server);
  const second = await run('serve', machine);
  assert.equal(second.code, 2);
  assert.match(second.output, /address already in use.*running already/);
  assert.equal(findServer(machine), server);
  assert.equal(await node.kill('SIGTERM'), 0);
  assert.doesNotMatch(node.output(), /no connection to a NATS server|nats-server has exited/);
  assert.deepEqual(listProcesses(machine), []);
});

test('nodes use their own servers, and return to them after a restart', async (t) => {
  const machines = await prepareMachines(3);
  const nodes = await Promise.all(machines.map((machine) => start(t, machine)));
  assert.deepEqual(
    nodes.map(listConnections),
    machines.map(({ port }) => [port]),
  );
  const [machine] = machines;
  const [node] = nodes;
  assert.ok(machine && node);
  const server = findServer(machine);
  assert.ok(server);
  process.kill(server, 'SIGKILL');
  await until(() => listConnections(node).length > 1 && listConnections(node).at(-1) === machine.port, node.output);
  await until(async () => (await tryCreateTask(node.url, YEARLY_TASK)).status === 201, node.output);
  await Promise.all(nodes.map((one) => one.kill('SIGKILL')));
  await until(
    () => machines.flatMap(listProcesses).length === 0,
    () => 'a server has outlived its node',
  );
});

test('a route port that is in use ends the start', async (t) => {
  const machine = await prepareMachine();
  const stranger = createServer((socket) => socket.destroy()).listen(machine.port + 1, '127.0.0.1');
  t.after(() => stranger.close());
  await once(stranger, 'listening');
  const { code, output } = await run('serve', machine);
  assert.equal(code, 2);
  assert.match(output, new RegExp(`${machine.port + 1}.*address already in use.*systemctl disable`));
});

test('the server gets no variables of the node, and its errors quote no configuration', async () => {
  const machine = await prepareMachine('authorization { token: $XCRON_API_TOKEN }');
  const { code, output } = await run('serve', machine, { XCRON_API_TOKEN: 'a'.repeat(32) });
  assert.equal(code, 2);
  assert.match(output, /nats-server cannot start: .*\(not shown\) on line 4/);
  assert.match(output, /check it with: cd '.*a machine \w+' && \S+ -t -c nats-server\.conf/);
});

test('a missing configuration file ends the start', async () => {
  const machine = await prepareMachine();
  rmSync(machine.config);
  assert.match((await run('serve', machine)).output, /nats_server_config = .* does not exist/);
});

test('serve and doctor say how to install a missing or an old program', async () => {
  const machine = await prepareMachine();
  const old = join(root, 'old');
  writeFileSync(old, '#!/bin/sh\necho nats-server: v2.1.9\n', { mode: 0o700 });
  const missing = await run('serve', machine, { XCRON_NATS_SERVER: join(root, 'missing') });
  assert.match(missing.output, /missing was not found: .*apt install nats-server/);
  const doctor = await run('doctor', machine, { XCRON_NATS_SERVER: old });
  assert.match(doctor.output, /failed +nats-server .*2\.1\.9 is too old: install version 2\.2/);
  assert.deepEqual([missing.code, doctor.code], [2, 2]);
});
