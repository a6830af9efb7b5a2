import { once } from 'node:events';
import { createServer, isIPv6 } from 'node:net';

export const formatHttpUrl = (host: string, port: number, isSecure = false): string =>
  `${isSecure ? 'https' : 'http'}://${formatAddress(host, port)}`;

export const formatAddress = (host: string, port: number): string => `${isIPv6(host) ? `[${host}]` : host}:${port}`;

const WILDCARDS: ReadonlySet<string> = new Set(['0.0.0.0', '::', '[::]']);
/**
 * Whether a host is a wildcard address, which binds all interfaces and which other machines cannot use to reach the
 * node.
 */
export const isWildcardHost = (host: string): boolean => WILDCARDS.has(host);

/**
 * Returns the URL for clients on this machine. A wildcard address is replaced with the loopback address, which reaches
 * the same socket.
 */
export function formatLocalClientUrl(at: { readonly host: string; readonly port: number }, isSecure: boolean): string {
  const reachable = isWildcardHost(at.host) ? (at.host === '::' ? '::1' : '127.0.0.1') : at.host;
  return formatHttpUrl(reachable, at.port, isSecure);
}

/** Calls `listen` for the host. `::` means all addresses, which is `0.0.0.0` on a kernel without IPv6. */
export async function listenWithFallback<T>(host: string, listen: (host: string) => Promise<T>): Promise<T> {
  try {
    return await listen(host);
  } catch (error) {
    if (host === '::' && (error as NodeJS.ErrnoException).code === 'EAFNOSUPPORT') return listen('0.0.0.0');
    throw error;
  }
}

/**
 * Checks whether the port can be bound. Returns the error, or null on success. Connections that arrive during the check
 * are closed.
 */
export async function probeListenAddress(host: string, port: number): Promise<NodeJS.ErrnoException | null> {
  const server = createServer((socket) => socket.destroy());
  try {
    await listenWithFallback(host, (address) => once(server.listen(port, address), 'listening'));
  } catch (error) {
    return error as NodeJS.ErrnoException;
  }
  await new Promise((closed) => server.close(closed));
  return null;
}

/** Explains why the port cannot be bound, and suggests a remedy. */
export function describeListenError(error: NodeJS.ErrnoException, host: string, port: number): string {
  const address = formatAddress(host, port);
  switch (error.code) {
    case 'EADDRINUSE':
      return `${address} is in use by another process; stop that process, or use another port (--http-port)`;
    case 'EACCES':
      return `${address} cannot be bound by this user; use a port above 1023`;
    case 'EADDRNOTAVAIL':
      return `${host} is not an address of this machine`;
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `${host} cannot be resolved to an address`;
    default:
      return `${address} cannot be bound: ${error.message}`;
  }
}
