import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { EVENTS_STALL_TIMEOUT_MS, TOKEN_POLL_INTERVAL_MS } from '../../../../../src/api/http/limits.ts';
import type { ResponseStream } from '../../../../../src/api/http/route.ts';
import { EventStream } from '../../../../../src/api/http/routes/monitoring/events.ts';
import { createServerSentEventReader, type ServerSentEvent } from '../../../../../src/lib/text/server-sent-events.ts';
import type { SchedulerNode } from '../../../../../src/node/api.ts';
import { toFeedEvents } from '../../../../../src/node/observability/events/feed-event.ts';
import type { EventSubscription } from '../../../../../src/node/observability/events/subscription.ts';
import type { ClusterId } from '../../../../../src/raft/types.ts';
import { by, createTaskOn, withNode } from '../../../../harness/running-node.ts';
import { until } from '../../../../harness/wait.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { Scenario } from '../../../../tasks/scenario.ts';
import { assertProblem, createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

/** The event stream of a real node, read over real connections. */

const TOKEN = 'a-token-that-must-not-leak';
let node: SchedulerNode;
let server: TestServer;
let url: string;
let releaseNode: () => void;
let ended: Promise<void>;
before(async () => {
  const started = Promise.withResolvers<void>();
  ended = withNode(async (running) => {
    node = running;
    started.resolve();
    const { promise, resolve } = Promise.withResolvers<void>();
    releaseNode = resolve;
    await promise;
  });
  await started.promise;
  server = createTestServer({ node, token: TOKEN });
  const { port } = await server.http.listen('127.0.0.1', 0);
  url = `http://127.0.0.1:${port}`;
});
after(async () => {
  await server.http.close();
  releaseNode();
  await ended;
});

interface EventClient {
  readonly response: Response;
  /** Waits until `count` events have arrived in total, and returns all events received. */
  waitFor(count: number): Promise<readonly ServerSentEvent[]>;
  /** Reads until the stream ends, and returns all events. */
  readToEnd(): Promise<readonly ServerSentEvent[]>;
  text(): string;
  close(): void;
}

async function subscribe(query: string, headers: Readonly<Record<string, string>> = {}): Promise<EventClient> {
  const controller = new AbortController();
  const response = await fetch(`${url}/v1/events${query}`, {
    headers: { authorization: `Bearer ${TOKEN}`, ...headers },
    signal: controller.signal,
  });
  const reader = createServerSentEventReader();
  const events: ServerSentEvent[] = [];
  let text = '';
  const chunks = (response.body ?? assert.fail()).pipeThrough(new TextDecoderStream())[Symbol.asyncIterator]();
  const next = async (): Promise<boolean> => {
    const { value, done } = await chunks.next();
    if (done === true) return false;
    text += value;
    events.push(...reader.push(value));
    return true;
  };
  return {
    response,
    async waitFor(count) {
      while (events.length < count) assert.ok(await next(), `the stream ended after ${text}`);
      return events;
    },
    async readToEnd() {
      while (await next());
      return events;
    },
    text: () => text,
    close: () => controller.abort(),
  };
}

const waitForNoSubscribers = (): Promise<void> =>
  until(
    () => node.feed.counters.subscribers === 0,
    () => `${node.feed.counters.subscribers} follow`,
  );

const kindsOf = (events: readonly ServerSentEvent[]): readonly string[] => events.map(({ event }) => event);

test('/v1/events compresses the stream for browsers and flushes each event immediately', async () => {
  const subscriber = await subscribe('', { 'user-agent': 'Mozilla/5.0', 'accept-encoding': 'gzip' });
  assert.equal(subscriber.response.headers.get('content-encoding'), 'gzip');
  for (const count of [1, 2]) {
    await createTaskOn(node, {});
    assert.equal((await subscriber.waitFor(count)).length, count);
  }
  subscriber.close();
});

test('/v1/events streams live events, resumes after an ID, and filters by task and kind', async () => {
  const all = await subscribe('');
  assert.equal(all.response.headers.get('content-type'), 'text/event-stream; charset=utf-8');
  assert.equal(all.response.headers.get('cache-control'), 'no-store');
  const taskId = await createTaskOn(node, { name: 'nightly', tags: ['a'] });
  const [first] = await all.waitFor(1);
  const data = JSON.parse(first?.data ?? '') as Readonly<Record<string, unknown>>;
  assert.deepEqual(
    { kind: data.kind, id: data.id, task: data.task_id, name: data.name, tags: data.tags, by: data.by },
    { kind: 'TaskCreated', id: first?.lastId, task: taskId, name: 'nightly', tags: ['a'], by: 'test' },
  );
  assert.match(String(data.at), /^20\d\d-/);
  const other = await createTaskOn(node, {});
  await node.submit({ type: 'PauseTask', taskId, version: null }, by);
  await node.submit({ type: 'CancelTask', taskId, version: null }, by);
  assert.deepEqual(kindsOf(await all.waitFor(4)), ['TaskCreated', 'TaskCreated', 'TaskPaused', 'TaskCancelled']);
  const id = first?.lastId ?? '';
  const ofTask = await subscribe(`?after=${id}&task_id=${taskId}`);
  assert.deepEqual(kindsOf(await ofTask.waitFor(2)), ['TaskPaused', 'TaskCancelled']);
  const ofKinds = await subscribe('?after=oldest&kind=TaskCreated,TaskCancelled');
  assert.deepEqual(kindsOf((await ofKinds.waitFor(3)).slice(-3)), ['TaskCreated', 'TaskCreated', 'TaskCancelled']);
  assert.match(ofKinds.text(), new RegExp(`"task_id":"${other}"`));
  // A browser reconnects to the same URL, with the ID of the last event that it received.
  const again = await subscribe('?after=oldest', { 'last-event-id': (await all.waitFor(4)).at(-2)?.lastId ?? '' });
  assert.deepEqual(kindsOf(await again.waitFor(1)), ['TaskCancelled']);
  for (const fakeServer of [all, ofTask, ofKinds, again]) fakeServer.close();
});

async function createToken(grant: Readonly<Record<string, unknown>>): Promise<{ readonly authorization: string }> {
  const headers = { authorization: `Bearer ${TOKEN}` };
  const response = await server.inject('POST', '/v1/tokens', { headers, json: { role: 'viewer', ...grant } });
  return { authorization: `Bearer ${jsonBodyOf(response).token}` };
}

test('a tag-scoped token receives only the events of tasks with its tags, in order', async () => {
  const subscriber = await subscribe('', await createToken({ name: 'mail', tags: ['mail'] }));
  const expected: string[] = [];
  for (let n = 0; n < 20; n += 1) {
    await createTaskOn(node, { name: 'hidden', tags: ['billing'] });
    const taskId = await createTaskOn(node, { tags: ['mail'] });
    await node.submit({ type: 'PauseTask', taskId, version: null }, by);
    expected.push(taskId, taskId);
  }
  const events = await subscriber.waitFor(expected.length);
  const payloads = events.map(({ data }) => JSON.parse(data) as Readonly<Record<string, unknown>>);
  assert.deepEqual(
    payloads.map(({ task_id }) => task_id),
    expected,
  );
  assert.doesNotMatch(subscriber.text(), /hidden|billing/);
  subscriber.close();
});

test('an event stream ends when its token is revoked and gets no later events', async () => {
  const subscriber = await subscribe('', await createToken({ name: 'ci' }));
  await server.inject('DELETE', '/v1/tokens/ci', { headers: { authorization: `Bearer ${TOKEN}` } });
  await createTaskOn(node, { name: 'too late' });
  assert.equal((await subscriber.readToEnd()).at(-1)?.data, '{"kind":"end","reason":"token"}');
  assert.doesNotMatch(subscriber.text(), /too late/);
});

test('an idle event stream ends when the subscriber’s API token expires', () => {
  const clock = createSteppedClock(0);
  let isTokenValid = true;
  const written: string[] = [];
  const stream = new EventStream(
    clock,
    () => true,
    () => isTokenValid,
  );
  stream.start(
    { id: 'place', pause() {}, resume() {}, close() {} },
    {
      write: (text) => written.push(text) > 0,
      end: () => void written.push('over'),
      destroy() {},
      onDrained() {},
      onClosed() {},
    },
  );
  clock.pass(TOKEN_POLL_INTERVAL_MS);
  assert.equal(written.length, 1);
  isTokenValid = false;
  clock.pass(TOKEN_POLL_INTERVAL_MS);
  assert.match(written.join(), /"reason":"token"}\n\n,over$/);
  assert.equal(clock.timers, 0);
});

