/** Turns a single node into a cluster, as the manual describes. three-machines.test.ts starts this program. */
import assert from 'node:assert/strict';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { Cluster } from './cluster.ts';
import { createMachine, readBlocks, runAsOperator, runOnMachine } from './manual.ts';
import { createBridge, OPERATOR_ADDRESS, startOn } from './network.ts';

// The nodes share the cores, and the manual advises this timeout for nodes that are short of CPU.
process.env.XCRON_ELECTION_TIMEOUT = '3s';
createBridge();

test('the cluster runs a task of the single node', async () => {
  const cluster = new Cluster(resolve('single'));
  for (const number of [1, 2, 3]) cluster.machines.push(await createMachine(cluster, `n${number}`, number));
  const [n1, ...others] = cluster.machines;
  const sink = await openSink(undefined, OPERATOR_ADDRESS);
  const logFile = join(n1.directory, 'xcron.log');
  n1.process = startOn(n1.host, ['xcron', 'serve'], n1.directory, logFile);
  await runOnMachine(n1, `xcron wait; xcron task create --name kept --schedule '@every 1s' --url ${sink.url}`);

  await runAsOperator(cluster, readBlocks('Deploy on three machines')[1]);
  for (const { name, host } of cluster.machines) await runAsOperator(cluster, `scp -rp ${name} ${host.address}:`);
  await cluster.stop(n1);
  const [move, serve] = readBlocks('From one node to three')[0].split('\n');
  await runOnMachine(n1, move);
  n1.process = startOn(n1.host, serve.split(' '), n1.directory, logFile);
  for (const machine of others) cluster.start(machine, 'serve --join');
  await cluster.findLeader();

  await cluster.stop(n1);
  const before = sink.received.length;
  await until(
    () => sink.received.length > before,
    () => 'the new nodes do not run the task',
  );
  assert.equal(sink.received.length, sink.byIdentity.size);
  for (const machine of others) await cluster.stop(machine);
});
