import { workerData } from 'node:worker_threads';
import { connect } from 'nats';

/**
 * A subscriber that runs in a worker thread, so that it receives messages while the test's thread is blocked. A disk
 * write blocks a leader in the same way.
 */
const { url, subject, heard } = workerData as { url: string; subject: string; heard: Int32Array };
const SUBSCRIBED = 1;
const RECEIVED = 2;

function signal(state: number): void {
  Atomics.store(heard, 0, state);
  Atomics.notify(heard, 0);
}

const connection = await connect({ servers: url });
connection.subscribe(subject, { callback: () => signal(RECEIVED) });
await connection.flush();
signal(SUBSCRIBED);
