import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { TLSSocket } from 'node:tls';

export interface MockRelayOptions {
  /** Without a certificate, the relay refuses STARTTLS. */
  readonly certificate?: { readonly cert: string; readonly key: string };
  readonly startsWithTls?: boolean;
  /** Overrides the reply to a command, to `CONNECT`, or to the `.` that ends a message. Null sends no reply. */
  readonly reply?: (command: string) => string | null | undefined;
}

/** Starts an SMTP server in this process, which stops with the test. */
export async function startMockRelay(t: TestContext, { certificate, startsWithTls, reply }: MockRelayOptions = {}) {
  const commands: string[] = [];
  const messages: string[] = [];
  const sockets = new Set<Socket>();
  const replies: Readonly<Record<string, string>> = {
    CONNECT: '220 mock',
    EHLO: '250-mock\r\n250 AUTH PLAIN',
    STARTTLS: certificate === undefined ? '502 no TLS' : '220 ready',
    AUTH: '235 accepted',
    DATA: '354 continue',
    '.': '250 queued',
    QUIT: '221 bye',
  };
  const secure = (socket: Socket): Socket => new TLSSocket(socket, { isServer: true, ...certificate });

  function respond(socket: Socket, command: string): string | null {
    commands.push(command);
    const custom = reply?.(command);
    const text = custom === undefined ? (replies[command.split(' ')[0] ?? ''] ?? '250 ok') : custom;
    if (text !== null) socket.write(`${text}\r\n`);
    return text;
  }

  function serve(socket: Socket): Socket {
    let received = '';
    let isInMessage = false;
    socket.on('error', () => socket.destroy());
    return socket.on('data', (chunk) => {
      received += chunk;
      if (!received.endsWith(isInMessage ? '\r\n.\r\n' : '\r\n')) return;
      const command = isInMessage ? '.' : received.trim();
      const text = respond(socket, command);
      if (isInMessage && text?.startsWith('250')) messages.push(received);
      isInMessage = text?.startsWith('354') === true;
      received = '';
      if (command === 'STARTTLS' && text?.startsWith('220')) serve(secure(socket.removeAllListeners('data')));
    });
  }

  const server = createServer((socket) => {
    sockets.add(socket.on('close', () => sockets.delete(socket)));
    respond(serve(startsWithTls ? secure(socket) : socket), 'CONNECT');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { server, port: (server.address() as AddressInfo).port, commands, messages, sockets };
}
