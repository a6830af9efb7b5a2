import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { type EmbeddedNode, type LogEntry, movableClock, startNode } from '../../src/embedded/embedded.ts';
import { getClockInternals } from '../../src/embedded/movable-clock.ts';
import { InvariantBroken } from '../../src/lib/base/invariant.ts';
import type { SchedulerNode } from '../../src/node/api.ts';
import { CallbackRefused, verifyCallback } from '../../src/webhook/webhook.ts';
import { sendJson } from '../harness/client.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { until } from '../harness/wait.ts';
import { type CallbackTarget, startCallbackTarget } from './callback-target.ts';

const SECRET = Buffer.alloc(32, 7).toString('base64');
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'uncaughtException', 'unhandledRejection'];

describe('an embedded node with a movable clock', () => {
  const clock = movableClock('2027-03-27T00:00:00Z');
  let listeners: readonly number[];
  // Use a private TMPDIR, because concurrent tests also create node directories in the system's temporary directory.
  const { TMPDIR } = process.env;
  const folder = mkdtempSync(join(tmpdir(), 'xcron-test-'));
  let target: CallbackTarget;
  let node: EmbeddedNode;
  before(async () => {
    listeners = SIGNALS.map((name) => process.listenerCount(name));
    process.env.TMPDIR = folder;
    target = await startCallbackTarget();
    node = await startNode({ clock, namespace: 'mail', secrets: { mine: SECRET } });
  });
  after(async () => {
    await node.stop();
    await target.close();
    if (TMPDIR === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = TMPDIR;
    removeOwn(folder);
  });

  const dueAt = (path: string): readonly unknown[] =>
    target.received.filter((one) => one.path === path).map(({ headers }) => headers['xcron-scheduled-at']);

  test('clock.advance sends each due callback at its time, and resolves after all have completed', async () => {
    await node.client.put('nightly', {
      schedule: '30 2 * * *',
      timezone: 'Europe/Berlin',
      callback: { url: `${target.url}/nightly` },
    });
    await clock.advance('72h');
    // On the 28th, daylight saving time moves the clock from 2:00 to 3:00.
    assert.deepEqual(dueAt('/nightly'), [
      '2027-03-27T01:30:00.000Z',
      '2027-03-28T01:00:00.000Z',
      '2027-03-29T00:30:00.000Z',
    ]);
    const { namespace, run_count, open_executions, last_run } =
      (await node.client.get({ key: 'nightly' })) ?? assert.fail();
    assert.deepEqual([namespace, run_count, open_executions, last_run?.state], ['mail', 3, 0, 'succeeded']);
    await node.client.cancel({ key: 'nightly' });
  });

  test('with jitter, xcron-planned-at still carries the time from the schedule', async () => {
    const { id } = await node.client.create({
      schedule: '59 23 * * *',
      timezone: 'Europe/Berlin',
      jitter: '2h',
      callback: { url: `${target.url}/report` },
    });
    await clock.advance('48h');
    const runs = target.received.filter(({ path }) => path === '/report').map(({ headers }) => headers);
    assert.equal(runs.length, 2);
    for (const headers of runs) {
      const [planned, scheduled] = [headers['xcron-planned-at'], headers['xcron-scheduled-at']].map(String);
      assert.match(planned, /T21:59:00\.000Z$/);
      assert.ok(scheduled > planned, scheduled);
    }
    await node.client.cancel(id);
  });

  test('a run with completion: report may take hours, and is retried when its deadline expires', async () => {
    const { id } = await node.client.create({
      schedule: new Date(clock.now().getTime() + 60_000),
      callback: { url: `${target.url}/job` },
      completion: 'report',
      deadline: '2h',
      retry: { backoff: '0s' },
    });
    await clock.advance('90m');
    const { headers } = target.received.find(({ path }) => path === '/job') ?? assert.fail();
    const run = { id: String(headers['webhook-id']), token: String(headers['xcron-report-token']) };
    const { deadline_at } = await node.client.report(run, { status: 'running' });
    assert.equal(Date.parse(deadline_at ?? ''), clock.now().getTime() + 7_200_000);
    await clock.advance('119m');
    assert.equal(dueAt('/job').length, 1);
    await clock.advance('1m');
    assert.equal(dueAt('/job').length, 2);
    await node.client.cancel(id);
  });

  test('clock.advance sends retries, and tasks created by a callback, at their due times', async () => {
    const at = new Date(clock.now().getTime() + 3_600_000);
    target.respond = async ({ path }) => {
      if (path === '/first')
        await node.client.put('second', { schedule: at, callback: { url: `${target.url}/second` } });
      return path === '/first' && dueAt('/first').length < 3 ? 503 : 204;
    };
    await node.client.put('first', {
      schedule: at,
      retry: { attempts: 3, backoff: '1h', backoff_max: '1h' },
      callback: { url: `${target.url}/first` },
    });
    await clock.advance(at);
    assert.deepEqual([dueAt('/first').length, dueAt('/second').length], [1, 1]);
    await clock.advance('12h');
    assert.deepEqual([dueAt('/first').length, dueAt('/second').length], [3, 1]);
  });

  test('an embedded node measures rate limits on its manually advanced test clock', async () => {
    await sendJson('POST', `${node.url}/v1/cluster/set-limit`, { name: 'slow', rate: '1/m' });
    const schedule = new Date(clock.now().getTime() + 1_000);
    for (let at = 0; at < 3; at += 1)
      await node.client.create({ schedule, limit: 'slow', callback: { url: `${target.url}/limited` } });
    await clock.advance('60s');
    assert.equal(dueAt('/limited').length, 1);
    await clock.advance('2m');
    assert.equal(dueAt('/limited').length, 3);
  });

  test('callback signatures use the system time instead of the manually advanced test clock, so that targets can verify them', async () => {
    await node.client.create({
      schedule: new Date(clock.now().getTime() + 1_000),
      signature: 'mine',
      callback: { url: `${target.url}/signed`, body: { order: 1 } },
    });
    await clock.advance('1s');
    const { headers, body } = target.received.find(({ path }) => path === '/signed') ?? assert.fail();
    assert.deepEqual(verifyCallback({ headers, body, secret: SECRET }).json, { order: 1 });
    const nominalAtOf = (extra: object) =>
      verifyCallback({ headers: { ...headers, ...extra }, body, secret: SECRET }).nominalAt;
    assert.deepEqual(nominalAtOf({}), clock.now());
    assert.deepEqual(nominalAtOf({ 'xcron-nominal-at': '2027-01-31T17:00:00.000Z' }), new Date('2027-01-31T17:00:00Z'));
    assert.throws(() => verifyCallback({ headers, body: '{}', secret: SECRET }), CallbackRefused);
  });

  test('the manually advanced test clock rejects an invalid duration, an invalid instant and a move backwards', async () => {
    const now = clock.now();
    await assert.rejects(clock.advance('1 month'), /'90s'/);
    await assert.rejects(clock.advance('2026-12-01T00:00:00Z'), /only moves forward/);
    assert.deepEqual(clock.now(), now);
    assert.throws(() => movableClock('tomorrow'), /'2027-01-01T00:00:00Z'/);
  });

  test('an embedded node installs no process handlers, and stop removes its temporary directory', async () => {
    assert.deepEqual(
      SIGNALS.map((name) => process.listenerCount(name)),
      listeners,
    );
    assert.equal(readdirSync(folder).length, 1);
    await node.stop();
    await node.stop();
    assert.deepEqual(readdirSync(folder), []);
    await assert.rejects(fetch(node.url));
  });
});

test('the recovery notification is sent as soon as a target recovers, not at the next due run', async (t) => {
  const clock = movableClock();
  const target = await startCallbackTarget();
  t.after(() => target.close());
  const node = await startNode({ clock, settings: { on_target_url: `${target.url}/notify` } });
  t.after(() => node.stop());
  let isDown = true;
  const deliveredAtMs: number[] = [];
  const notifiedAtMs: number[] = [];
  target.respond = ({ path }) => {
    if (path === '/notify') notifiedAtMs.push(clock.now().getTime());
    else if (!isDown) deliveredAtMs.push(clock.now().getTime());
    return isDown && path === '/app' ? 502 : 204;
  };
  const callback = { url: `${target.url}/app` };
  for (let at = 0; at < 12; at += 1) await node.client.create({ schedule: clock.now(), callback });
  await clock.advance('20m');
  isDown = false;
  await clock.advance('24h');
  assert.deepEqual([notifiedAtMs.length, deliveredAtMs.length], [2, 12]);
  // Without a health check, only the next retry reveals that the target has recovered.
  const afterMs = (notifiedAtMs[1] ?? 0) - (deliveredAtMs[0] ?? 0);
  assert.ok(afterMs <= 15_000, `after ${afterMs} ms`);
});

test('an embedded node stops on an invariant violation and calls onFailed, without exiting the process', async () => {
  const clock = movableClock();
  const logEntries: LogEntry[] = [];
  let failure: Error | null = null;
  const node = await startNode({
    clock,
    log: (entry) => logEntries.push(entry),
    onFailed: (error) => {
      failure = error;
    },
  });
  const [internalNode] = (getClockInternals(clock)?.nodes ?? []) as unknown as Iterable<
    SchedulerNode & { fail(error: Error): void }
  >;
  internalNode?.fail(new InvariantBroken('I4', 'two states differ'));
  await until(
    () => failure !== null,
    () => JSON.stringify(logEntries),
  );
  assert.match(String(failure), /I4 broken: two states differ/);
  assert.match(
    logEntries.find(({ level }) => level === 'error')?.message ?? '',
    /detected an internal error and is shutting down/,
  );
  await assert.rejects(fetch(node.url));
  await clock.advance('1h');
  await node.stop();
});

test('startNode reports all invalid options in one error', async () => {
  const wrong = {
    port: 99_999,
    tokn: 'x',
    token: '',
    namespace: 'a/b',
    settings: { nats_ulr: 'nats://127.0.0.1:4222' },
  };
  await assert.rejects(startNode(wrong), (error: Error) => {
    assert.match(error.message, /http_port = "99999"; allowed: a whole number from 0 to 65535/);
    assert.match(error.message, /unknown option tokn \(did you mean token\?\)/);
    assert.match(error.message, /token is empty/);
    assert.match(error.message, /namespace must have 1 to 64/);
    assert.match(error.message, /unknown setting nats_ulr \(did you mean nats_url\?\)/);
    return true;
  });
  await assert.rejects(startNode({ dataDir: null, host: '0.0.0.0' }), /no API token is set/);
  await assert.rejects(
    startNode({ dataDir: null, settings: { notice_format: 'chat' } }),
    /is now called notification_format/,
  );
  const dataDir = join(tmpdir(), 'xcron-none # the big disk');
  await assert.rejects(startNode({ dataDir }), /^TypeError: dataDir = ".*" contains a comment/);
  assert.equal(existsSync(dataDir), false);
  const clustered = { clock: movableClock(), settings: { nats_url: 'nats://127.0.0.1:4222' } };
  await assert.rejects(startNode(clustered), /single nodes only/);
});

test('a node whose identity file was restored from an older copy restarts with a higher incarnation', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-fenced-'));
  const dataDir = join(folder, 'data');
  const files = ['identity', 'identity.copy'] as const;
  const log = (): void => {};
  try {
    await (await startNode({ dataDir, log })).stop();
    for (const file of files) cpSync(join(dataDir, file), join(folder, file));
    for (let starts = 0; starts < 3; starts += 1) await (await startNode({ dataDir, log })).stop();
    for (const file of files) cpSync(join(folder, file), join(dataDir, file));
    const node = await startNode({ dataDir, log });
    assert.deepEqual(await node.client.get({ key: 'none' }), null);
    await node.stop();
  } finally {
    removeOwn(folder);
  }
});

test('waitForDataDir lets a new node wait until the old one releases the data directory', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-test-'));
  const dataDir = join(folder, 'data');
  const messages: string[] = [];
  const log = ({ message }: LogEntry): void => void messages.push(message);
  try {
    const old = await startNode({ dataDir, log });
    await old.client.put('kept', { schedule: NEVER_DUE, callback: { url: 'http://127.0.0.1:9/' } });
    await assert.rejects(startNode({ dataDir, log }), /in use by another xcron process/);
    await assert.rejects(startNode({ dataDir, waitForDataDir: '10' }), /write a duration such as 60s/);
    const starting = startNode({ dataDir, log, waitForDataDir: '10m' });
    await until(
      () => messages.includes('another process is using the data directory: waiting for it to exit'),
      () => messages.join('\n'),
    );
    await old.stop();
    const node = await starting;
    assert.equal((await node.client.get({ key: 'kept' }))?.key, 'kept');
    await node.stop();
  } finally {
    removeOwn(folder);
  }
});
