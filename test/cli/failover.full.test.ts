import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startNode } from '../../src/embedded/embedded.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import {
  createTemporaryDirectory,
  problemResponse,
  runCliInProcess,
  sampleTaskJson,
  spawnCli,
  startFakeNode,
} from './cli-harness.ts';

const UNREACHABLE_URL = 'http://127.0.0.1:1';
const taskResponse = () => ({ status: 200, body: `{"items":[],${sampleTaskJson().slice(1)}` });

test('the CLI fails over to the next node if one is unreachable, and exits with 3 if all are', async (t) => {
  const node = await startFakeNode(t, taskResponse);
  const environment = { XCRON_SERVER: `${UNREACHABLE_URL}, ${node.url}/` };
  for (const args of [
    ['task', 'list'],
    ['task', 'pause', '1'],
  ])
    assert.equal((await runCliInProcess(args, environment)).code, 0);
  assert.deepEqual(
    node.requests.map(({ url }) => url),
    ['/v1/tasks?runs=1&limit=50', '/livez', '/v1/tasks/1/pause'],
  );
  const { code, err } = await runCliInProcess([
    'task',
    'get',
    '1',
    '--server',
    `${UNREACHABLE_URL},http://127.0.0.1:2`,
  ]);
  assert.equal(code, 3);
  assert.match(err, /no node is reachable at http:\/\/127\.0\.0\.1:1 or http:\/\/127\.0\.0\.1:2 \(/);
});

test('the CLI retries while one node is unreachable and the other has no leader', async (t) => {
  const node = await startFakeNode(t, ({ url }) =>
    url !== '/livez' && node.requests.length < 3
      ? problemResponse(503, 'no_leader', 'there is no leader')
      : taskResponse(),
  );
  const { code, err } = await runCliInProcess(['task', 'skip', '1', '--server', `${node.url},${UNREACHABLE_URL}`]);
  assert.deepEqual([code, err], [0, '']);
});

test('the CLI does not resend a write with an unknown outcome to another node', async (t) => {
  const unresponsive = await startFakeNode(t, ({ url }) => (url === '/livez' ? { status: 200 } : null));
  const node = await startFakeNode(t, taskResponse);
  const { code } = await runCliInProcess(['task', 'pause', '1', '--server', `${unresponsive.url},${node.url}`]);
  assert.deepEqual([code, node.requests.length], [4, 0]);
});

test('the CLI validates every URL in --server', async () => {
  const { code, err } = await runCliInProcess(['task', 'get', '1', '--server', `${UNREACHABLE_URL},localhost:8000`]);
  assert.equal(code, 2);
  assert.match(err, /--server is "localhost:8000"/);
});

test('commands that open further connections use the whole list', async (t) => {
  const node = await startNode({ dataDir: null, token: 'the-token-of-the-node' });
  t.after(node.stop);
  const proxy = await startFakeNode(t, () => ({ status: 502 }));
  const stopping = await startFakeNode(t, ({ url }) =>
    url === '/livez' ? { status: 200 } : problemResponse(503, 'stopping', 'the node is stopping'),
  );
  const XCRON_SERVER = [UNREACHABLE_URL, proxy.url, stopping.url, node.url].join();
  const environment = { XCRON_SERVER, XCRON_API_TOKEN: 'the-token-of-the-node' };
  const directory = createTemporaryDirectory(t);
  async function run(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await runCliInProcess(args, environment);
    assert.equal(code, 0, `${args.join(' ')}: ${err}`);
    return out;
  }
  await node.client.put('report', { schedule: NEVER_DUE, callback: { url: 'xcron://app/report' } });
  for (const flags of [[], ['--all']]) {
    writeFileSync(join(directory, 'tasks.yaml'), await run('export', ...flags));
    await run('apply', join(directory, 'tasks.yaml'));
  }
  await run('cluster', 'backup', '--output', join(directory, 'backup'));
  await spawnCli(t, ['events', '--oldest'], { environment }).waitForOutput('out', /TaskCreated/);
  await spawnCli(t, ['listen', '--as', 'app'], { environment }).waitForOutput('err', /receiving callbacks/);
});

test('a write skips a proxy whose node is silent', async (t) => {
  const proxy = await startFakeNode(t, () => ({ status: 504 }));
  const node = await startFakeNode(t, taskResponse);
  assert.equal((await runCliInProcess(['task', 'pause', '1', '--server', `${proxy.url},${node.url}`])).code, 0);
});

test('a request for the node that --node selects does not fail over', async (t) => {
  const selected = await startFakeNode(t, ({ method }) =>
    method === 'GET' ? { status: 200, body: '{"node_id":"n1"}' } : { status: 502 },
  );
  const other = await startFakeNode(t, taskResponse);
  const { code } = await runCliInProcess([
    'cluster',
    'snapshot',
    '--node',
    'n1',
    '--server',
    `${selected.url},${other.url}`,
  ]);
  assert.deepEqual([code, other.requests], [3, []]);
});
