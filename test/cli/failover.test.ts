import assert from 'node:assert/strict';
import { test } from 'node:test';
import { problemResponse, runCliInProcess, sampleTaskJson, startFakeNode } from './cli-harness.ts';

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
