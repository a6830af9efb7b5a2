import { createConnection, type Socket } from 'node:net';
import { fillSequence, startSequence } from './sequence.ts';

/**
 * An HTTP load generator that runs as a separate process and prints one line of JSON. It uses raw sockets, because an
 * HTTP client library would use more of the second core than the server under test.
 *
 *   node test/bench/load.ts '{"port":…,"connections":64,"seconds":5,…}'
 */
export interface LoadOptions {
  readonly port: number;
  readonly connections: number;
  readonly seconds: number;
  readonly path: string;
  /** May contain `SEQUENCE`. */
  readonly body: string;
  /** Opens a new connection for each request. */
  readonly closing?: boolean;
  /** A string that every successful response contains. */
  readonly expect: string;
}

export interface LoadResult {
  /** `requests` counts the measured requests. The next field counts all responses, including those of the warm-up. */
  readonly requests: number;
  readonly responses: number;
  readonly errors: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

const load = JSON.parse(process.argv[2] ?? '{}') as LoadOptions;
const requestHead = `POST ${load.path} HTTP/1.1\r\nhost: 127.0.0.1:${load.port}\r\ncontent-type: application/json\r\n${load.closing === true ? 'connection: close\r\n' : ''}`;
let sequence = startSequence();

function buildRequest(): string {
  const body = fillSequence(load.body, sequence++);
  return `${requestHead}content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
}

const WARM_UP_MS = 1_000;
const latenciesMs: number[] = [];
let errors = 0;
let responses = 0;
const measureFrom = performance.now() + WARM_UP_MS;
const until = measureFrom + load.seconds * 1_000;

function connect(): Promise<void> {
  return new Promise((done, fail) => {
    const socket: Socket = createConnection({ port: load.port, host: '127.0.0.1', noDelay: true });
    let sentAt = 0;
    let received = '';
    const send = (): void => {
      sentAt = performance.now();
      received = '';
      socket.write(buildRequest());
    };
    socket.setEncoding('latin1');
    socket.on('connect', send);
    socket.on('error', fail);
    socket.on('data', (chunk: string) => {
      received += chunk;
      const head = received.indexOf('\r\n\r\n');
      if (head < 0) return;
      const length = Number(/content-length: (\d+)/i.exec(received)?.[1] ?? 0);
      if (received.length < head + 4 + length) return;
      const now = performance.now();
      responses += 1;
      if (!received.includes(load.expect)) errors += 1;
      if (sentAt >= measureFrom) latenciesMs.push(now - sentAt);
      if (now >= until) {
        socket.destroy();
        done();
      } else if (load.closing === true) {
        socket.destroy();
        connect().then(done, fail);
      } else send();
    });
  });
}

await Promise.all(Array.from({ length: load.connections }, connect));
latenciesMs.sort((a, b) => a - b);
const percentile = (share: number): number =>
  latenciesMs[Math.min(latenciesMs.length - 1, Math.floor(latenciesMs.length * share))] ?? 0;
const result: LoadResult = {
  requests: latenciesMs.length,
  responses,
  errors,
  perSecond: Math.round(latenciesMs.length / load.seconds),
  p50Ms: percentile(0.5),
  p99Ms: percentile(0.99),
  maxMs: latenciesMs.at(-1) ?? 0,
};
console.log(JSON.stringify(result));
