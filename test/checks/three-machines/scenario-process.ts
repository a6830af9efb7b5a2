/** The steps of three-machines.test.ts, which starts this program in new namespaces and in an empty directory. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Execution } from '../../../src/client/responses.ts';
import { openSink } from '../../harness/sink.ts';
import { sleep, until } from '../../harness/wait.ts';
import { Cluster, type Machine } from './cluster.ts';
import { Load, TASK_BODY } from './load.ts';
import { createBridge, createHost, OPERATOR_ADDRESS, runShell, startCapture } from './network.ts';

const CLUSTER_PORTS = [8000, 4222, 6222];
const CRON = 'cron ./crontab';
const LINES = ['often', 'minutely'];
const MINUTE_MS = 60_000;
const CONTROL_TEXT = 'a-text-that-the-capture-must-see';
/** Longer than a leader waits for a silent node, and than NATS waits for a silent route. */
const CUT_OFF_MS = 8_000;

const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const readLines = (file: string): string[] => readFileSync(file, 'utf8').split('\n').slice(0, -1);

/** Gives every machine the same crontab. Its lines record their runs in the cluster's directory. */
function writeCrontabs({ directory, machines }: Cluster): void {
  const crontab = `# xcron: name=often
@every 3s echo ran >> '${directory}/often'
# xcron: name=minutely
* * * * * echo ran >> '${directory}/minutely'
`;
  for (const name of LINES) writeFileSync(join(directory, name), '', { flag: 'a' });
  for (const machine of machines) writeFileSync(join(machine.directory, 'crontab'), crontab);
}

async function restart(cluster: Cluster, load: Load, machine: Machine): Promise<void> {
  await cluster.stop(machine);
  cluster.start(machine, CRON);
  await cluster.findLeader();
  await load.waitForWrite(machine);
}

async function restartInTurn(cluster: Cluster, load: Load, context: TestContext): Promise<void> {
  const fromMs = performance.now();
  const repeats = load.countRepeats();
  for (const machine of cluster.machines) await restart(cluster, load, machine);
  await load.waitForCallbacks();
  assert.equal(load.countRepeats(), repeats);
  context.diagnostic(`the longest pause of writes was ${formatSeconds(load.findLongestPauseMs(fromMs))}`);
}

interface Fault {
  begin(leader: Machine): Promise<void> | void;
  end(leader: Machine): Promise<void> | void;
}

async function failOver(cluster: Cluster, load: Load, context: TestContext, fault: Fault): Promise<void> {
  const leader = await cluster.findLeader();
  const others = cluster.machines.filter((machine) => machine !== leader);
  await fault.begin(leader);
  const times = await Promise.all(others.map((machine) => load.waitForWrite(machine)));
  context.diagnostic(`writes resumed on the two other nodes after ${times.map(formatSeconds).join(' and ')}`);
  await fault.end(leader);
  await cluster.findLeader();
  await load.waitForWrite(leader);
  await load.waitForCallbacks();
}

async function testFaults(cluster: Cluster, load: Load, suite: TestContext): Promise<void> {
  await suite.test('restarting all three in turn loses and repeats nothing', (context) =>
    restartInTurn(cluster, load, context),
  );
  await suite.test("killing the processes of the leader's host loses nothing", (context) =>
    failOver(cluster, load, context, {
      begin: (leader) => cluster.kill(leader),
      end: (leader) => cluster.start(leader, CRON),
    }),
  );
  await suite.test("cutting off the leader's host loses nothing", (context) =>
    failOver(cluster, load, context, {
      begin: (leader) => leader.host.cutOff(),
      end: (leader) => sleep(CUT_OFF_MS).then(leader.host.reconnect),
    }),
  );
}

async function testCreateTask(cluster: Cluster, { host }: Machine): Promise<void> {
  const sink = await openSink(undefined, OPERATOR_ADDRESS);
  const task = `{"type":2,"format":"'$(($(date +%s)+1))'","callback":{"url":"${sink.url}","body":"${TASK_BODY}"}}`;
  const output = await cluster.run(`. operator/env
    curl --cacert operator/ca.pem -H "authorization: Bearer $XCRON_API_TOKEN" -H 'content-type: application/json' \
      https://${host.address}:8000/xcron/createTask -d '${task}'`);
  await until(
    () => sink.received.some(({ body }) => body.includes(TASK_BODY)),
    () => output,
  );
}

async function testRefusals(cluster: Cluster, { host }: Machine): Promise<void> {
  const curl = `curl --silent --include --cacert operator/ca.pem https://${host.address}:8000`;
  assert.match(await cluster.run(`${curl}/v1/tasks`), /^HTTP\/1.1 401/);
  const nats = `nats --server tls://${host.address}:4222 --tlsca operator/ca.pem request xcron.xcron.ops.read.status ''`;
  assert.match((await runShell(nats, cluster.directory)).output, /Authorization Violation/i);
}

