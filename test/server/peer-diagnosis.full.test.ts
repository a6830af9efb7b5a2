import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { captureChildOutput, spawnNode } from '../harness/node-process.ts';
import { runXcron } from '../harness/run-xcron.ts';
import { waitFor } from '../harness/wait.ts';

// The ports of `xcron cluster init` are fixed, so each test has its own loopback addresses, which needs Linux.

const { XCRON_NATS_SERVER } = process.env;

async function prepareCluster(t: TestContext, thirdHost?: string) {
  const root = mkdtempSync(join(tmpdir(), 'xcron-diagnosis-'));
  const network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  const hosts = [`${network}.1`, `${network}.2`, thirdHost ?? `${network}.3`] as const;
  const nodes: ReturnType<typeof captureChildOutput>[] = [];
  t.after(async () => {
    for (const node of nodes) node.process.kill('SIGKILL');
    await Promise.all(nodes.map(({ ended }) => ended));
    removeOwn(root);
  });
  const init = async (directory: string) => {
    const machines = hosts.map((host, at) => `n${at + 1}=${host}`);
    const { code, output } = await runXcron(['cluster', 'init', ...machines, '--dir', join(root, directory)]);
    assert.equal(code, 0, output);
  };
  await init('.');
  const edit = (file: string, change: (text: string) => string) =>
    writeFileSync(join(root, file), change(readFileSync(join(root, file), 'utf8')));
  const start = (folder: string) => {
    const environment = XCRON_NATS_SERVER === undefined ? {} : { XCRON_NATS_SERVER };
    const node = captureChildOutput(spawnNode(['--config', join(root, folder, 'xcron.toml')], { environment }));
    nodes.push(node);
    const countLines = (text: string) => node.output().split(text).length - 1;
    return { ...node, countLines, logs: (text: string) => waitFor(() => countLines(text) > 0, node.output) };
  };
  const showStatus = async () => {
    const { output } = await runXcron(['cluster', 'status', '--server', `https://${hosts[0]}:8000`], {
      XCRON_API_TOKEN: readFileSync(join(root, 'operator/api-token'), 'utf8').trim(),
      NODE_EXTRA_CA_CERTS: join(root, 'operator/ca.pem'),
    });
    return output;
  };
  return { root, hosts, init, edit, start, showStatus };
}

test('a node names a closed port and a folder of another init, until the cluster has formed', async (t) => {
  const { root, hosts, init, start, showStatus } = await prepareCluster(t);
  await init('other');
  const first = start('n1');
  const foreign = start('other/n3');
  const causes = [`${hosts[1]}:4222 refuses connections`, `${hosts[2]} has a certificate from another CA`];
  for (const cause of causes) await first.logs(cause);
  await foreign.logs(`${hosts[0]} has a certificate from another CA`);
  const doctor = await runXcron(['doctor', '--config', join(root, 'n1/xcron.toml')]);
  for (const output of [await showStatus(), doctor.output])
    for (const text of ['no contact with n2, n3', ...causes]) assert.ok(output.includes(text), output);

  foreign.process.kill('SIGTERM');
  await foreign.ended;
  await first.logs(`${hosts[2]}:4222 refuses connections`);
  assert.equal(first.countLines(`${hosts[1]}:4222 refuses connections`), 1, 'an unchanged cause is logged once');
  start('n2');
  const third = start('n3');
  await first.logs('"msg":"ready"');
  await waitFor(async () => /^ready\n(?!warning)/m.test(await showStatus()), showStatus);

  // The process stops responding, and its NATS server keeps running.
  third.process.kill('SIGSTOP');
  const silent = `warning: the NATS server of n3 runs on ${hosts[2]}, but its node does not respond`;
  await waitFor(async () => (await showStatus()).includes(silent), showStatus);
});

test('every node names the machine that runs the folder of another', async (t) => {
  const { root, hosts, edit, start } = await prepareCluster(t);
  cpSync(join(root, 'n1'), join(root, 'copy'), { recursive: true });
  // On a machine of its own, the copy would listen on all addresses.
  for (const file of ['copy/xcron.toml', 'copy/nats-server.conf'])
    edit(file, (text) => text.replace(/(?<=(?:listen:|http_host =) ")[\d.]+/g, hosts[1]));
  for (const node of ['n1', 'copy', 'n3'].map(start)) {
    await node.logs(`${hosts[1]} runs the folder of n1`);
    // n3 responds, although it cannot agree with both copies.
    await node.logs('"no contact with n2"');
  }
});

test('a node names a closed route port, and a port on which another program listens', async (t) => {
  const { hosts, edit, start } = await prepareCluster(t);
  const other = createServer((socket) => socket.resume().on('error', () => {})).listen(4222, hosts[2]);
  t.after(() => void other.close());
  await once(other, 'listening');
  edit('n2/nats-server.conf', (text) => text.replace(/(?<=listen: "[\d.]+):6222/, ':6223'));
  start('n2');
  const first = start('n1');
  await first.logs(`${hosts[1]}:6222 cannot be reached`);
  await first.logs(`${hosts[2]}:4222 is open, but does not respond like a NATS server`);
});

test('a node names a host that does not resolve', async (t) => {
  const { start } = await prepareCluster(t, 'n3.invalid');
  await start('n1').logs('the name n3.invalid does not resolve');
});
