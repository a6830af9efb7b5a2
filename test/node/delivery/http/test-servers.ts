import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, createServer as createRawServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../../../ops/tools/remove-own.mjs';
import { reservePort } from '../../../harness/ports.ts';

/** A real server on loopback. It is closed when the test ends. */
export interface TestServer {
  readonly url: string;
  readonly port: number;
}

export interface ReceivedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export async function listen(t: TestContext, server: Server, host = '127.0.0.1', onPort = 0): Promise<TestServer> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    socket.on('close', () => sockets.delete(socket));
  });
  server.listen(onPort, host);
  await once(server, 'listening');
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const { port } = server.address() as AddressInfo;
  return { port, url: `http://${host}:${port}/hook` };
}

/** Starts an HTTP server that records its requests. */
export async function startHttpTarget(
  t: TestContext,
  handler: (request: IncomingMessage, response: ServerResponse, body: Buffer) => void = (_request, response) =>
    response.end(),
): Promise<TestServer & { readonly received: ReceivedRequest[]; readonly sockets: () => number }> {
  const received: ReceivedRequest[] = [];
  let sockets = 0;
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const body = Buffer.concat(chunks);
      received.push({ method: request.method ?? '', path: request.url ?? '', headers: request.headers, body });
      handler(request, response, body);
    });
    request.on('error', () => {});
  });
  server.on('connection', () => {
    sockets += 1;
  });
  return { ...(await listen(t, server)), received, sockets: () => sockets };
}

/**
 * Starts a TCP server that sends raw bytes, to simulate targets that violate HTTP. `connections` counts all accepted
 * connections.
 */
export async function startRawTarget(
  t: TestContext,
  onConnection: (socket: Socket, nth: number) => void,
): Promise<TestServer & { readonly bytes: () => string; readonly connections: () => number }> {
  let bytes = '';
  let connections = 0;
  const server = createRawServer((socket) => {
    connections += 1;
    socket.on('data', (chunk: Buffer) => {
      bytes += chunk.toString('latin1');
    });
    onConnection(socket, connections);
  });
  return { ...(await listen(t, server)), bytes: () => bytes, connections: () => connections };
}

/** Writes certificates to a PEM bundle for SSL_CERT_FILE, in its own temporary directory. */
export function writeCertificateFile(t: TestContext, ...certificates: string[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-authorities-'));
  t.after(() => removeOwn(folder));
  const path = join(folder, 'authorities.pem');
  writeFileSync(path, certificates.join('\n'));
  return path;
}

/** Returns a loopback port that refuses connections. */
export const findClosedPort = reservePort;
