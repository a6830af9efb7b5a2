/** Changes one running cluster in every way that the manual describes. three-machines.test.ts starts this program. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from 'node:tls';
import type { Execution } from '../../../src/client/responses.ts';
import { sleep, until } from '../../harness/wait.ts';
import { Cluster, type Machine } from './cluster.ts';
import { Load } from './load.ts';
import { createMachine, readBlocks, runAsOperator, runOnMachine } from './manual.ts';
import { createBridge, runShell } from './network.ts';

const RELEASED_CLI = [process.execPath, process.env.RELEASED_CLI ?? assert.fail('RELEASED_CLI is not set')];
const LINE = 'often';
const WRITE_INTERVAL_MS = 400;
/** Under this date, `init` writes a cert.pem that expires in a minute. */
const ALMOST_FIVE_YEARS_AGO = `-${1_826 * 86_400 - 60}`;

// Up to six nodes share the cores, and the manual advises this timeout for nodes that are short of CPU.
process.env.XCRON_ELECTION_TIMEOUT = '3s';
createBridge();
const cluster = new Cluster(resolve('changes'));
const commandsFile = join(cluster.directory, 'commands');
const load = await Load.start(cluster, WRITE_INTERVAL_MS);

const countCommands = (): number => (existsSync(commandsFile) ? readFileSync(commandsFile, 'utf8').length : 0);
const findMachine = (name: string): Machine => cluster.machines.find((one) => one.name === name) ?? assert.fail(name);
const readCertificate = ({ directory, name }: Machine, file: string): X509Certificate =>
  new X509Certificate(readFileSync(join(directory, name, file)));
const keepNewOperatorFolder = (): Promise<string> => runAsOperator(cluster, readBlocks('Change the machines')[0]);
const waitUntilReady = (machine: Machine): Promise<void> =>
  runOnMachine(machine, `xcron wait --config ${machine.name}/xcron.toml`);

function start(machine: Machine, flags = '', program?: readonly string[]): void {
  writeFileSync(join(machine.directory, 'crontab'), `# xcron: name=${LINE}\n@every 3s echo >> '${commandsFile}'\n`);
  cluster.start(machine, `cron ./crontab ${flags}`.trim(), program);
}

async function restart(machine: Machine): Promise<void> {
  await cluster.stop(machine);
  start(machine);
  await waitUntilReady(machine);
}

async function stopPermanently(machine: Machine): Promise<void> {
  await cluster.stop(machine);
  cluster.machines.splice(cluster.machines.indexOf(machine), 1);
}

/** Waits until the line has run again, and has run one command for each succeeded run that `isCounted` accepts. */
async function checkCrontab(earlierCommands = 0, isCounted = (_: Execution) => true): Promise<readonly Execution[]> {
  const before = countCommands();
  let runs: readonly Execution[] = [];
  const countSucceeded = (): number => runs.filter((run) => run.state === 'succeeded' && isCounted(run)).length;
  await until(
    async () => {
      await sleep(WRITE_INTERVAL_MS);
      if (countCommands() === before) return false;
      // The runs are read first, so the numbers can never be equal after a run has started two commands.
      runs = await cluster.listRuns(LINE);
      return countCommands() - earlierCommands === countSucceeded();
    },
    () => `${countCommands() - earlierCommands} commands for ${countSucceeded()} succeeded of ${runs.length} runs`,
  );
  assert.equal(new Set(runs.map((run) => run.scheduled_at)).size, runs.length);
  return runs;
}

async function checkWrites(): Promise<void> {
  await cluster.findLeader();
  for (const machine of cluster.machines) await load.waitForWrite(machine);
  await load.waitForCallbacks();
}

/** Waits until the API and the NATS routes of every machine present the certificates in its folder. */
async function waitForCertificates(): Promise<void> {
  for (const machine of cluster.machines) {
    const settings = readFileSync(join(machine.directory, machine.name, 'xcron.toml'), 'utf8');
    const apiFile = /^tls_cert = "(.*)"$/m.exec(settings)?.[1] ?? assert.fail(settings);
    for (const [port, file] of [
      [8000, apiFile],
      [6222, 'cert.pem'],
    ] as const) {
      await until(
        async () => (await fetchSerialNumber(machine, port)) === readCertificate(machine, file).serialNumber,
        () => `port ${port} of ${machine.name} does not present ${file}`,
      );
    }
  }
}

function fetchSerialNumber({ host }: Machine, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: host.address, port, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerX509Certificate()?.serialNumber);
      socket.destroy();
    });
    socket.on('error', () => resolve(undefined));
  });
}

async function deployRelease(): Promise<void> {
  for (const number of [1, 2, 3]) cluster.machines.push(await createMachine(cluster, `n${number}`, number));
  await cluster.run(`'${RELEASED_CLI.join("' '")}' cluster init ${cluster.formatHosts()}`);
  for (const machine of cluster.machines) {
    await cluster.run(`mv ${machine.name} '${machine.directory}'`);
    start(machine, '', RELEASED_CLI);
  }
  await cluster.findLeader();
  await cluster.run('. operator/env; xcron cluster set-retention --runs 1000');
}

async function upgrade(): Promise<void> {
  await Promise.all(cluster.machines.map((machine) => cluster.stop(machine)));
  for (const machine of cluster.machines) start(machine);
  for (const machine of cluster.machines) await waitUntilReady(machine);
}