test('I11: events contain no callback URL, header, body or key', async () => {
  const secret = 'do-not-publish';
  const subscriber = await subscribe('');
  const callback = {
    url: `http://127.0.0.1:9/?key=${secret}`,
    method: 'POST' as const,
    headers: { authorization: secret },
    body: `"${secret}"`,
  };
  await createTaskOn(node, { callback }, `${secret}-key`);
  await subscriber.waitFor(1);
  assert.match(subscriber.text(), /TaskCreated/);
  assert.doesNotMatch(subscriber.text(), new RegExp(secret));
  subscriber.close();
});

for (const [query, code, path] of [
  ['?after=nonsense', 'event_id_refused', '/after'],
  ['?kind=TaskCreated,Nothing', 'validation_failed', '/kind'],
  ['?kind=', 'validation_failed', '/kind'],
  ['?task_id=x', 'validation_failed', '/task_id'],
  ['?tag=a', 'validation_failed', '/tag'],
] as const) {
  test(`/v1/events rejects ${query} and names the invalid parameter`, async () => {
    const headers = { authorization: `Bearer ${TOKEN}` };
    assertProblem(await server.inject('GET', `/v1/events${query}`, { headers }), code, path);
    await waitForNoSubscribers();
  });
}

test('/v1/events requires the token', async () => {
  assertProblem(await server.inject('GET', '/v1/events'), 'unauthorized');
});

