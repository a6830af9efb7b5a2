import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ApiResult, QueryParams } from '../../src/ui/api/client.ts';
import { problemFromResponse, unreachableProblem } from '../../src/ui/api/problem.ts';
import {
  createLiveEvents,
  RECONNECT_DELAY_MS_MAX,
  RECONNECT_DELAY_MS_MIN,
  STREAM_IDLE_TIMEOUT_MS,
} from '../../src/ui/live/live-events.ts';
import { createSteppedClock } from '../support/stepped-clock.ts';

type Stream = ApiResult<ReadableStream<Uint8Array>>;

function setup() {
  const clock = createSteppedClock(0);
  const requests: QueryParams[] = [];
  const received: string[] = [];
  const states: string[] = [];
  const resolvers: ((result: Stream) => void)[] = [];
  let isVisible = true;
  const events = createLiveEvents({
    client: {
      stream: (_path, query) => {
        requests.push(query);
        return new Promise((resolve) => resolvers.push(resolve));
      },
    },
    setTimer: (delayMs, run) => clock.setTimer(delayMs, run).cancel,
    isVisible: () => isVisible,
  });
  return {
    clock,
    requests,
    received,
    states,
    events,
    setVisible(next: boolean) {
      isVisible = next;
      events.updateConnection();
    },
    listen: () =>
      events.listen({
        event: ({ kind }) => void received.push(kind),
        state: (state) => void states.push(state),
      }),
    /** Responds to the pending request with a stream, and returns functions that send an event on it or break it. */
    openStream() {
      let feed: ReadableStreamDefaultController<Uint8Array> | null = null;
      const body = new ReadableStream<Uint8Array>({
        start(controller) {
          feed = controller;
        },
      });
      resolvers.shift()?.({ ok: true, value: body });
      return {
        send: (id: string, kind: string) =>
          feed?.enqueue(
            new TextEncoder().encode(`id: ${id}\nevent: ${kind}\ndata: {"id":"${id}","kind":"${kind}"}\n\n`),
          ),
        fail: () => feed?.error(new Error('gone')),
      };
    },
    failRequest: (result: Stream) => resolvers.shift()?.(result),
  };
}

const flush = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 0));

test('listeners share one event stream, which resumes after the last ID and closes with the last listener', async () => {
  const { events, listen, openStream, received, states, requests, clock } = setup();
  const first = listen();
  const second = listen();
  const stream = openStream();
  await flush();
  stream.send('a', 'TaskCreated');
  stream.send('b', 'TaskPaused');
  await flush();
  assert.deepEqual(received, ['TaskCreated', 'TaskCreated', 'TaskPaused', 'TaskPaused']);
  stream.fail();
  await flush();
  assert.equal(requests.length, 1, 'not at once');
  clock.pass(RECONNECT_DELAY_MS_MIN);
  await flush();
  assert.deepEqual(requests, [{ after: null }, { after: 'b' }]);
  openStream().send('c', 'TaskResumed');
  await flush();
  assert.equal(events.state, 'live');
  first();
  assert.equal(events.state, 'live');
  second();
  assert.equal(events.state, 'off');
  assert.deepEqual(
    states.filter((_, at) => at % 2 === 0),
    ['connecting', 'live', 'broken', 'live'],
  );
});

test('the event stream reconnects with exponential backoff', async () => {
  const { listen, failRequest, requests, clock, events } = setup();
  const stop = listen();
  let waitedMs = 0;
  for (const count of [1, 2, 3, 4, 5, 6, 7, 8]) {
    assert.equal(requests.length, count);
    failRequest({ ok: false, problem: unreachableProblem() });
    await flush();
    assert.equal(events.state, 'broken');
    const delayMs = Math.min(RECONNECT_DELAY_MS_MAX, RECONNECT_DELAY_MS_MIN * 2 ** (count - 1));
    clock.pass(delayMs - 1);
    await flush();
    assert.equal(requests.length, count);
    clock.pass(1);
    await flush();
    waitedMs += delayMs;
  }
  assert.ok(waitedMs > 2 * RECONNECT_DELAY_MS_MAX);
  stop();
});

test('the event stream reconnects after the idle timeout', async () => {
  const { listen, openStream, requests, clock } = setup();
  const stop = listen();
  openStream().send('a', 'TaskCreated');
  await flush();
  clock.pass(STREAM_IDLE_TIMEOUT_MS);
  await flush();
  clock.pass(RECONNECT_DELAY_MS_MIN);
  await flush();
  assert.deepEqual(requests.at(-1), { after: 'a' });
  stop();
});

test('when the node rejects the resume ID, the dashboard’s event stream emits a gap and restarts with new events', async () => {
  const { listen, openStream, failRequest, requests, clock, received } = setup();
  const stop = listen();
  const stream = openStream();
  stream.send('a', 'TaskCreated');
  await flush();
  stream.fail();
  await flush();
  clock.pass(RECONNECT_DELAY_MS_MIN);
  await flush();
  failRequest({ ok: false, problem: problemFromResponse(400, { code: 'event_id_refused' }, false) });
  await flush();
  clock.pass(2 * RECONNECT_DELAY_MS_MIN);
  await flush();
  assert.deepEqual(received, ['TaskCreated', 'gap']);
  assert.deepEqual(requests.at(-1), { after: null });
  stop();
});

test('the event stream closes while the page is hidden and resumes after the last ID', async () => {
  const { listen, openStream, requests, setVisible, events } = setup();
  const stop = listen();
  openStream().send('a', 'TaskCreated');
  await flush();
  setVisible(false);
  assert.equal(events.state, 'off');
  setVisible(true);
  assert.deepEqual(requests, [{ after: null }, { after: 'a' }]);
  stop();
});
