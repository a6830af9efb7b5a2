import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createDeferredLogWriter } from '../../../src/node/replication/write-queue.ts';
import type { LogWrite } from '../../../src/store/log/log-store.ts';
import { createMemoryLogDisk, openMemoryLogStore } from '../../sim/memory/memory-log-store.ts';

/** A network that holds back messages until the test flushes them. */
function createNetwork() {
  const pending: { whenWritten: Promise<void> | null; flush(): void } = { whenWritten: null, flush() {} };
  return {
    whenWritten: () => pending.whenWritten,
    send() {
      const { promise, resolve } = Promise.withResolvers<void>();
      pending.whenWritten = promise;
      pending.flush = () => {
        pending.whenWritten = null;
        resolve();
      };
    },
    flush: () => pending.flush(),
  };
}

const entry = (index: number): LogWrite => ({ entries: [{ index, term: 0, kind: 'events', data: `${index}` }] });

function createWriter() {
  const network = createNetwork();
  const log = openMemoryLogStore(createMemoryLogDisk());
  const write = createDeferredLogWriter(log, network);
  const durable: number[] = [];
  const failures: Error[] = [];
  return {
    network,
    log,
    durable,
    failures,
    write: (index: number) =>
      write(
        entry(index),
        () => durable.push(index),
        (error) => failures.push(error),
      ),
  };
}

const flushMicrotasks = (): Promise<void> => new Promise((done) => setImmediate(done));

test('the log writer writes immediately if the current iteration of the node’s main loop has sent no messages', () => {
  const { write, durable, log } = createWriter();
  write(1);
  assert.deepEqual([durable, log.lastIndex], [[1], 1]);
});

test('the log writer defers a write until the messages are sent, and keeps later writes in order', async () => {
  const { network, write, durable, log } = createWriter();
  network.send();
  write(1);
  await flushMicrotasks();
  assert.deepEqual([durable, log.lastIndex], [[], 0]);
  network.flush();
  // The messages are sent, but the first write has not run yet.
  write(2);
  assert.equal(log.lastIndex, 0);
  await flushMicrotasks();
  assert.deepEqual([durable, log.lastIndex], [[1, 2], 2]);
  write(3);
  assert.equal(log.lastIndex, 3);
});

test('the log writer reports a failed deferred write and does not mark it durable', async () => {
  const { network, write, durable, failures } = createWriter();
  network.send();
  write(7);
  network.flush();
  await flushMicrotasks();
  assert.deepEqual([durable, failures.length], [[], 1]);
});
