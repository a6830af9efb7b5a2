import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import type { Random } from '../../src/sim/random.ts';
import { portOf } from '../harness/ports.ts';
import { headerOf, pathOf, readRequests } from './http-parser.ts';

/**
 * The target of all callbacks. It records every request, and like a real target sometimes responds with an error or
 * late. Requests are parsed lazily.
 */
export interface Sink {
  readonly url: string;
  /** All origins of the sink. The first one is `url`. */
  readonly urls: readonly string[];
  readonly callbacks: readonly ReceivedCallback[];
  /** Returns when a callback was first received. */
  firstAtMs(taskId: string, scheduledAtMs: number): number | undefined;
  /** Disables the sink's faults: every later request gets an immediate 200. */
  disableFaults(): void;
  close(): Promise<void>;
}

export interface ReceivedCallback {
  readonly webhookId: string;
  readonly taskId: string;
  /** The client's serial number of the task, taken from the URL path. */
  readonly serial: number;
  readonly scheduledAtMs: number;
  readonly attempt: number;
  readonly receivedAtMs: number;
}

export interface SinkFaults {
  readonly random: Random;
  /** The fractions of first attempts that get a 503, a dropped connection, or a slow response. */
  readonly refused: number;
  readonly hungUp: number;
  readonly slow: number;
}

const SLOW_MS_MAX = 300;

interface RawRequest {
  readonly head: string;
  readonly receivedAtMs: number;
}

const callbackOf = ({ head, receivedAtMs }: RawRequest): ReceivedCallback => ({
  webhookId: headerOf(head, 'webhook-id'),
  taskId: headerOf(head, 'xcron-task-id'),
  serial: Number(pathOf(head).slice(1)),
  scheduledAtMs: Date.parse(headerOf(head, 'xcron-scheduled-at')),
  attempt: Number(headerOf(head, 'xcron-attempt')),
  receivedAtMs,
});

export async function openSink(faults: SinkFaults | null, origins = 1): Promise<Sink> {
  let unparsed: RawRequest[] = [];
  const callbacks: ReceivedCallback[] = [];
  const first = new Map<string, number>();
  const sockets = new Set<Socket>();
  let isFaultless = faults === null;

  function parsePending(): void {
    for (const callback of unparsed.map(callbackOf)) {
      callbacks.push(callback);
      const identity = `${callback.taskId}@${callback.scheduledAtMs}`;
      if (!first.has(identity)) first.set(identity, callback.receivedAtMs);
    }
    unparsed = [];
  }

  function respond(socket: Socket, status: string): void {
    if (socket.writable) socket.write(`HTTP/1.1 ${status}\r\ncontent-length: 0\r\n\r\n`);
  }

  function handleRequest(socket: Socket, head: string): void {
    unparsed.push({ head, receivedAtMs: Date.now() });
    const isFirst = headerOf(head, 'xcron-attempt') === '1';
    const draw = isFaultless || faults === null || !isFirst ? null : faults.random.next();
    if (draw === null || faults === null) respond(socket, '200 OK');
    else if (draw < faults.refused) respond(socket, '503 Service Unavailable');
    else if (draw < faults.refused + faults.hungUp) socket.destroy();
    else if (draw < faults.refused + faults.hungUp + faults.slow) {
      setTimeout(() => respond(socket, '200 OK'), faults.random.between(0, SLOW_MS_MAX));
    } else respond(socket, '200 OK');
  }

  function accept(socket: Socket): void {
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket));
    readRequests(socket, (head) => handleRequest(socket, head));
  }

  const servers = Array.from({ length: origins }, () => createServer({ noDelay: true }, accept));
  await Promise.all(servers.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
  const urls = servers.map((server) => `http://127.0.0.1:${portOf(server)}`);
  return {
    url: urls[0] ?? '',
    urls,
    get callbacks() {
      parsePending();
      return callbacks;
    },
    firstAtMs(taskId, scheduledAtMs) {
      parsePending();
      return first.get(`${taskId}@${scheduledAtMs}`);
    },
    disableFaults() {
      isFaultless = true;
    },
    async close() {
      for (const socket of sockets) socket.destroy();
      await Promise.all(servers.map((server) => new Promise((closed) => server.close(closed))));
    },
  };
}
