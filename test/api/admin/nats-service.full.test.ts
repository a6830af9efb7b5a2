import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type NatsServer, startNatsServer } from '../../../ops/tools/nats-server.ts';
import { ADMIN_OPERATIONS } from '../../../src/api/admin/operations.ts';
import { systemClock } from '../../../src/lib/base/clock.ts';
import type { StepRecord } from '../../../src/trace/format.ts';
import { until } from '../../harness/wait.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';
import { connectOperator, startAdminServiceFixture, withAdminNodes } from './nats-harness.ts';

let server: NatsServer;
before(async () => {
  server = await startNatsServer();
});
after(() => server.kill('SIGTERM'));

test('NATS service discovery finds every node, with its role and term in the statistics', () =>
  withAdminNodes(server, 'shown', async (_nodes, { requestAll }) => {
    const pings = await requestAll('$SRV.PING.xcron', 3);
    assert.deepEqual(pings.map(({ metadata }) => (metadata as { node_id: string }).node_id).toSorted(), [
      'n1',
      'n2',
      'n3',
    ]);
    const [info] = await requestAll('$SRV.INFO.xcron', 3);
    const endpoints = (info?.endpoints as { readonly name: string }[] | undefined)?.map(({ name }) => name);
    for (const { name } of ADMIN_OPERATIONS) assert.ok(endpoints?.includes(name), name);
    for (const stats of await requestAll('$SRV.STATS.xcron', 3)) {
      const [first] = stats.endpoints as { readonly data: { readonly role: string; readonly term: number } }[];
      assert.deepEqual([first?.data.role, first?.data.term], ['leader', 3]);
    }
  }));

test('an admin request over NATS can address any node, one specific node, or all nodes', () =>
  withAdminNodes(server, 'asked', async (nodes, { request, requestAll }) => {
    const any = await request('xcron.asked.ops.read.status');
    assert.deepEqual([any.v, any.ok, any.result?.role], [1, true, 'leader']);
    const named = await request('xcron.asked.ops.admin.node.n2.log-level', { level: 'debug' });
    assert.deepEqual([named.ok, named.node_id, named.result?.level], [true, 'n2', 'debug']);
    assert.deepEqual(
      nodes.map(({ level }) => level()),
      ['info', 'debug', 'info'],
    );
    const all = await requestAll('xcron.asked.ops.admin.all.trace', 3, { on: true });
    assert.deepEqual(all.map(({ node_id }) => node_id).toSorted(), ['n1', 'n2', 'n3']);
    for (const { node } of nodes) assert.equal(node.tracer.isOn, true);
  }));

test('the audit log records that an operation came over NATS, with its request id', () =>
  withAdminNodes(server, 'once', async (_nodes, { request }) => {
    const paused = await request('xcron.once.ops.admin.node.n1.pause', { v: 1, request_id: 'r-1' });
    assert.equal(paused.result?.changed, true);
    const audit = await request('xcron.once.ops.read.node.n1.audit');
    const [record] = (audit.result?.items ?? []) as Record<string, unknown>[];
    assert.deepEqual(
      [record?.by, record?.request_id, record?.operation, record?.outcome],
      ['nats', 'nats/pause/r-1', 'pause-scheduling', 'done'],
    );
  }));

test('a NATS admin broadcast that is repeated with the same request id is not executed again, and returns the first result', () =>
  withAdminNodes(server, 'each', async (nodes, { requestAll }) => {
    const level = { level: 'debug', request_id: 'r-1' };
    for (let count = 0; count < 2; count += 1) {
      const responses = await requestAll('xcron.each.ops.admin.all.log-level', 3, level);
      assert.deepEqual(
        responses.map(({ ok }) => ok),
        [true, true, true],
      );
    }
    for (const { node } of nodes) assert.equal(node.view('operations').length, 1);
  }));

test('an invalid admin request over NATS is rejected with the reason and changes nothing', () =>
  withAdminNodes(server, 'bad', async ([first], { request, requestAll }) => {
    const subject = 'xcron.bad.ops.admin.node.n1.';
    for (const [operation, body, detail] of [
      ['pause', '{', /not JSON/],
      ['pause', '[]', /not a JSON object/],
      ['pause', { v: 2 }, /"v" is 2; this node supports version 1/],
      ['pause', { request_id: 'a b' }, /request_id/],
      ['pause', { force: true }, /force|additional/],
      ['drain', {}, /node_id/],
      ['pause', `{"request_id":"${'x'.repeat(70_000)}"}`, /at most 65536 bytes/],
      ['explode', {}, /unknown operation/],
    ] as const) {
      const { ok, error, header } = await request(subject + operation, body);
      assert.deepEqual([ok, error?.code, header], [false, 'validation_failed', '400'], operation);
      assert.match(error?.detail ?? '', detail);
    }
    assert.deepEqual(first?.node.view('operations'), []);
    // Cluster-wide write operations cannot be broadcast to all nodes.
    const all = await requestAll('xcron.bad.ops.admin.all.pause', 3);
    assert.ok(all.every(({ ok }) => ok === false));
  }));

