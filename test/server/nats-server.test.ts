import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createProblemLogger } from '../../src/server/nats-server.ts';

test('the attempts to reach a stopped machine are logged once, and hide no other problem', (t) => {
  t.mock.method(performance, 'now', () => 0);
  const warn = t.mock.fn();
  const logProblem = createProblemLogger({ warn });
  for (let attempt = 1; attempt <= 60; attempt++)
    logProblem(`Error trying to connect to route (attempt ${attempt}): dial tcp 10.0.0.2:6222: connection refused`);
  logProblem('TLS route handshake error: EOF');
  assert.equal(warn.mock.callCount(), 2);
});
