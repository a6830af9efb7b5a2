import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { createServer } from 'node:tls';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTask, readJson, YEARLY_TASK } from '../harness/client.ts';
import { serveInProcess, type TestNode } from '../harness/in-process-node.ts';
import { until } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { createOperatorModeConfig } from '../transport/nats-credentials.ts';

/** Starts a nats-server, and returns functions that write files and start nodes. */
async function setUp(t: TestContext, configuration = '') {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-nats-connect-'));
  function write(name: string, text: string): string {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  }
  const nats = await startNatsServer({ flags: configuration === '' ? [] : ['-c', write('nats.conf', configuration)] });
  const nodes: TestNode[] = [];
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.kill('SIGKILL')));
    await nats.kill('SIGKILL');
    removeOwn(directory);
  });
  async function start(nodeId: string, settings: Parameters<typeof serveInProcess>[1]): Promise<TestNode> {
    const node = await serveInProcess(join(directory, nodeId), { node_id: nodeId, nats_url: nats.url, ...settings });
    nodes.push(node);
    return node;
  }
  return { nats, write, start };
}

const countInLog = (node: TestNode, text: string): number => node.output().split(text).length - 1;

const waitForLog = (node: TestNode, text: string, count = 1): Promise<void> =>
  until(() => countInLog(node, text) >= count, node.output, 60_000);

const waitUntilReady = (node: TestNode): Promise<void> =>
  until(async () => (await readJson(`${node.url}/readyz`)).status === 200, node.output, 60_000);

test('three nodes keep serving when their NATS credentials expire after a renewal in the file', async (t) => {
  const { configuration, issueCreds } = createOperatorModeConfig();
  const { write, start } = await setUp(t, configuration);
  const peers = ['n1', 'n2', 'n3'];
  const expiresAt = Math.ceil(Date.now() / 1_000) + 8;
  const file = write('node.creds', issueCreds(expiresAt));
  const nodes = await Promise.all(peers.map((nodeId) => start(nodeId, { peers, nats_creds_file: file })));
  const output = () => nodes.map((node) => node.output()).join('\n');
  // The server closes the connections of a user within a second of the expiry.
  const hasExpired = () => Date.now() / 1_000 > expiresAt + 2;
  await until(() => hasExpired() || nodes.every((node) => countInLog(node, 'connected to NATS') > 0), output, 60_000);
  write('node.creds', issueCreds());
  await until(hasExpired, output, 60_000);
  // A list is a linearizable read, so it needs a quorum.
  for (const node of nodes)
    await until(async () => (await readJson(`${node.url}/v1/tasks`)).status === 200, output, 60_000);
  for (const node of nodes) await createTask(node.url, YEARLY_TASK);
});

test('a node reconnects with its old token while the file is empty, and logs that once', async (t) => {
  const { nats, write, start } = await setUp(t, 'authorization { token: "first-token" }');
  const node = await start('n1', { nats_token_file: write('token', 'first-token') });
  await waitForLog(node, 'connected to NATS');
  write('token', '');
  await nats.kill('SIGKILL');
  const restarted = await startNatsServer({ port: nats.port, flags: ['--auth', 'first-token'] });
  t.after(() => restarted.kill('SIGKILL'));
  await waitForLog(node, 'connected to NATS', 2);
  assert.equal(countInLog(node, 'token is empty'), 1);
  assert.equal(countInLog(node, 'first-token'), 0);
});

test('--nats-tls-first connects through a TLS proxy, and a wrong setting is named in the error', async (t) => {
  const { nats, write, start } = await setUp(t, 'tls {}\nallow_non_tls: true');
  const certificate = createSelfSigned('localhost');
  const proxy = createServer(certificate, (socket) => {
    pipeline(socket, connect(nats.port, '127.0.0.1'), socket, () => {});
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void proxy.close());
  const tls = {
    nats_url: `tls://localhost:${(proxy.address() as AddressInfo).port}`,
    nats_ca_file: write('ca.pem', certificate.cert),
  };
  const first = { ...tls, nats_tls_first: true, peers: ['n1', 'n2'] };
  const [n1, n2, missing, needless] = await Promise.all([
    start('n1', first),
    start('n2', first),
    start('n3', tls),
    start('n4', { nats_tls_first: true }),
  ]);
  await waitForLog(missing, 'set --nats-tls-first');
  await waitForLog(needless, 'remove --nats-tls-first');
  await waitForLog(n1, 'connected to NATS');
  await Promise.all([waitUntilReady(n1), waitUntilReady(n2)]);
  const { taskId } = await createTask(n1.url, YEARLY_TASK);
  assert.equal((await readJson(`${n2.url}/v1/tasks/${taskId}`)).status, 200);
});