test('/v1/events responds with the error code "starting" while the node is starting', async () => {
  assertProblem(await createTestServer().inject('GET', '/v1/events'), 'starting');
});

test('/metrics reports the number of event subscribers', async () => {
  await waitForNoSubscribers();
  const subscriber = await subscribe('');
  const response = await server.inject('GET', '/metrics', { headers: { authorization: `Bearer ${TOKEN}` } });
  assert.match(response.text, /^xcron_event_subscribers 1$/m);
  subscriber.close();
});

test('a slow event subscriber is paused, resumes when its socket drains, and is disconnected after the stall timeout', () => {
  const clock = createSteppedClock(0);
  const calls: string[] = [];
  const subscription: EventSubscription = {
    id: 'place',
    pause: () => void calls.push('pause'),
    resume: () => void calls.push('resume'),
    close: (reason) => void calls.push(`close ${reason}`),
  };
  let acceptsWrites = true;
  let drained = (): void => assert.fail();
  const to: ResponseStream = {
    write: () => acceptsWrites,
    end: () => void calls.push('end'),
    destroy: () => void calls.push('cut off'),
    onDrained: (run) => {
      drained = run;
    },
    onClosed: () => {},
  };
  const stream = new EventStream(clock, () => true);
  stream.start(subscription, to);
  acceptsWrites = false;
  const content = new Scenario().create().entries[0] ?? assert.fail();
  const batch = toFeedEvents('c' as ClusterId, { index: 1, term: 1, body: { kind: 'events', content, refused: [] } });
  stream.events(batch);
  clock.pass(EVENTS_STALL_TIMEOUT_MS - 1);
  acceptsWrites = true;
  drained();
  clock.pass(2 * EVENTS_STALL_TIMEOUT_MS);
  acceptsWrites = false;
  assert.deepEqual(calls, ['pause', 'resume']);
  stream.events(batch);
  clock.pass(EVENTS_STALL_TIMEOUT_MS + 1);
  assert.deepEqual(calls.slice(2), ['pause', 'close slow', 'cut off', 'close done']);
});

test('a subscriber that disconnects before its stream starts leaves no subscription or timer', () => {
  const clock = createSteppedClock(0);
  const calls: string[] = [];
  const stream = new EventStream(clock, () => true);
  stream.start(
    { id: 'place', pause() {}, resume() {}, close: (reason) => void calls.push(reason) },
    { write: () => true, end() {}, destroy() {}, onDrained() {}, onClosed: (run) => run() },
  );
  assert.deepEqual(calls, ['done']);
  assert.equal(clock.timers, 0);
});

test('/v1/stats reports counts from the applied log entries for the last hour and the last day', async () => {
  const fakeServer = createTestServer();
  const json = { schedule: '@every 10s', callback: { url: 'https://example.com/hook' } };
  const taskId = String(jsonBodyOf(await fakeServer.inject('POST', '/v1/tasks', { json })).id) as Parameters<
    typeof fakeServer.node.fire
  >[0];
  fakeServer.clock.advance(10_000);
  const nowMs = fakeServer.clock.nowMs();
  const times = { startedAtMs: nowMs + 40, endedAtMs: nowMs + 50 };
  fakeServer.node.fire(taskId, { kind: 'response', status: 500, retryAfterMs: null, excerpt: null, ...times });
  fakeServer.clock.advance(5_000);
  fakeServer.node.fire(taskId, { kind: 'response', status: 200, retryAfterMs: null, excerpt: null, ...times });
  for (const window of ['hour', 'day']) {
    const stats = jsonBodyOf(await fakeServer.inject('GET', `/v1/stats?window=${window}`));
    const total = {
      created: 1,
      fires: 1,
      succeeded: 1,
      failed_attempts: 1,
      dead_letters: 0,
      unknown: 0,
      lost_attempts: 0,
      skips: 0,
      // Only first attempts count.
      lateness: { p50_ms: 40, p90_ms: 40, p99_ms: 40, max_ms: 40 },
    };
    assert.deepEqual(stats.total, total);
    const buckets = stats.buckets as readonly { readonly at: string; readonly fires: number }[];
    assert.equal(buckets.length, window === 'hour' ? 120 : 144);
    assert.equal(buckets.at(-1)?.at, '2027-01-01T00:00:00.000Z');
    assert.equal(buckets.at(-1)?.fires, 1);
  }
  assertProblem(await fakeServer.inject('GET', '/v1/stats?window=year'), 'validation_failed', '/window');
});

test('a stopping node ends its event streams without waiting for the subscribers', async () => {
  const subscriber = await subscribe('');
  const stopped = node.stop();
  const events = await subscriber.readToEnd();
  assert.deepEqual(events.at(-1), {
    lastId: events.at(-1)?.lastId,
    event: 'end',
    data: '{"kind":"end","reason":"stopping"}',
  });
  await stopped;
  await server.http.close();
  assert.deepEqual(node.feed.subscribe('now', { wants: () => true, events() {}, gap() {}, ended() {} }), {
    ok: false,
    error: 'stopping',
  });
});
