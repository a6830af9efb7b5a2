import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CommandRouter } from '../../../src/node/service/command-router.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';

/** Writes on a node that sees feature level 1 until `raisedAtMs`. Resolves to the submitted command, or the failure. */
function write(command, { unreadyReason = null, raisedAtMs = Number.POSITIVE_INFINITY, hasFallback = false } = {}) {
  let nowMs = 0;
  const router = new CommandRouter({
    clock: {
      monotonicMs: () => nowMs,
      setTimer(afterMs, run) {
        nowMs += afterMs;
        run();
      },
    },
    level: () => (nowMs < raisedAtMs ? 1 : ENTRY_VERSION),
    unreadyReason: () => unreadyReason,
    unavailableReason: () => null,
    nextCommandId: () => null,
    commandHandler: { submit: async (submitted) => submitted },
  });
  return router.write(command, { by: 'anonymous', hasFallback });
}

const CATCHING_UP = { unreadyReason: 'starting' };

test('a write is refused for the feature level only by a node that has caught up', async () => {
  const enqueue = { type: 'EnqueueJob' };
  assert.equal((await write(enqueue)).refusal.code, 'feature_level_too_low');
  assert.equal((await write(enqueue, CATCHING_UP)).reason, 'starting');
  assert.equal(await write(enqueue, { ...CATCHING_UP, raisedAtMs: 100 }), enqueue);
});

test('a write is downgraded only by a node that has caught up', async () => {
  const callback = { url: 'http://app/', method: 'POST', headers: {}, body: '"hello"' };
  const json = { type: 'UpdateTask', changes: { callback } };
  const text = { type: 'UpdateTask', changes: { callback: { ...callback, isText: true } } };
  assert.deepEqual(await write(text), json);
  assert.equal((await write(text, CATCHING_UP)).reason, 'starting');
  assert.equal(await write(text, { ...CATCHING_UP, raisedAtMs: 100 }), text);
  assert.deepEqual(await write(json, CATCHING_UP), json);
});

test('a write with a fallback waits for the feature level only while the node catches up', async () => {
  const enqueue = { type: 'EnqueueJob' };
  const options = { raisedAtMs: 100, hasFallback: true };
  assert.equal((await write(enqueue, options)).refusal.code, 'feature_level_too_low');
  assert.equal(await write(enqueue, { ...options, ...CATCHING_UP }), enqueue);
  assert.equal(await write(enqueue, { ...options, hasFallback: false }), enqueue);
});
