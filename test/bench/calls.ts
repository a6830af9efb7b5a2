import { fork } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { pathOf, readRequests } from '../faults/http-parser.ts';
import { createSelfSigned, type KeyAndCertificate } from '../node/delivery/http/self-signed.ts';
import { createTempDir } from './own-servers.ts';

/**
 * The target of all callbacks, in a separate process. A callback's path starts with its due time, so that lateness is measured
 * the same way for every product.
 */
export interface BenchTarget {
  readonly origin: string;
  /** Resolves when `count` more calls have arrived. */
  waitForCalls(count: number): Promise<LatenessStats>;
}

export interface LatenessStats {
  readonly medianLateMs: number;
  /** The 99th percentile of lateness. */
  readonly p99LateMs: number;
  readonly lastLateMs: number;
  readonly maxLateMs: number;
}

const RECEIVER_FLAG = '--receive';

if (process.argv[2] === RECEIVER_FLAG) receive(JSON.parse(process.argv[3] ?? 'null'));

/**
 * Returns a function that records the lateness of a call from its due time. The parent process receives the statistics.
 */
function createLatenessRecorder(): (dueAtMs: number) => void {
  let expected = 0;
  let lateMs: number[] = [];
  process.on('message', (count: number) => {
    expected = count;
    lateMs = [];
  });
  process.on('disconnect', () => process.exit(0));
  return (dueAtMs) => {
    // Date.now() has only millisecond resolution, and a single node is late by just a few milliseconds.
    lateMs.push(performance.timeOrigin + performance.now() - dueAtMs);
    if (lateMs.length !== expected) return;
    const lastLateMs = lateMs.at(-1) ?? 0;
    lateMs.sort((a, b) => a - b);
    const [medianLateMs = 0, p99LateMs = 0] = [0.5, 0.99].map((share) => lateMs[Math.floor(expected * share)]);
    process.send?.({ medianLateMs, p99LateMs, lastLateMs, maxLateMs: lateMs.at(-1) ?? 0 } satisfies LatenessStats);
  };
}

function receive(tls: KeyAndCertificate | null): void {
  const record = createLatenessRecorder();
  const serve = (socket: Socket): void =>
    readRequests(socket, (head) => {
      record(Number.parseInt(pathOf(head).slice(1), 10));
      socket.write('HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n');
    });
  const server = tls === null ? createServer(serve) : createTlsServer(tls, serve);
  server.listen(0, '127.0.0.1', () => {
    const address = server.address();
    if (address !== null && typeof address === 'object') process.send?.(address.port);
  });
}

/** Returns a function that gives each task its own URL at the target. */
export function createUrlSequence({ origin }: BenchTarget): (dueAtMs: number) => string {
  let id = 0;
  return (dueAtMs) => `${origin}/${dueAtMs}/${id++}`;
}

/** Creates a certificate that the processes which start later trust. */
export function trustCertificate(cleanup: AsyncDisposableStack, dnsName: string): KeyAndCertificate {
  const tls = createSelfSigned(dnsName);
  const file = join(createTempDir(cleanup, 'certificate'), 'target.pem');
  writeFileSync(file, tls.cert);
  process.env.NODE_EXTRA_CA_CERTS = file;
  cleanup.defer(() => void delete process.env.NODE_EXTRA_CA_CERTS);
  return tls;
}

/** With `tls`, a certificate for `localhost`, the target uses HTTPS. */
export async function startTarget(
  cleanup: AsyncDisposableStack,
  tls: KeyAndCertificate | null = null,
): Promise<BenchTarget> {
  const receiver = fork(import.meta.filename, [RECEIVER_FLAG, JSON.stringify(tls)]);
  cleanup.defer(() => receiver.disconnect());
  const nextMessage = <T>(): Promise<T> =>
    new Promise((resolve) => receiver.once('message', (message) => resolve(message as T)));
  return {
    origin: `${tls === null ? 'http://127.0.0.1' : 'https://localhost'}:${await nextMessage<number>()}`,
    waitForCalls(count) {
      receiver.send(count);
      return nextMessage<LatenessStats>();
    },
  };
}
