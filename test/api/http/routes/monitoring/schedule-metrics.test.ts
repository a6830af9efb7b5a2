import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblem, createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

const scrape = async ({ inject }: TestServer): Promise<readonly string[]> =>
  (await inject('GET', '/metrics')).text.split('\n').filter((line) => line.startsWith('xcron_schedule_'));

test('both gauges of schedule health come from one read, and a name stays text', async (t) => {
  const server = createTestServer();
  const json = { name: 'close "Q1"', schedule: '@hourly', callback: { url: 'https://example.com/hook' } };
  const { id } = jsonBodyOf(await server.inject('POST', '/v1/namespaces/billing/tasks', { json }));
  server.clock.advance(90 * 60_000);
  const read = t.mock.method(server.node, 'read');
  assert.deepEqual(await scrape(server), [
    'xcron_schedule_health_known 1',
    String.raw`xcron_schedule_unhealthy{task_namespace="billing",task="close \"Q1\"",task_id="${id}",health="blocked"} 1`,
  ]);
  assert.equal(read.mock.calls.filter((call) => call.arguments[0] === 'unhealthySchedules').length, 1);
});

test('a node that cannot read does not know the health of the schedules', async (t) => {
  const server = createTestServer();
  t.mock.method(server.node, 'read', async () => ({ ok: false, reason: 'starting' }));
  assert.deepEqual(await scrape(server), ['xcron_schedule_health_known 0']);
});

test("a team's token cannot read the series of other teams", async () => {
  const { inject } = createTestServer({ token: 'the-token-of-the-node' });
  const created = await inject('POST', '/v1/tokens', {
    headers: { authorization: 'Bearer the-token-of-the-node' },
    json: { name: 'search', role: 'viewer', namespace: 'search' },
  });
  const headers = { authorization: `Bearer ${jsonBodyOf(created).token}` };
  assertProblem(await inject('GET', '/metrics', { headers }), 'forbidden');
});
