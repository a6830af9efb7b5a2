import type { X509Certificate } from 'node:crypto';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { isValidForHost } from '../../api/http/connections/certificates.ts';
import { memoizeLast } from '../../lib/base/memoize-last.ts';
import { formatHttpUrl } from './listen-address.ts';

/** The interfaces are listed once in this time, because a host of containers has hundreds. */
const INTERFACES_TTL_MS = 5_000;
const listInterfaces = memoizeLast((_period: number) => Object.values(networkInterfaces()).flatMap((of) => of ?? []));

/**
 * Returns the URL at which targets reach a node that listens on all addresses: its first external address, or a name
 * of its certificate. Other members and clients do not get it (decision 0026).
 */
export function findReportBaseUrl(
  { host, port }: { readonly host: string; readonly port: number },
  { httpBasePath }: { readonly httpBasePath: string },
  certificate: { readonly leaf: X509Certificate } | null,
  interfaces: readonly NetworkInterfaceInfo[] = listInterfaces(Math.floor(performance.now() / INTERFACES_TTL_MS)),
): string {
  const external = interfaces.filter(({ internal }) => !internal);
  const ipv6 = external.filter((one) => one.family === 'IPv6' && one.scopeid === 0 && host !== '0.0.0.0');
  const addresses = [...external.filter(({ family }) => family === 'IPv4'), ...ipv6].map(({ address }) => address);
  const names = certificate?.leaf.subjectAltName?.match(/(?<=DNS:)(?!localhost\b)[\w.-]+/g) ?? [];
  const accepted = [...addresses, ...names, '127.0.0.1', 'localhost'].find(
    (candidate) => certificate === null || isValidForHost(certificate.leaf, candidate),
  );
  return formatHttpUrl(accepted ?? addresses[0] ?? '127.0.0.1', port, certificate !== null) + httpBasePath;
}