test('an error response over NATS carries its code and the equivalent HTTP status', () =>
  withAdminNodes(server, 'refused', async (_nodes, { request }) => {
    const drained = await request('xcron.refused.ops.admin.node.n1.drain', { node_id: 'n1' });
    assert.deepEqual([drained.error?.code, drained.header], ['would_leave_no_sender', '409']);
    const restore = await request('xcron.refused.ops.admin.node.n1.restore');
    assert.deepEqual([restore.error?.code, restore.header], ['live_restore_refused', '409']);
  }));

test('a response that exceeds the NATS message size becomes an error, and the node keeps serving', () =>
  withAdminNodes(server, 'large', async ([first], { request }) => {
    assert.ok(first);
    const line: StepRecord = {
      what: 'step',
      line: 1,
      atMs: 0,
      node: 'n1',
      role: 'leader',
      term: 3,
      vote: null,
      leader: null,
      last: 1,
      commit: 1,
      applied: 1,
      also: [{ type: 'said', data: 'x'.repeat(2_000) }],
    };
    const lines = Array.from({ length: 1_000 }, () => line);
    first.node.tracer.readAfter = (_line, limit) => ({ lines: lines.slice(0, limit), dropped: 0, newest: 1_000 });
    const subject = 'xcron.large.ops.read.node.n1.read-trace';
    const { ok, error, header } = await request(subject);
    assert.deepEqual([ok, error?.code, header], [false, 'validation_failed', '400']);
    assert.match(error?.detail ?? '', /in a message: request less data/);
    assert.equal((await request(subject, { limit: 100 })).ok, true);
  }));

test('if the NATS servers do not authenticate clients, only read operations are exposed', async () => {
  const { service } = await startAdminServiceFixture(server, 'n1', 'open', { allowsWrites: false });
  const { request, connection } = await connectOperator(server);
  try {
    assert.equal((await request('xcron.open.ops.read.members')).ok, true);
    await assert.rejects(request('xcron.open.ops.admin.pause'), /no responders/);
  } finally {
    await connection.close();
    await service.close();
  }
});

test('the NATS admin service reconnects after the server restarts', async () => {
  const firstServer = await startNatsServer();
  const { service } = await startAdminServiceFixture(firstServer, 'n1', 'back');
  let restartedServer: NatsServer | null = null;
  try {
    await firstServer.kill('SIGKILL');
    restartedServer = await startNatsServer({ port: firstServer.port });
    const { request, connection } = await connectOperator(restartedServer);
    await until(
      () =>
        request('xcron.back.ops.read.status').then(
          ({ ok }) => ok,
          () => false,
        ),
      () => 'the service did not reconnect',
    );
    await connection.close();
  } finally {
    await service.close();
    await restartedServer?.kill('SIGTERM');
  }
});

test('the set-target admin operation rejects a health check URL that the SSRF guard denies', async () => {
  const validateUrl = (url: string) => (url.includes('127.0.0.1') ? 'loopback is denied' : null);
  const { node, service } = await startAdminServiceFixture(server, 'n1', 'checked', { rules: { validateUrl } });
  const operator = await connectOperator(server);
  try {
    const set = (url: string) => operator.request('xcron.checked.ops.admin.set-target', { url, health_check: '/up' });
    assert.equal((await set('http://127.0.0.1:9')).error?.code, 'callback_url_refused');
    assert.equal((await set('https://api.example')).ok, true);
    assert.deepEqual(node.view('healthChecks'), { 'https://api.example': 'https://api.example/up' });
  } finally {
    await operator.connection.close();
    await service.close();
  }
});

test('a change that may have waited through a stall is refused until a ping is answered, but a read is not', async (t) => {
  const time = createSteppedClock(0);
  // The connection needs real timers. Only the poll that pings is held back.
  const setTimer = (ms, run) => (run.name === 'pollMembership' ? time : systemClock).setTimer(ms, run);
  const { node, service } = await startAdminServiceFixture(server, 'n1', 'stale', { clock: { ...time, setTimer } });
  const { connection, request } = await connectOperator(server);
  t.after(() => Promise.all([connection.close(), service.close()]));
  time.stall(10_000);
  assert.equal((await request('xcron.stale.ops.admin.resume')).ok, true);
  time.stall(1);
  for (const subject of ['pause', 'node.n1.pause']) {
    const { error } = await request(`xcron.stale.ops.admin.${subject}`);
    assert.match(`${error?.code}: ${error?.detail}`, /^overloaded: .*nothing was done/);
  }
  assert.equal(node.status().schedulingPaused, false);
  assert.equal((await request('xcron.stale.ops.read.status')).ok, true);
  time.pass(0);
  // This response follows the ping, so the next request follows its answer.
  await request('xcron.stale.ops.read.status');
  assert.equal((await request('xcron.stale.ops.admin.pause')).ok, true);
});
