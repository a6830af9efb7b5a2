import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Clock, Timer } from '../../clock.ts';
import { qualifyReceiverName } from '../../tasks/receiver.ts';
import type { Admission, Caller } from '../admission.ts';
import { type ApiError, apiError } from '../answers/api-error.ts';
import { TOKEN_LOOK_MS } from '../limits.ts';
import { endWith } from './malformed.ts';

/** Takes the connections over which programs without an address get their callbacks. */
export interface ReceiverConnections {
  /**
   * `receiver` is the name of the program, with its namespace. It gets callbacks only while `isAllowed`. Returns what
   * ends the connection, after the callback that it has.
   */
  join(receiver: string, socket: Duplex, isAllowed: () => boolean): () => void;
  /** Whether this node can take one more. */
  hasCapacityFor(receiver: string): boolean;
}

/** The protocol that such a program asks for. It is HTTP/1.1 with the roles exchanged. */
const PROTOCOL = 'xcron';
export const RECEIVERS_PATH = '/v1/receivers/';
const PATH = /^\/v1(?:\/namespaces\/([^/?]+))?\/receivers\/([^/?]+)$/;
export const RECEIVER_NAME_PATTERN = '^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$';
export const RECEIVER_NAME = new RegExp(RECEIVER_NAME_PATTERN);

interface TakingReceivers {
  readonly server: Server;
  readonly clock: Pick<Clock, 'setTimer'>;
  readonly basePath: string;
  readonly admission: Admission;
  readonly receivers: ReceiverConnections;
  /** Gives the connection of another protocol back, with its request as it would be without that wish. */
  readonly takeAnew: (socket: Socket) => void;
  /** This connection does not belong to the server any more. */
  readonly left: (socket: Socket) => void;
}

export function takeReceivers({
  server,
  clock,
  basePath,
  admission,
  receivers,
  takeAnew,
  left,
}: TakingReceivers): void {
  server.on('upgrade', async (request: IncomingMessage, duplex: Duplex, head: Buffer) => {
    const socket = duplex as Socket;
    socket.on('error', () => socket.destroy());
    if (request.headers.upgrade?.toLowerCase() !== PROTOCOL) {
      socket.unshift(Buffer.concat([Buffer.from(withoutUpgrade(request), 'latin1'), head]));
      takeAnew(socket);
      return;
    }
    const { url = '' } = request;
    const [, namespace, name = ''] = PATH.exec(url.startsWith(basePath) ? url.slice(basePath.length) : '') ?? [];
    const receiver = qualifyReceiverName(namespace, name);
    const admitted = admission.refuseHead(request) ?? (await admission.admit(request));
    if ('failed' in admitted) {
      endWith(socket, admitted);
      return;
    }
    const error = refuseReceiver(admitted, name, namespace) ?? (receivers.hasCapacityFor(receiver) ? null : FULL);
    if (error !== null) {
      endWith(socket, error);
      return;
    }
    left(socket);
    socket.setTimeout(0).setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    if (head.length > 0) socket.unshift(head);
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${PROTOCOL}\r\n\r\n`);
    const end = receivers.join(receiver, socket, () => admitted.isStill());
    if (admitted.isRevocable) lookAtToken(request, socket, end);
  });

  /** Calls `end` soon after the token was revoked or has expired. While nobody can be asked, it counts as good. */
  function lookAtToken(request: IncomingMessage, socket: Socket, end: () => void): void {
    const lookLater = (): Timer =>
      clock.setTimer(TOKEN_LOOK_MS, async () => {
        const admitted = await admission.admit(request);
        if ('failed' in admitted && admitted.code === 'unauthorized') end();
        else if (!socket.destroyed) timer = lookLater();
      });
    let timer = lookLater();
    socket.once('close', () => timer.cancel());
  }
}

const KEEP_ALIVE_MS = 60_000;
const FULL = apiError('too_many_connections', 'this node takes no more programs: connect to another one');

/** Callbacks carry secrets, so only an admin and tokens for just this name may have them. */
function refuseReceiver({ role, namespace: own, receivers }: Caller, name: string, asked?: string): ApiError | null {
  if (name === '') return apiError('route_not_found', `programs connect to ${RECEIVERS_PATH}NAME`);
  if (!RECEIVER_NAME.test(name))
    return apiError('validation_failed', 'the name of a program has small letters, digits and hyphens');
  if (role === 'admin') return null;
  if (role !== 'receiver' || receivers?.includes(name) !== true)
    return apiError('forbidden', `this needs a token of the role receiver for the name ${name}`);
  if ((own ?? undefined) === asked) return null;
  const path = own === null ? RECEIVERS_PATH : `/v1/namespaces/${own}/receivers/`;
  return apiError('forbidden', `your token receives ${name} at ${path}${name}`);
}

/**
 * Some clients offer to change to HTTP/2 with each request, as that of Java does. Older versions of Node then give the
 * whole connection away, so the request is read once more without that offer.
 */
function withoutUpgrade({ method, url, httpVersion, rawHeaders }: IncomingMessage): string {
  const lines = [`${method} ${url} HTTP/${httpVersion}`];
  for (let at = 0; at < rawHeaders.length; at += 2)
    if (!/^(?:upgrade|connection|http2-settings)$/i.test(rawHeaders[at] ?? ''))
      lines.push(`${rawHeaders[at]}: ${rawHeaders[at + 1]}`);
  return `${lines.join('\r\n')}\r\n\r\n`;
}
