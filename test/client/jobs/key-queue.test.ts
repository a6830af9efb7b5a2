import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { XcronError } from '../../../src/client/errors.ts';
import { createKeyQueue } from '../../../src/client/jobs/key-queue.ts';

test('a write that waits for its key is sent in the trace of its own caller', async () => {
  const inOrder = createKeyQueue();
  const trace = new AsyncLocalStorage<string>();
  const writes = ['a', 'b', 'c'].map((id) =>
    trace.run(id, () => inOrder('key', async () => trace.getStore(), { kind: 'now' })),
  );
  assert.deepEqual(await Promise.all(writes), ['a', 'c', 'c']);
});

/** Each write stays in flight until the test ends it. */
function startQueue() {
  const inOrder = createKeyQueue();
  const sent = new Map<string, PromiseWithResolvers<string> & { restMs: number | undefined }>();
  const outcomes: Record<string, string> = {};
  function call(id: string, options: Parameters<typeof inOrder>[2]): void {
    function write(restMs?: number): Promise<string> {
      const response = { ...Promise.withResolvers<string>(), restMs };
      sent.set(id, response);
      return response.promise;
    }
    void inOrder('key', write, options)
      .catch((error) => error.code ?? error)
      .then((outcome) => (outcomes[id] = outcome));
  }
  async function end(id: string, error?: Error): Promise<void> {
    if (error === undefined) sent.get(id)?.resolve(id);
    else sent.get(id)?.reject(error);
    await setImmediate();
  }
  return { call, end, sent, outcomes };
}

test('a call does not join a write that has been sent', async () => {
  const { call, end, outcomes } = startQueue();
  const keep = { kind: 'now', droppedBy: 'keep' } as const;
  for (const id of 'abc') call(id, keep);
  await end('a');
  call('d', keep);
  for (const id of 'bd') await end(id);
  assert.deepEqual(outcomes, { a: 'a', b: 'b', c: 'b', d: 'd' });
});

test('calls with keep that cannot be merged are sent together, up to the next other write', async () => {
  const { call, end, sent } = startQueue();
  for (const id of 'abc') call(id, { kind: id, droppedBy: 'keep' });
  call('d', {});
  await end('a');
  await end('b');
  assert.deepEqual([...sent.keys()], ['a', 'b', 'c']);
  for (const id of 'cd') await end(id);
});

test('the timeout and the signal of a call apply while it waits', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  const { call, end, sent, outcomes } = startQueue();
  const controller = new AbortController();
  for (const id of 'abcd') call(id, { timeoutMs: 2_000 });
  call('e', { signal: controller.signal });
  controller.abort('aborted');
  t.mock.timers.tick(1_500);
  await end('a', new XcronError('', {}));
  assert.equal(sent.get('b')?.restMs, 500);
  t.mock.timers.tick(500);
  await setImmediate();
  assert.deepEqual(outcomes, { a: 'not_reached', b: 'not_reached', c: 'not_reached', d: 'not_reached', e: 'aborted' });
  await end('b');
  assert.deepEqual([...sent.keys()], ['a', 'b']);
});

test('an earlier payload is sent only after a refusal', async () => {
  const { call, end, sent, outcomes } = startQueue();
  for (const id of 'abcd') call(id, { kind: 'now' });
  await end('a');
  await end('d', new XcronError('', { code: 'validation_failed', status: 400 }));
  await end('c', new XcronError('', { code: 'outcome_unknown', status: 504 }));
  assert.deepEqual(outcomes, { a: 'a', b: 'outcome_unknown', c: 'outcome_unknown', d: 'validation_failed' });
  assert.deepEqual([...sent.keys()], ['a', 'd', 'c']);
});

test('the timeout of a batch item ends its wait, but not the request that stands for it', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { call, end, sent, outcomes } = startQueue();
  const item = { kind: 'now', timeoutMs: 2_000, onFailure: () => 'not_sent' };
  for (const id of 'abc') call(id, item);
  call('d', { ...item, kind: 'later' });
  await end('a');
  t.mock.timers.tick(2_000);
  await end('c');
  assert.deepEqual([outcomes, [...sent.keys()]], [{ a: 'a', b: 'c', c: 'c', d: 'not_sent' }, ['a', 'c']]);
});
