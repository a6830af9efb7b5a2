import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { NO_LEADER_WAIT_MS } from '../../../src/node/replication/limits.ts';
import { TokenAuthenticator } from '../../../src/node/service/token-authenticator.ts';
import type { StateMeta } from '../../../src/tasks/entities.ts';

/** Starts to check a stored token on a node that lacks one of the two confirmations. */
async function startCheck(missing: 'isCaughtUp' | 'hasLease') {
  const node = { isCaughtUp: true, hasLease: true, [missing]: false };
  const meta: { tokens: object } = { tokens: { deploy: { hash: '00', role: 'editor' } } };
  const timeouts: (() => void)[] = [];
  const retries: (() => void)[] = [];
  const setTimer = (delayMs: number, fire: () => void) => {
    (delayMs === NO_LEADER_WAIT_MS ? timeouts : retries).push(fire);
    return { cancel() {} };
  };
  const result = new TokenAuthenticator({
    meta: () => meta as StateMeta,
    clock: { nowMs: () => 0, setTimer },
    leadership: { timeoutReason: 'no_leader' },
    lease: { renewIfNeeded: () => false, acquire: async () => node.hasLease },
    confirm: async () => node.isCaughtUp,
  }).check('00');
  await setImmediate();
  return { node, meta, timeouts, retries, result };
}

for (const missing of ['isCaughtUp', 'hasLease'] as const)
  test(`a stored token is not accepted unless ${missing}, and the retries end at the timeout`, async () => {
    const { timeouts, retries, result } = await startCheck(missing);
    timeouts.pop()?.();
    assert.deepEqual(await result, { kind: 'unsure', why: 'no_leader' });
    retries.pop()?.();
    await setImmediate();
    assert.equal(retries.length, 0);
  });

test('a check that waits for the leader accepts the token unless it was revoked meanwhile', async () => {
  for (const isRevoked of [false, true]) {
    const { node, meta, retries, result } = await startCheck('isCaughtUp');
    if (isRevoked) meta.tokens = {};
    node.isCaughtUp = true;
    retries.pop()?.();
    assert.equal((await result).kind, isRevoked ? 'unknown' : 'good');
  }
});
