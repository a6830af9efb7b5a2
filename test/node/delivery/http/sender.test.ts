import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvariantBroken } from '../../../../src/lib/base/invariant.ts';
import { createCallbackRequest, createTestSender, sendAndWait, until } from './sender-fixture.ts';
import { startHttpTarget, startRawTarget } from './test-servers.ts';

test('the sender transmits the body byte for byte, with the callback headers', async (t) => {
  const target = await startHttpTarget(t);
  const sender = createTestSender(t);
  const body = '{ "2":1, "1":2, "k":3, "k":4, "id":289057701458138645, "s":"\\u00e9", "t":"é😀", "a":1.0 }\n';
  const beforeSec = Math.floor(Date.now() / 1000);
  const outcome = await sendAndWait(
    sender,
    createCallbackRequest(target.url, { body, headers: { 'X-Mine': 'yes' }, attempt: 3 }),
  );
  assert.equal(outcome.kind, 'response');
  assert.equal(outcome.kind === 'response' && outcome.status, 200);
  const [got] = target.received;
  assert.deepEqual(got?.body, Buffer.from(body, 'utf8'));
  assert.equal(got?.method, 'POST');
  assert.equal(got?.path, '/hook');
  const headers = got?.headers ?? {};
  assert.equal(headers['content-type'], 'application/json');
  assert.equal(headers['content-length'], String(Buffer.byteLength(body)));
  assert.equal(headers['x-mine'], 'yes');
  assert.equal(headers['user-agent'], 'xcron/test');
  assert.match(String(headers['webhook-id']), /^execution-/);
  const timestampSec = Number(headers['webhook-timestamp']);
  assert.ok(timestampSec >= beforeSec && timestampSec <= Date.now() / 1000, `${timestampSec}`);
  assert.equal(headers['xcron-task-id'], '289057701458138645');
  assert.equal(headers['xcron-scheduled-at'], '2026-01-02T03:04:05.006Z');
  assert.equal(headers['xcron-attempt'], '3');
  assert.equal(headers['xcron-term'], '7');
});

test('the sender transmits a large body, and an empty request with every method', async (t) => {
  const target = await startHttpTarget(t);
  const sender = createTestSender(t);
  const large = 'é'.repeat(500_000);
  await sendAndWait(sender, createCallbackRequest(target.url, { body: large }));
  assert.equal(target.received[0]?.body.toString('utf8'), large);
  for (const method of ['POST', 'PUT', 'PATCH', 'GET', 'DELETE'] as const) {
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url, { method, body: null }));
    assert.equal(outcome.kind, 'response', JSON.stringify(outcome));
    const got = target.received.at(-1);
    assert.equal(got?.method, method);
    assert.equal(got?.body.length, 0);
    assert.equal(got?.headers['content-type'], undefined);
  }
});

test('the sender writes no bytes when mayStillSend returns false', async (t) => {
  let closed = false;
  const target = await startRawTarget(t, (socket) => {
    socket.on('close', () => {
      closed = true;
    });
  });
  const sender = createTestSender(t);
  const outcome = await sendAndWait(sender, createCallbackRequest(target.url), () => false);
  assert.deepEqual(outcome, { kind: 'withheld', reason: 'may_not_send' });
  await until('the connection is closed', () => closed);
  assert.equal(target.bytes(), '');
  assert.equal(sender.inFlight, 0);
});

test('the sender writes no bytes to a reused connection when mayStillSend returns false', async (t) => {
  const target = await startRawTarget(t, (socket) => {
    socket.on('data', () => socket.write('HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n'));
  });
  const sender = createTestSender(t);
  await sendAndWait(sender, createCallbackRequest(target.url, { body: 'one' }));
  assert.equal(sender.counts.idleConnections, 1);
  assert.equal(
    (await sendAndWait(sender, createCallbackRequest(target.url, { body: 'two' }), () => false)).kind,
    'withheld',
  );
  await sendAndWait(sender, createCallbackRequest(target.url, { body: 'three' }));
  assert.equal(target.bytes().match(/POST/g)?.length, 2);
  assert.ok(!target.bytes().includes('two'));
});

test('mayStillSend is checked when the connection is ready, not when the attempt is submitted', async (t) => {
  const target = await startHttpTarget(t);
  const sender = createTestSender(t);
  let allowed = true;
  const outcome = sendAndWait(sender, createCallbackRequest(target.url), () => allowed);
  allowed = false;
  assert.equal((await outcome).kind, 'withheld');
  assert.equal(target.received.length, 0);
});

test('a redirect is reported as a response and is not followed', async (t) => {
  const elsewhere = await startHttpTarget(t);
  const target = await startHttpTarget(t, (_request, response) => {
    response.writeHead(307, { location: `${elsewhere.url}/sso?token=x#y`, 'retry-after': '7' }).end('over there');
  });
  const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
  assert.equal(outcome.kind, 'response');
  assert.ok(outcome.kind === 'response');
  assert.equal(outcome.status, 307);
  assert.equal(outcome.retryAfterMs, 7_000);
  assert.equal(outcome.excerpt, `Redirects to ${elsewhere.url}/sso\nover there`);
  assert.equal(elsewhere.received.length, 0);
});

test('a successful response keeps a short excerpt of its body, or null if the body is empty', async (t) => {
  const bodies = ['', 'done', 'é'.repeat(150)];
  const target = await startHttpTarget(t, (_, response) => response.end(bodies[target.received.length - 1]));
  const sender = createTestSender(t);
  for (const kept of [null, 'done', 'é'.repeat(100)]) {
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url));
    assert.equal(outcome.kind === 'response' && outcome.excerpt, kept);
  }
});

test('the sender reuses connections, and throws for a duplicate attempt key', async (t) => {
  const target = await startHttpTarget(t);
  const sender = createTestSender(t);
  for (let n = 0; n < 5; n += 1) await sendAndWait(sender, createCallbackRequest(target.url));
  assert.equal(target.sockets(), 1);
  const request = createCallbackRequest(target.url);
  const first = sendAndWait(sender, request);
  assert.throws(
    () =>
      sender.send(
        request,
        () => true,
        () => {},
      ),
    InvariantBroken,
  );
  await first;
});