async function renewAfterExpiry(): Promise<void> {
  const [renew] = readBlocks('Renew the certificates');
  await runAsOperator(cluster, renew.replace(/^xcron /, `faketime -f ${ALMOST_FIVE_YEARS_AGO} xcron `));
  await keepNewOperatorFolder();
  await waitForCertificates();
  for (const machine of cluster.machines) {
    await sleep(Math.max(0, readCertificate(machine, 'cert.pem').validToDate.getTime() - Date.now()));
    const curl = `curl --cacert operator/ca.pem https://${machine.host.address}:8000/readyz`;
    await until(
      async () => /certificate has expired/.test((await runShell(curl, cluster.directory)).output),
      () => `the certificate of ${machine.name} has not expired`,
    );
  }
  await runAsOperator(cluster, renew);
  await waitForCertificates();
  await keepNewOperatorFolder();
  // It can rejoin only if the NATS servers of the others have loaded their new certificates.
  await restart(findMachine('n3'));
}

async function addMachines(heading: string, machines: readonly Machine[], flags: string): Promise<void> {
  await runAsOperator(cluster, readBlocks(heading)[0]);
  for (const machine of machines) start(machine, flags);
  for (const machine of machines) await waitUntilReady(machine);
  cluster.machines.push(...machines);
  await keepNewOperatorFolder();
  await waitForCertificates();
}

async function shrink(): Promise<void> {
  const [remove, revoke] = readBlocks('Remove nodes');
  for (const name of ['w1', 'n5', 'n4']) {
    await stopPermanently(findMachine(name));
    await runAsOperator(cluster, `. operator/env\n${remove.replace('n5', name)}`);
  }
  await runAsOperator(cluster, revoke);
  await keepNewOperatorFolder();
  await waitForCertificates();
}

async function replaceMachine(): Promise<void> {
  await stopPermanently(findMachine('n3'));
  await addMachines('Replace a machine', [await createMachine(cluster, 'n3', 7)], '');
}

/** Returns the tasks whose callback the cluster has recorded, and which a restore must therefore not repeat. */
async function listCompletedTasks(): Promise<ReadonlySet<string>> {
  const received = new Set(load.sink.taskIds);
  type Page = { items: { id: string }[]; next_cursor: string | null };
  const open = await cluster.call<Page>(await cluster.findLeader(), '/v1/tasks?state=scheduled&limit=1000');
  assert.equal(open.next_cursor, null);
  return received.difference(new Set(open.items.map(({ id }) => id)));
}

async function restoreAfterLossOfAllDisks(context: TestContext): Promise<void> {
  const recordedRuns = (await cluster.listRuns(LINE)).filter(({ state }) => state === 'succeeded');
  const completed = await listCompletedTasks();
  const backedUpWrites = load.acknowledged.length;
  await cluster.run('. operator/env; xcron cluster backup --output xcron.backup');
  await checkCrontab();
  assert.equal(load.countRepeats(), 0);

  for (const machine of cluster.machines) await cluster.kill(machine);
  const lostAtMs = Date.now();
  for (const { directory, name } of cluster.machines) await cluster.run(`mv '${directory}/${name}' lost-${name}`);
  await cluster.run(`xcron cluster init --from operator --dir new ${cluster.formatHosts()}`);
  for (const { name, host } of cluster.machines) await runAsOperator(cluster, `scp -rp new/${name} ${host.address}:`);
  await runAsOperator(cluster, 'scp xcron.backup HOST1:');
  const [first, ...others] = cluster.machines;
  const [restore] = readBlocks('Restore a cluster', 'docs/backups.md')[0].split('\n');
  await runOnMachine(first, restore);
  // The writes since the backup are lost.
  load.acknowledged.length = backedUpWrites;
  const earlierCommands = countCommands();
  start(first);
  for (const machine of others) start(machine, '--join');
  for (const machine of cluster.machines) await waitUntilReady(machine);
  await keepNewOperatorFolder();

  await checkWrites();
  const runs = await checkCrontab(earlierCommands, (run) => Date.parse(run.ended_at ?? '') > lostAtMs);
  for (const recorded of recordedRuns)
    assert.deepEqual(
      runs.find(({ id }) => id === recorded.id),
      recorded,
    );
  for (const [original, ...repeats] of load.sink.byIdentity.values()) {
    const mayRepeat = original.receivedAtMs <= lostAtMs && !completed.has(original.taskId);
    assert.ok(repeats.length <= (mayRepeat ? 1 : 0), `${original.taskId} was repeated ${repeats.length} times`);
  }
  context.diagnostic(`${load.countRepeats()} callbacks that were open at the backup, or due later, were repeated`);
}

const STEPS: Readonly<Record<string, () => Promise<void>>> = {
  'the released version forms a cluster': deployRelease,
  'an upgrade that stops all nodes': upgrade,
  'a renewal after the certificates have expired': renewAfterExpiry,
  'growing to five voters': async () =>
    addMachines('Add nodes', [await createMachine(cluster, 'n4', 4), await createMachine(cluster, 'n5', 5)], '--join'),
  'adding a sender node': async () => addMachines('Add a sender node', [await createMachine(cluster, 'w1', 6)], ''),
  'shrinking to three voters': shrink,
  'replacing a machine': replaceMachine,
};

test('callbacks and a crontab run once through every change', async (suite) => {
  for (const [name, step] of Object.entries(STEPS)) {
    let hasPassed = false;
    await suite.test(name, async (context) => {
      const fromMs = performance.now();
      await step();
      await checkWrites();
      await checkCrontab();
      assert.equal(load.countRepeats(), 0);
      const pauseMs = Math.round(load.findLongestPauseMs(fromMs));
      context.diagnostic(
        `so far ${load.sink.taskIds.size} callbacks and ${countCommands()} commands; writes paused for ${pauseMs} ms`,
      );
      hasPassed = true;
    });
    assert.ok(hasPassed, 'the remaining steps depend on this one');
  }
  await suite.test('a restore after the loss of all disks', restoreAfterLossOfAllDisks);
  await load.stop();
  for (const machine of cluster.machines) await cluster.stop(machine);
});
