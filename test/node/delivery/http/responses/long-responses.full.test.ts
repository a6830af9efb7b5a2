import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { RESULT_BYTES_MAX } from '../../../../../src/lib/text/run-result.ts';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import { SENDER_LIMITS } from '../../../../../src/node/delivery/http/limits.ts';
import { createProbeRequest } from '../../../../../src/node/delivery/http/probe-request.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { startHttpTarget } from '../test-servers.ts';

const LOG = Buffer.from(randomBytes(1_000_000).toString('hex'));

/** Fails unless the whole body was read, which is the only way for its connection to stay open. */
async function readToEnd(t: TestContext, headers: Record<string, string>, body: Buffer): Promise<CallbackOutcome> {
  const target = await startHttpTarget(t, (_, response) => response.writeHead(200, headers).end(body));
  const sender = createTestSender(t);
  const outcome = await sendAndWait(sender, createCallbackRequest(target.url));
  assert.equal(sender.counts.connections, 1, 'the connection was closed');
  return outcome;
}

test('a long successful response is read to its end, plain and compressed', async (t) => {
  for (const [encoding, body] of [
    ['identity', LOG],
    ['gzip', gzipSync(LOG)],
  ] as const) {
    const outcome = await readToEnd(t, { 'content-encoding': encoding }, body);
    assert.ok(outcome.kind === 'response' && outcome.status === 200, JSON.stringify(outcome));
    assert.equal(outcome.excerpt, LOG.toString('utf8', 0, 200), encoding);
  }
});

test('a successful response of exactly the limit is not cut', async (t) => {
  const outcome = await readToEnd(t, {}, Buffer.alloc(SENDER_LIMITS.successBytesMax, 'z'));
  assert.equal(outcome.kind === 'response' && outcome.excerpt, 'z'.repeat(200));
});

test('a long result is read to its end, and only one byte above its limit is kept', async (t) => {
  const outcome = await readToEnd(t, { 'xcron-result': 'json' }, LOG);
  assert.equal(outcome.kind === 'response' && outcome.output?.length, RESULT_BYTES_MAX + 1);
});

test('a connection that breaks in a successful response fails the attempt, whatever the size', async (t) => {
  for (const bytes of [100, 100_000]) {
    const target = await startHttpTarget(t, (_, response) => {
      response.write(LOG.subarray(0, bytes), () => response.socket?.end());
    });
    const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
    assert.equal(outcome.kind === 'error' && outcome.error, 'connection_closed', `${bytes} bytes`);
  }
});

test('a successful response that never ends times out, whatever the size', async (t) => {
  for (const bytes of [100, 100_000]) {
    const target = await startHttpTarget(t, (_, response) => response.write(LOG.subarray(0, bytes)));
    const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url, { timeoutMs: 250 }));
    assert.match(outcome.kind === 'error' ? outcome.error : outcome.kind, /_timeout$/, `${bytes} bytes`);
  }
});

test('a health check does not wait for the end of a long page', async (t) => {
  const target = await startHttpTarget(t, (_, response) => response.write(LOG.subarray(0, 100_000)));
  const outcome = await sendAndWait(createTestSender(t), createProbeRequest(target.url, 'health check', 0, 60_000));
  assert.equal(outcome.kind === 'response' && outcome.status, 200);
});
