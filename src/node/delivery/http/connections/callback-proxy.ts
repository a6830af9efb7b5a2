import { isIP, type Socket } from 'node:net';
import { isLocalhost } from '../callback-url.ts';
import { type CidrList, isLoopback, parseCidrs } from './ssrf-guard.ts';

/** The egress HTTP proxy for callbacks. */
export interface CallbackProxy {
  readonly hostname: string;
  readonly port: number;
  /** Whether the connection to the proxy itself uses TLS. */
  readonly usesTls: boolean;
  /** The value of `Proxy-Authorization`. Null if the proxy needs no credentials. */
  readonly authorization: string | null;
  /** Whether callbacks to this host go through the proxy. */
  appliesTo(hostname: string): boolean;
}

export interface ProxyOptions {
  readonly url: string;
  /** `user:password`. */
  readonly login: string | null;
  /** Hosts that bypass the proxy: domains with their subdomains, addresses and networks. */
  readonly except: readonly string[];
}

export function createCallbackProxy({ url, login, except }: ProxyOptions): CallbackProxy {
  const { protocol, hostname, port } = new URL(url);
  const usesTls = protocol === 'https:';
  const names = except.flatMap((one) => (parseNetworks([one]) === null ? [normalizeDomain(one)] : []));
  const networks = parseNetworks(except.filter((one) => parseNetworks([one]) !== null));
  return {
    hostname: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(port) || (usesTls ? HTTPS_PORT : HTTP_PORT),
    usesTls,
    authorization: login === null ? null : `Basic ${Buffer.from(login).toString('base64')}`,
    appliesTo(host) {
      if (isIP(host) !== 0) return !isLoopback(host) && networks?.includes(host) !== true;
      const name = normalizeDomain(host);
      // Behind a proxy, localhost would be another machine.
      return !isLocalhost(name) && !names.some((one) => name === one || name.endsWith(`.${one}`));
    },
  };
}

const HTTP_PORT = 80;
const HTTPS_PORT = 443;

function parseNetworks(texts: readonly string[]): CidrList | null {
  const parsed = parseCidrs(texts);
  return parsed.ok ? parsed.value : null;
}

/** `.example.com`, `*.example.com` and `example.com` mean the same. */
const normalizeDomain = (text: string): string =>
  text
    .toLowerCase()
    .replace(/^\*?\./, '')
    .replace(/\.$/, '');

const HEADER_CHARS_MAX = 16_384;

/**
 * Opens a CONNECT tunnel through the proxy (RFC 9110 §9.3.6). `done` is called once: with null when the tunnel is open,
 * otherwise with a description of the failure.
 */
export function openTunnel(
  { authorization }: CallbackProxy,
  socket: Socket,
  target: { readonly hostname: string; readonly port: number },
  done: (refusal: string | null) => void,
): void {
  const host = `${isIP(target.hostname) === 6 ? `[${target.hostname}]` : target.hostname}:${target.port}`;
  const login = authorization === null ? '' : `Proxy-Authorization: ${authorization}\r\n`;
  let head = '';
  const end = (refusal: string | null): void => {
    socket.off('data', onData).off('close', onClose);
    socket.pause();
    done(refusal);
  };
  const onClose = (): void => end('closed the connection before responding');
  const onData = (chunk: Buffer): void => {
    head += chunk.toString('latin1');
    const endsAt = head.indexOf('\r\n\r\n');
    if (endsAt === -1 && head.length <= HEADER_CHARS_MAX) return;
    const [, status = ''] = /^HTTP\/1\.\d ([1-9]\d\d)/.exec(head) ?? [];
    end(
      endsAt !== -1 && status.startsWith('2')
        ? null
        : status === ''
          ? 'sent a non-HTTP response'
          : `responded with ${status}`,
    );
  };
  // After an error, the socket closes.
  socket
    .on('error', () => {})
    .on('data', onData)
    .once('close', onClose);
  socket.write(`CONNECT ${host} HTTP/1.1\r\nHost: ${host}\r\n${login}\r\n`);
}
