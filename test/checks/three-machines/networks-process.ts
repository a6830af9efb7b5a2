/** Clusters on IPv6, behind NAT and with a blocked link. three-machines.test.ts starts this program in new namespaces. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream';
import { type TestContext, test } from 'node:test';
import type { Execution } from '../../../src/client/responses.ts';
import { waitFor } from '../../harness/wait.ts';
import { Cluster, type Machine } from './cluster.ts';
import { createBridge, createHost, type Host, runShell } from './network.ts';

const NAMES = ['n1', 'n2', 'n3'];
const PORTS = [8000, 4222, 6222];
const CRON = 'cron ./crontab --election-timeout 3s';
const RUNS_MIN = 3;
const HOSTS_FILE = resolve('hosts');

/** Runs a script on a host, or else on the operator's machine, and returns its output. */
async function run(script: string, host?: Host, directory = '.'): Promise<string> {
  const { code, output } = await runShell(script, directory, host);
  assert.equal(code, 0, `${script}\n${output}`);
  return output;
}

/** Packets for `address` go to a hardware address that no host has, so they are lost as behind a firewall. */
const dropPackets = (host: Host, address: string): Promise<string> =>
  run(`ip neighbour replace ${address} lladdr 02:00:00:00:ff:ff dev eth0 nud permanent`, host);

/** A host without IPv4, except on loopback. Each of its commands gets a mount namespace with the test's /etc/hosts. */
async function createIpv6Host(number: number): Promise<Host> {
  const host = await createHost(number);
  await run(`ip -4 address flush dev eth0; ip address add fd00:108::${number}/64 dev eth0 nodad`, host);
  const withNames = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', HOSTS_FILE];
  return { ...host, address: `[fd00:108::${number}]`, enter: [...host.enter, ...withNames] };
}

/** Returns a public address whose ports this process forwards to the host. The host itself cannot reach it. */
async function forwardPorts(host: Host): Promise<string> {
  const address = host.address.replace(/\d+$/, (number) => String(Number(number) + 100));
  await run(`ip address add ${address}/32 dev lo`);
  await dropPackets(host, address);
  for (const port of PORTS) {
    const server = createServer((socket) => pipeline(socket, connect(port, host.address), socket, () => {}));
    await once(server.listen(port, address), 'listening');
  }
  return address;
}

/** Gives `init` the `address` of each host, and starts a crontab on all of them. */
async function startCluster(
  context: TestContext,
  directory: string,
  hosts: readonly { host: Host; address: string }[],
): Promise<Cluster> {
  const cluster = new Cluster(resolve(directory));
  for (const [index, { host, address }] of hosts.entries()) {
    const name = NAMES[index];
    const natsHost = { ...host, address };
    cluster.machines.push({ name, host, natsHost, directory: join(cluster.directory, `machine ${name}`) });
  }
  await cluster.run(`xcron cluster init ${cluster.formatHosts()}; touch runs`);
  for (const machine of cluster.machines) {
    const { name } = machine;
    mkdirSync(machine.directory);
    renameSync(join(cluster.directory, name), join(machine.directory, name));
    const crontab = `# xcron: name=often\n@every 3s echo ${name} >> '${cluster.directory}/runs'\n`;
    writeFileSync(join(machine.directory, 'crontab'), crontab);
    cluster.start(machine, CRON);
  }
  context.after(() => Promise.all(cluster.machines.map((machine) => cluster.kill(machine))));
  await cluster.findLeader();
  return cluster;
}

const readLog = ({ directory }: Machine): string => readFileSync(join(directory, 'xcron.log'), 'utf8');
const runDoctor = ({ name, host, directory }: Machine): Promise<string> =>
  run(`xcron doctor --config ${name}/xcron.toml`, host, directory);

/** `operator` is the host from which the cluster is paused, at the addresses that `init` was given. */
async function assertLineRunsOnce(cluster: Cluster, operator?: Host): Promise<void> {
  const countCommands = () => readFileSync(join(cluster.directory, 'runs'), 'utf8').split('\n').length - 1;
  await waitFor(
    () => countCommands() >= RUNS_MIN,
    () => cluster.machines.map(readLog).join('\n'),
  );
  await run('. operator/env; xcron cluster pause', operator, cluster.directory);
  let runs: readonly Execution[] = [];
  await waitFor(
    async () => {
      const page = await cluster.call<{ items: Execution[] }>(
        cluster.machines[0],
        '/v1/tasks/key:cron:often/executions',
      );
      runs = page.items;
      return runs.filter(({ state }) => state === 'succeeded').length === countCommands();
    },
    () => `${countCommands()} commands for ${JSON.stringify(runs)}`,
  );
  assert.equal(new Set(runs.map((one) => one.scheduled_at)).size, runs.length);
}

