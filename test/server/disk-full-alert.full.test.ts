import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pino } from 'pino';
import { systemClock } from '../../src/lib/base/clock.ts';
import type { ClusterStatus } from '../../src/node/cluster/status.ts';
import { createCallbackGuard, createSecretStore } from '../../src/node/delivery/validate-callback.ts';
import { loadConfiguration, type NodeFlags } from '../../src/server/config/configuration.ts';
import { getMailSettings } from '../../src/server/config/configuration-rules.ts';
import { createDiskFullAlert } from '../../src/server/disk-full-alert.ts';
import { verifyCallback } from '../../src/webhook/webhook.ts';
import { createTemporaryDirectory, startFakeNode } from '../cli/cli-harness.ts';
import { startMockRelay } from '../harness/mock-relay.ts';
import { until } from '../harness/wait.ts';
import { createSteppedClock } from '../support/stepped-clock.ts';

const SIGNING_KEY = randomBytes(32).toString('base64');
const SECRET = 'secret-path';

function setUp(t: TestContext, flags: NodeFlags, { allowLoopback = true } = {}) {
  const dataDir = flags.dataDir ?? createTemporaryDirectory(t);
  const loaded = loadConfiguration({ flags: { ...flags, dataDir }, environment: {}, readText: () => null });
  assert.ok(loaded.ok);
  const clock = createSteppedClock(Date.UTC(2027, 0, 1));
  const logged: string[] = [];
  const alert = createDiskFullAlert(loaded.values, pino({}, { write: (line) => logged.push(line) }), clock);
  t.after(alert.close);
  const environment = { XCRON_SECRET_HOOK: SECRET, XCRON_SECRET_SIGN: SIGNING_KEY };
  const secrets = createSecretStore({ clock: systemClock, directory: null, environment, onWarning() {} });
  const { guard } = createCallbackGuard({ allowLoopback, allow: [], deny: [], ownAddresses: () => [], secrets });
  const node = { isReady: false };
  alert.current.outbound = { guard, secrets, mail: getMailSettings(loaded.values, assert.fail), userAgent: 'xcron' };
  alert.current.node = {
    health: () => ({ state: node.isReady ? 'serving' : 'storageFailed', ready: node.isReady, reason: null }),
    status: () => ({ clusterId: 'c1' }) as ClusterStatus,
  };
  const untilWaiting = () =>
    until(
      () => clock.timers > 0,
      () => 'the alert set no timer',
    );
  const pass = async (seconds: number): Promise<void> => {
    for (let passed = 0; passed < seconds; passed += 5) {
      await untilWaiting();
      clock.pass(5_000);
      await nextTurn();
    }
  };
  return { alert, node, clock, logged, pass, untilWaiting };
}

test('a disk that fills repeatedly is notified once, and is resolved after a minute of readiness', async (t) => {
  const { url, requests } = await startFakeNode(t, () => ({ status: 204 }));
  const { alert, node, pass, untilWaiting } = setUp(t, { onProblemUrl: `${url}/problem`, onFailureUrl: `${url}/no` });
  for (let round = 0; round < 3; round += 1) {
    node.isReady = false;
    alert.raise();
    await pass(30);
    node.isReady = true;
    await pass(55);
  }
  assert.equal(requests.length, 1);
  await pass(10);
  node.isReady = false;
  alert.raise();
  await untilWaiting();
  const text = 'The disk of node n1 is full, so the node cannot write and starts no runs';
  const problem = { kind: 'disk_nearly_full', subject: 'n1', text, since: '2027-01-01T00:00:00.000Z' };
  const common = { type: 'problems.changed', cluster_id: 'c1', started: [], resolved: [] };
  const [started, resolved, again] = requests.map(({ body }) => JSON.parse(body));
  assert.deepEqual(started, {
    ...common,
    text: `xcron problem: ${text}`,
    started: [problem],
    writes_stopped: true,
    occurred_at: problem.since,
  });
  assert.deepEqual(resolved, {
    ...common,
    text: `xcron problem resolved: ${text}`,
    resolved: [problem],
    writes_stopped: false,
    occurred_at: resolved.occurred_at,
  });
  assert.ok(resolved.occurred_at > started.occurred_at && again.occurred_at >= resolved.occurred_at);
  assert.equal(again.writes_stopped, true);
  assert.deepEqual(
    requests.map((request) => `${request.method} ${request.url}`),
    Array(3).fill('POST /problem'),
  );
  assert.equal(new Set(requests.map(({ headers }) => headers['webhook-id'])).size, 3);
});

test('the failure URL is the fallback, with its format, secrets and signature, and retries log no secret (I11)', async (t) => {
  const { url, requests } = await startFakeNode(t, () => ({ status: requests.length < 3 ? 503 : 200, body: SECRET }));
  const flags = { onFailureUrl: `${url}/\${secret:hook}`, notificationFormat: 'chat', signature: 'sign' };
  const { alert, logged, pass } = setUp(t, flags);
  alert.raise();
  await pass(10);
  assert.equal(requests.length, 2);
  await pass(300);
  assert.equal(requests.length, 3);
  const callbacks = requests.map(({ headers, body }) => verifyCallback({ headers, body, secret: SIGNING_KEY }));
  assert.equal(new Set(callbacks.map(({ id }) => id)).size, 1);
  assert.equal(requests[2]?.url, `/${SECRET}`);
  assert.deepEqual(Object.keys(JSON.parse(requests[2]?.body ?? '')), ['text']);
  assert.equal(logged.length, 2);
  assert.ok(!logged.join().includes(SECRET));
});

