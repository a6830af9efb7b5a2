import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ReadQueue } from '../../../src/node/service/reads/dispatcher.ts';

test('the read queue runs two reads at a time, in order, and yields to the event loop between them', async () => {
  const later: (() => void)[] = [];
  const queue = new ReadQueue({ nextTurn: (run) => void later.push(run) });
  const started: number[] = [];
  const resolvers: (() => void)[] = [];
  const reads = [1, 2, 3, 4].map((nth) =>
    queue.read(() => {
      started.push(nth);
      return new Promise<number>((resolve) => resolvers.push(() => resolve(nth)));
    }),
  );
  assert.deepEqual(started, [1, 2]);
  resolvers[0]?.();
  assert.equal(await reads[0], 1);
  assert.deepEqual(started, [1, 2], 'the next one waits for the next turn');
  later.shift()?.();
  await Promise.resolve();
  assert.deepEqual(started, [1, 2, 3]);
});

test('the read queue releases the slot of a read that fails', async () => {
  const queue = new ReadQueue({ nextTurn: setImmediate });
  for (let nth = 0; nth < 5; nth += 1) {
    await assert.rejects(
      queue.read(() => Promise.reject(new Error('damaged'))),
      /damaged/,
    );
  }
  assert.equal(await queue.read(async () => 'read'), 'read');
});

test('two long scans let a waiting read run between their steps', async () => {
  const queue = new ReadQueue({ nextTurn: setImmediate });
  let steps = 0;
  async function scan(): Promise<void> {
    for (; steps < 100; steps += 1) await queue.yieldSlot();
  }
  const [, , stepsBefore] = await Promise.all([queue.read(scan), queue.read(scan), queue.read(async () => steps)]);
  assert.equal(stepsBefore, 2);
});
