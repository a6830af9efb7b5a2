import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer, type Server } from 'node:net';

/**
 * Port reservations for programs that must know their port before they listen. A port that was only found free can be
 * taken meanwhile, by `listen(0)` or by an outgoing connection. Two rules prevent that:
 * - Reserved ports lie below the ephemeral range, which starts at 32768 on Linux and at 49152 on macOS and Windows.
 * - This process holds the UDP port of the same number until it exits, as a lock against other reservations.
 */
const PORT_MIN = 20_000;
const PORT_LIMIT = 32_768;
const ATTEMPTS_MAX = 1_000;

/** Reserves a TCP port on loopback for the lifetime of this process. */
export const reservePort = (): Promise<number> => reservePortRange(1);

/** Reserves consecutive ports, and returns the first. */
export async function reservePortRange(count: number): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const first = randomInt(PORT_MIN, PORT_LIMIT - count + 1);
    const ports = Array.from({ length: count }, (_, at) => first + at);
    const areFree = await Promise.all(ports.map(async (port) => (await tryLock(port)) && canListen(port)));
    if (areFree.every(Boolean)) return first;
  }
  throw new Error(`found no free port between ${PORT_MIN} and ${PORT_LIMIT}`);
}

export const reservePorts = (count: number): Promise<readonly number[]> =>
  Promise.all(Array.from({ length: count }, reservePort));

export function portOf(server: Server): number {
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('the server is not listening on a TCP port');
  return address.port;
}

const tryLock = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const lock = createSocket('udp4').unref();
    lock.once('error', () => lock.close(() => resolve(false)));
    lock.bind(port, '127.0.0.1', () => resolve(true));
  });

const canListen = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
