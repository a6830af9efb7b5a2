import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { UPGRADE_GATE_POLL_INTERVAL_MS, UPGRADE_UNREADY_GRACE_MS } from '../../../../src/api/http/limits.ts';
import { createSteppedClock } from '../../../support/stepped-clock.ts';
import { createTestServer } from '../test-server.ts';

async function setUp(t: TestContext) {
  const clock = createSteppedClock(0);
  const state = { ready: true, drained: false, isStopping: false, closed: 0 };
  const closeWhenIdle = (): void => {
    state.closed += 1;
  };
  const { http, node } = createTestServer({
    clock,
    receivers: {
      hasCapacityFor: () => !state.isStopping,
      get isClosed() {
        return state.isStopping;
      },
      join(_receiver, socket) {
        t.after(() => socket.destroy());
        return closeWhenIdle;
      },
    },
  });
  const health = node.health();
  const status = node.status();
  t.mock.method(node, 'health', () => ({ ...health, ready: state.ready }));
  t.mock.method(node, 'status', () => ({
    ...status,
    members: [
      { nodeId: 'other', drained: true },
      { nodeId: status.nodeId, drained: state.drained },
    ],
  }));
  const { port } = await http.listen('127.0.0.1', 0);
  t.after(http.stopAccepting);
  const connect = async () => {
    const headers = { connection: 'upgrade', upgrade: 'xcron' };
    const sent = request(`http://127.0.0.1:${port}/v1/receivers/billing`, { headers, agent: false }).end();
    const [response, socket] = await Promise.race([once(sent, 'upgrade'), once(sent, 'response')]);
    t.after(() => (socket ?? response).destroy());
    return response;
  };
  const upgrade = async (): Promise<number> => (await connect()).statusCode;
  return { clock, state, connect, upgrade };
}

test('a drained node rejects upgrades and closes its worker connections, until it is undrained', async (t) => {
  const { clock, state, upgrade } = await setUp(t);
  assert.equal(await upgrade(), 101);
  state.drained = true;
  assert.deepEqual([await upgrade(), state.closed], [503, 0]);
  clock.pass(2 * UPGRADE_GATE_POLL_INTERVAL_MS);
  assert.equal(state.closed, 1);
  state.drained = false;
  assert.equal(await upgrade(), 101);
});

test('a node keeps its workers through short unready periods, but not through five seconds', async (t) => {
  const { clock, state, upgrade } = await setUp(t);
  for (const ready of [false, true, false]) {
    state.ready = ready;
    clock.pass(UPGRADE_UNREADY_GRACE_MS - UPGRADE_GATE_POLL_INTERVAL_MS);
  }
  assert.deepEqual([await upgrade(), state.closed], [101, 0]);
  clock.pass(2 * UPGRADE_GATE_POLL_INTERVAL_MS);
  assert.deepEqual([await upgrade(), state.closed], [503, 1]);
  state.ready = true;
  assert.equal(await upgrade(), 101);
});

test('a stopping node tells a worker that it is stopping, not that it is full', async (t) => {
  const { state, connect } = await setUp(t);
  state.isStopping = true;
  assert.equal((await json(await connect())).code, 'stopping');
});
