import assert from 'node:assert/strict';
import { test } from 'node:test';
import { applyFeatureGates } from '../../../../../src/tasks/decide/feature-gates.ts';
import { FIRST_RELEASED_ENTRY_VERSION } from '../../../../../src/tasks/log/entry-version.ts';
import { assertEnvelope, createTestServer } from '../../test-server.ts';

async function storedTimeoutMs(format: string, url = 'https://example.com/cron', server = createTestServer()) {
  assertEnvelope(await server.inject('POST', '/xcron/createTask', { json: { type: 1, format, callback: { url } } }), 0);
  return [...server.node.tasks.values()][0]?.definition.timeoutMs;
}

test('createTask gives a recurring task the shortest time between its runs, for at most ten minutes', async () => {
  for (const [format, timeoutMs] of [
    ['0 8 * * *', 600_000],
    ['*/5 * * * *', 300_000],
    ['*/7 * * * *', 240_000],
    ['* 9 * * *', 60_000],
    ['@every 45s', 45_000],
  ] as const)
    assert.equal(await storedTimeoutMs(format), timeoutMs, format);
});

test('createTask stores no timeout for a frequent task, a one-time task or a worker', async () => {
  assert.equal(await storedTimeoutMs('*/10 * * * * *'), undefined);
  assert.equal(await storedTimeoutMs('2000000000'), undefined);
  assert.equal(await storedTimeoutMs('2033-01-01T00:00:00Z'), undefined);
  assert.equal(await storedTimeoutMs('0 8 * * *', 'xcron://app/job'), undefined);
});

test('createTask omits the timeout while a member cannot store it', async () => {
  const server = createTestServer();
  const submit = server.node.submit.bind(server.node);
  server.node.submit = async (command, context) => {
    const gated = applyFeatureGates(FIRST_RELEASED_ENTRY_VERSION, command);
    return gated.ok ? submit(gated.value, context) : { outcome: 'refused', refusal: gated.error };
  };
  assert.equal(await storedTimeoutMs('0 8 * * *', undefined, server), undefined);
});