/** A line ran once for each succeeded run. It may also have run for an `unknown` one, whose runner met a fault. */
async function testCrontab(cluster: Cluster, context: TestContext): Promise<void> {
  const countCommands = (line: string) => readLines(join(cluster.directory, line)).length;
  await until(
    () => LINES.every((line) => countCommands(line) > 0),
    () => 'a line has not run',
    2 * MINUTE_MS,
  );
  await cluster.run('. new/operator/env; xcron cluster pause');
  for (const line of LINES) {
    let runs: readonly Execution[] = [];
    const count = (state: string) => runs.filter((run) => run.state === state).length;
    const describe = () =>
      `${line}: ${countCommands(line)} commands, ${runs.length} runs, ${count('succeeded')} succeeded`;
    await until(async () => {
      runs = await cluster.listRuns(line);
      const surplus = countCommands(line) - count('succeeded');
      return surplus >= 0 && surplus <= count('unknown');
    }, describe);
    assert.equal(new Set(runs.map((run) => run.scheduled_at)).size, runs.length);
    context.diagnostic(describe());
  }
}

/** The new machine has another address, so the other nodes need new files too. */
async function replaceMachine(cluster: Cluster, load: Load): Promise<void> {
  const [n1, n2, lost] = cluster.machines;
  lost.host.cutOff();
  await cluster.kill(lost);
  const host = await createHost(4);
  const n3 = { name: lost.name, host, natsHost: host, directory: join(cluster.directory, 'new machine') };
  cluster.machines[2] = n3;
  await cluster.run(`xcron cluster init --from operator --dir new ${cluster.formatHosts()}
    mkdir '${n3.directory}'; mv new/n3 '${n3.directory}'`);
  writeCrontabs(cluster);
  cluster.start(n3, CRON);
  await cluster.findLeader();
  for (const machine of [n1, n2]) {
    await cluster.run(`cp new/${machine.name}/* '${machine.directory}/${machine.name}'`);
    await restart(cluster, load, machine);
  }
  await load.waitForWrite(n3);
  assert.match(
    await cluster.run('. new/operator/env; xcron cluster members'),
    new RegExp(`n3 +voter +\\S+ +yes .*${host.address}`),
  );
}

createBridge();

test('each node runs its own NATS server', async (suite) => {
  const cluster = new Cluster(resolve('own'));
  const stopCapture = await startCapture(resolve('bridge.pcap'));
  const nextSteps = await cluster.init(1, 'own');
  const [n1, n2] = cluster.machines;
  writeCrontabs(cluster);
  // After the first restarts, all three run the crontab.
  for (const machine of cluster.machines) cluster.start(machine, machine === n1 ? 'serve' : CRON);
  await cluster.findLeader();
  await cluster.run('. operator/env; xcron cluster set-retention --runs 1000');

  await suite.test('a createTask callback arrives', () => testCreateTask(cluster, n1));
  await suite.test('NATS and the API refuse a client without credentials', () => testRefusals(cluster, n1));
  await suite.test('the NATS request that init prints transfers the leadership', async () => {
    const before = await cluster.findLeader();
    const commands = nextSteps.match(/^ +(?:\. |xcron cluster status|nats request ).*$/gm) ?? [];
    const output = await cluster.run(commands.join('\n'));
    assert.notEqual((await cluster.findLeader()).name, before.name, output);
  });
  const load = await Load.start(cluster);
  await testFaults(cluster, load, suite);
  await suite.test('a lost machine is replaced', () => replaceMachine(cluster, load));
  await load.stop();
  suite.diagnostic(
    `${load.acknowledged.length} acknowledged writes, ${load.countRepeats()} callbacks repeated by faults`,
  );
  await suite.test('the crontab has run each line once', (context) => testCrontab(cluster, context));

  await suite.test("no task body or secret crosses the cluster's ports in plain text", async () => {
    for (const port of CLUSTER_PORTS)
      await runShell(`echo ${CONTROL_TEXT} > /dev/tcp/${n2.host.address}/${port}; sleep 0.2`, '.', n1.host);
    const readPackets = await stopCapture();
    assert.ok(readPackets(Number(new URL(load.sink.url).port)).includes(TASK_BODY), 'the callbacks use plain HTTP');
    const secrets = ['api-token', 'cluster-secret', 'nats-seed'].map((file) => cluster.readOperatorFile(file));
    for (const port of CLUSTER_PORTS) {
      const packets = readPackets(port);
      assert.ok(packets.includes(CONTROL_TEXT), `the capture misses plain text on port ${port}`);
      // Every NATS message has its subject, however its payload is encoded.
      for (const text of [TASK_BODY, 'xcron.xcron.', ...secrets])
        assert.ok(!packets.includes(text), `${port}: ${text}`);
    }
  });
  for (const machine of cluster.machines) await cluster.stop(machine);
});

test('for comparison, the NATS servers have hosts of their own, which never fail', async (suite) => {
  const cluster = new Cluster(resolve('separate'));
  await cluster.init(11, 'separate');
  writeCrontabs(cluster);
  for (const machine of cluster.machines) cluster.start(machine, CRON);
  await cluster.findLeader();
  const load = await Load.start(cluster);
  await testFaults(cluster, load, suite);
  await load.stop();
});