test('the notification about a full disk obeys the SSRF guard', async (t) => {
  const { url, requests } = await startFakeNode(t, () => ({ status: 200 }));
  const { alert, logged, untilWaiting } = setUp(t, { onProblemUrl: url }, { allowLoopback: false });
  alert.raise();
  await untilWaiting();
  assert.match(logged.join(), /blocked_address/);
  assert.equal(requests.length, 0);
});

test("a robot's refusal with status 200 is retried, and its reason is logged without the token", async (t) => {
  const token = '0123456789abcdef0123';
  const reply = (): object => (requests.length < 2 ? { errcode: 1, errmsg: `too fast: ${token}` } : { errcode: 0 });
  const { url, requests } = await startFakeNode(t, () => ({ status: 200, body: JSON.stringify(reply()) }));
  const { alert, logged, pass } = setUp(t, { onProblemUrl: `${url}/?key=${token}`, notificationFormat: 'wecom' });
  alert.raise();
  await pass(60);
  assert.equal(requests.length, 2);
  assert.match(logged.join(), /too fast: \*/);
});

test('a mail that the relay rejects for one recipient is not sent to the others again', async (t) => {
  const relay = await startMockRelay(t, { reply: (line) => (line.includes('<gone@') ? '550 unknown' : undefined) });
  const { alert, logged, pass } = setUp(t, {
    onProblemUrl: 'mailto:ops@example.com,gone@example.com',
    smtpUrl: `smtp://127.0.0.1:${relay.port}?tls=off`,
    mailFrom: 'xcron@example.com',
  });
  alert.raise();
  await pass(30);
  assert.equal(relay.messages.length, 1);
  assert.match(logged.join(), /gone@example.com: 550 unknown/);
});

test("a relay's rejection is logged without the token in the address", async (t) => {
  const token = '0123456789abcdef0123';
  const relay = await startMockRelay(t, { reply: (line) => (line.includes(token) ? `550 no ${token}` : undefined) });
  const { alert, logged, untilWaiting } = setUp(t, {
    onProblemUrl: `mailto:${token}@example.com`,
    smtpUrl: `smtp://127.0.0.1:${relay.port}?tls=off`,
    mailFrom: 'xcron@example.com',
  });
  alert.raise();
  await untilWaiting();
  assert.match(logged.join(), /550 no \*/);
  assert.ok(!logged.join().includes(token));
});

test('a full mailbox neither repeats nor blocks the mails to the other recipient', async (t) => {
  const relay = await startMockRelay(t, { reply: (line) => (line.includes('<full@') ? '452 full' : undefined) });
  const { alert, node, pass } = setUp(t, {
    onProblemUrl: 'mailto:ops@example.com,full@example.com',
    smtpUrl: `smtp://127.0.0.1:${relay.port}?tls=off`,
    mailFrom: 'xcron@example.com',
  });
  for (const [index, isReady] of [false, true, false].entries()) {
    node.isReady = isReady;
    if (!isReady) alert.raise();
    await pass(120);
    assert.equal(relay.messages.length, index + 1);
  }
});

/** Delivers an alert and ends its process. The directory is created after the alert, and so refuses the first marker. */
async function leaveAlertUnresolved(t: TestContext) {
  const { url, requests } = await startFakeNode(t, () => ({ status: 204 }));
  const flags = { onProblemUrl: url, dataDir: join(createTemporaryDirectory(t), 'data') };
  const { alert, pass, untilWaiting } = setUp(t, flags);
  alert.raise(1_234_567);
  await untilWaiting();
  mkdirSync(flags.dataDir);
  await pass(5);
  alert.close();
  const untilResolved = () =>
    until(
      () => readdirSync(flags.dataDir).length === 0,
      () => 'the marker is still there',
    );
  return { flags, untilResolved, listBodies: () => requests.map(({ body }) => JSON.parse(body)) };
}

test('a later process resolves the alert once, when its node has been ready for a minute', async (t) => {
  const { flags, untilResolved, listBodies } = await leaveAlertUnresolved(t);
  for (const readySeconds of [55, 65]) {
    const { alert, node, pass } = setUp(t, flags);
    alert.resume();
    await pass(120);
    assert.equal(listBodies().length, 1);
    node.isReady = true;
    await pass(readySeconds);
    if (readySeconds > 60) await untilResolved();
    alert.close();
  }
  const [first, second] = listBodies();
  assert.deepEqual([second.resolved, second.writes_stopped], [first.started, false]);
  const { alert, clock } = setUp(t, flags);
  alert.resume();
  await nextTurn();
  assert.equal(clock.timers, 0);
});

for (const steps of [
  ['resume', 'raise'],
  ['raise', 'resume'],
] as const)
  test(`a later process whose disk is full notifies at once, and resolves only that alert: ${steps}`, async (t) => {
    const { flags, untilResolved, listBodies } = await leaveAlertUnresolved(t);
    const { alert, node, clock, pass } = setUp(t, flags);
    for (const step of steps) {
      alert[step]();
      await nextTurn();
    }
    await until(
      () => listBodies().length === 2,
      () => 'no second alert',
    );
    node.isReady = true;
    await pass(65);
    await untilResolved();
    const [, again, last, ...others] = listBodies();
    assert.deepEqual([last.resolved, others, clock.timers], [again.started, [], 0]);
  });
