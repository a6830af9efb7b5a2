import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

/** A callback as the sink recorded it. */
export interface ReceivedCallback {
  readonly path: string;
  readonly executionId: string;
  readonly taskId: string;
  readonly scheduledAtMs: number;
  readonly attempt: number;
  readonly receivedAtMs: number;
  readonly body: string;
}

/** Returns a key for the task and due time of a callback. */
export const runIdentityOf = ({ taskId, scheduledAtMs }: Pick<ReceivedCallback, 'taskId' | 'scheduledAtMs'>): string =>
  `${taskId}@${scheduledAtMs}`;

/**
 * A test target that records every callback in order. It runs in the test process, so it indexes callbacks on arrival:
 * scanning all of them for each task took 10 s with 13,000 tasks, during which no callback got a response.
 */
export interface Sink {
  readonly url: string;
  readonly received: readonly ReceivedCallback[];
  readonly taskIds: ReadonlySet<string>;
  /** The callbacks of each run, in order of arrival. */
  readonly byIdentity: ReadonlyMap<string, readonly ReceivedCallback[]>;
  close(): Promise<void>;
}

/** Starts a sink. `respond` returns the status and delay for each callback. */
export async function openSink(
  respond: (received: ReceivedCallback) => { readonly status: number; readonly delayMs: number } = () => ({
    status: 200,
    delayMs: 0,
  }),
  host = '127.0.0.1',
  port = 0,
): Promise<Sink> {
  const all: ReceivedCallback[] = [];
  const taskIds = new Set<string>();
  const byIdentity = new Map<string, ReceivedCallback[]>();
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const header = (name: string): string => String(request.headers[name] ?? '');
      const received: ReceivedCallback = {
        path: request.url ?? '',
        executionId: header('webhook-id'),
        taskId: header('xcron-task-id'),
        scheduledAtMs: Date.parse(header('xcron-scheduled-at')),
        attempt: Number(header('xcron-attempt')),
        receivedAtMs: Date.now(),
        body: Buffer.concat(chunks).toString(),
      };
      all.push(received);
      taskIds.add(received.taskId);
      const deliveries = byIdentity.get(runIdentityOf(received));
      if (deliveries === undefined) byIdentity.set(runIdentityOf(received), [received]);
      else deliveries.push(received);
      const { status, delayMs } = respond(received);
      const end = (): void => {
        response.writeHead(status);
        response.end();
      };
      if (delayMs === 0) end();
      else setTimeout(end, delayMs).unref();
    });
  });
  await once(server.listen(port, host), 'listening');
  return {
    url: `http://${host}:${(server.address() as AddressInfo).port}`,
    received: all,
    taskIds,
    byIdentity,
    close: () =>
      new Promise((closed) => {
        server.closeAllConnections();
        server.close(() => closed());
      }),
  };
}