createBridge();

test('three hosts whose names have only IPv6 addresses', async (context) => {
  await run('ip address add fd00:108::254/64 dev bridge0 nodad');
  const lines = NAMES.map((name, index) => `fd00:108::${index + 1} ${name}.ipv6.test\n`);
  writeFileSync(HOSTS_FILE, `127.0.0.1 localhost\n${lines.join('')}`);
  const hosts = await Promise.all(
    NAMES.map(async (name, index) => ({ host: await createIpv6Host(index + 1), address: `${name}.ipv6.test` })),
  );
  const cluster = await startCluster(context, 'ipv6', hosts);
  const [first] = cluster.machines;
  await context.test('run a line once, and the API responds at the names', async () =>
    assertLineRunsOnce(cluster, await createIpv6Host(4)),
  );
  await context.test('doctor recognizes the node', async () => {
    const output = await runDoctor(first);
    assert.match(output, /an xcron node is already running/);
    assert.doesNotMatch(output, /only IPv6/);
  });
  await context.test('with the settings of an earlier init, doctor names the setting to change', async () => {
    await cluster.stop(first);
    await run(`sed -i 's/^http_host = .*/http_host = "0.0.0.0"/' n1/xcron.toml`, undefined, first.directory);
    cluster.start(first, CRON);
    await waitFor(
      () => readLog(first).includes('listens on https://0.0.0.0:8000'),
      () => readLog(first),
    );
    const output = await runDoctor(first);
    assert.match(output, /an xcron node is already running/);
    assert.match(output, /n1.ipv6.test has only IPv6 addresses.*set http_host = "::"/);
  });
});

test('three hosts behind NAT, which cannot reach their own public addresses', async (context) => {
  const hosts = await Promise.all(
    [11, 12, 13].map(async (number) => {
      const host = await createHost(number);
      return { host, address: await forwardPorts(host) };
    }),
  );
  const cluster = await startCluster(context, 'nat', hosts);
  const [first, second] = cluster.machines;
  await context.test('run a line once', () => assertLineRunsOnce(cluster));
  await context.test('each node uses its own NATS server', () => {
    for (const machine of cluster.machines) assert.match(readLog(machine), /127\.0\.0\.1:4222.*connected to NATS/);
  });
  await context.test('doctor recognizes the node, and blames only the machine that is down', async () => {
    await cluster.stop(second);
    await waitFor(
      () => readLog(first).includes(`${second.natsHost.address}:4222`) && readLog(first).includes('no contact with n2'),
      () => readLog(first),
    );
    const output = await runDoctor(first);
    assert.match(output, /an xcron node is already running/);
    assert.ok(output.includes(`${second.natsHost.address}:4222`), output);
    assert.doesNotMatch(output, new RegExp(`${first.natsHost.address}|127.0.0.1|the link between`));
  });
});

test('a node whose link to the leader is blocked names the link, until it is open again', async (context) => {
  const hosts = await Promise.all([21, 22, 23].map(createHost));
  const cluster = await startCluster(
    context,
    'link',
    hosts.map((host) => ({ host, address: host.address })),
  );
  const leader = await cluster.findLeader();
  const [cutOff] = cluster.machines.filter((machine) => machine !== leader);
  let warnings: readonly string[] = [];
  const isLinkNamed = async (): Promise<boolean> => {
    ({ warnings = [] } = await cluster.call<{ warnings?: string[] }>(cutOff, '/readyz'));
    const link = `the link between ${cutOff.host.address} and ${leader.host.address} is blocked: open ports 4222 and 6222`;
    return warnings.some((warning) => warning.includes(link));
  };
  await dropPackets(cutOff.host, leader.host.address);
  await dropPackets(leader.host, cutOff.host.address);
  await waitFor(isLinkNamed, () => warnings.join('\n'));
  context.diagnostic(warnings.join('\n'));

  for (const { host } of [cutOff, leader]) await run('ip neighbour flush dev eth0 nud permanent', host);
  await cluster.findLeader();
  await waitFor(
    async () => !(await isLinkNamed()),
    () => warnings.join('\n'),
  );
});
