import { once } from 'node:events';
import { createServer } from 'node:http';
import { portOf } from '../../harness/ports.ts';
import type { Arrival, Delivery } from './checker.ts';

export interface TargetRequest extends Delivery, Arrival {
  readonly taskId: string;
  readonly dueAtMs: number;
}

/** One origin that responds to every request with 204, after a fixed time. */
export interface Target {
  readonly url: string;
  readonly requests: readonly TargetRequest[];
  readonly peakConcurrency: number;
}

const TICK_MS = 20;
/** The event loop needs one turn to accept a connection and one to read it, so a request is newer than the third tick back. */
const TICKS_RETAINED = 3;

export async function startTarget(cleanup: AsyncDisposableStack, responseMs: number): Promise<Target> {
  const requests: TargetRequest[] = [];
  let ticksMs = [Date.now()];
  let concurrency = 0;
  let peakConcurrency = 0;
  const ticker = setInterval(() => {
    ticksMs = [...ticksMs, Date.now()].slice(-TICKS_RETAINED);
  }, TICK_MS);
  // Closing an idle connection could race with a request, and so fail an attempt.
  const server = createServer({ keepAliveTimeout: 0 }, ({ headers }, response) => {
    requests.push({
      id: String(headers['webhook-id']),
      attempt: Number(headers['xcron-attempt']),
      taskId: String(headers['xcron-task-id']),
      notBeforeMs: Math.min(...ticksMs),
      receivedAtMs: Date.now(),
      dueAtMs: Date.parse(String(headers['xcron-scheduled-at'])),
    });
    concurrency += 1;
    peakConcurrency = Math.max(peakConcurrency, concurrency);
    setTimeout(() => {
      concurrency -= 1;
      response.writeHead(204).end();
    }, responseMs);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanup.defer(() => {
    clearInterval(ticker);
    server.close().closeAllConnections();
  });
  return {
    url: `http://127.0.0.1:${portOf(server)}`,
    requests,
    get peakConcurrency() {
      return peakConcurrency;
    },
  };
}

export const findWorstLateness = (requests: readonly TargetRequest[]): number =>
  Math.max(...requests.map(({ receivedAtMs, dueAtMs }) => receivedAtMs - dueAtMs));
