import { fork } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { pathOf, readRequests } from '../../faults/http-parser.ts';
import type { KeyAndCertificate } from '../../node/delivery/http/self-signed.ts';
import { ADDRESS, type Burst, type PlannedBurst } from './burst.ts';

/** One process that plays all HTTPS hosts. It reads the due time of a callback from its query. */
export interface Hosts extends Pick<PlannedBurst, 'port' | 'hangingPort'> {
  /** Resolves when all callbacks have a response. Then it closes all connections, as a minute without calls would. */
  receive(burst: Burst): Promise<Received>;
}

export interface Received {
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly connections: number;
  /** The connections that resumed a TLS session. */
  readonly resumed: number;
  /** The callbacks that arrived more than once. */
  readonly repeated: number;
}

const HOSTS_FLAG = '--hosts-process';
/** How long the connections stay open after the last response, so that the sender can read it. */
const LINGER_MS = 300;

if (process.argv[2] === HOSTS_FLAG) await serve(JSON.parse(process.argv[3] ?? ''));

async function listen(server: Server): Promise<number> {
  await once(server.listen({ port: 0, host: ADDRESS, backlog: 4_096 }), 'listening');
  return (server.address() as AddressInfo).port;
}

async function serve(tls: KeyAndCertificate): Promise<void> {
  const sockets = new Set<Socket>();
  let burst = { due: 0, responseMs: 0 };
  let lateMsByPath = new Map<string, number>();
  let counts = { connections: 0, resumed: 0, repeated: 0 };

  function report(): void {
    const lateMs = [...lateMsByPath.values()].sort((a, b) => a - b);
    const [medianMs = 0, p99Ms = 0] = [0.5, 0.99].map((share) => lateMs[Math.floor(lateMs.length * share)]);
    for (const socket of sockets) socket.destroy();
    sockets.clear();
    process.send?.({ medianMs, p99Ms, ...counts } satisfies Received);
  }

  const server = createTlsServer(tls, (socket) => {
    sockets.add(socket);
    counts.connections += 1;
    counts.resumed += Number(socket.isSessionReused());
    const respond = (): void => void socket.write('HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n');
    readRequests(socket, (head) => {
      const path = pathOf(head);
      if (lateMsByPath.has(path)) counts.repeated += 1;
      else {
        lateMsByPath.set(path, performance.timeOrigin + performance.now() - Number(path.split('due=')[1]));
        if (lateMsByPath.size === burst.due) setTimeout(report, burst.responseMs + LINGER_MS);
      }
      if (burst.responseMs === 0) respond();
      else setTimeout(respond, burst.responseMs);
    });
  });
  const hanging = createServer((socket) => socket.on('error', () => socket.destroy()).resume());
  process.on('message', (next: Burst) => {
    burst = next;
    lateMsByPath = new Map();
    counts = { connections: 0, resumed: 0, repeated: 0 };
  });
  process.on('disconnect', () => process.exit(0));
  process.send?.({ port: await listen(server), hangingPort: await listen(hanging) });
}

export async function startHosts(cleanup: AsyncDisposableStack, tls: KeyAndCertificate): Promise<Hosts> {
  const child = fork(import.meta.filename, [HOSTS_FLAG, JSON.stringify(tls)]);
  cleanup.defer(() => child.disconnect());
  const [ports] = await once(child, 'message');
  return {
    ...ports,
    async receive(burst) {
      child.send(burst);
      return (await once(child, 'message'))[0];
    },
  };
}
