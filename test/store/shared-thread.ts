import { EventEmitter } from 'node:events';
import { MessageChannel, Worker } from 'node:worker_threads';
import type { ProjectionThread } from '../../src/store/state/projection-client.ts';
import type { WorkerRequestMessage } from '../../src/store/state/projection-protocol.ts';

/**
 * One worker thread that serves all projections of a test. A node starts its own thread, which costs 0.1 s of CPU time.
 * That would dominate a test that reopens its file many times.
 */
let host: Worker | undefined;

export const sharedThread: ProjectionThread = {
  open(path) {
    if (host === undefined) {
      host = new Worker(new URL('./shared-thread-worker.ts', import.meta.url));
      host.unref();
    }
    const { port1, port2 } = new MessageChannel();
    const channel = new EventEmitter();
    port1.on('message', (message) => channel.emit('message', message));
    port1.once('close', () => channel.emit('exit', 0));
    host.postMessage(port2, [port2]);
    port1.postMessage({ path });
    return Object.assign(channel, { postMessage: (message: WorkerRequestMessage) => port1.postMessage(message) });
  },
};
