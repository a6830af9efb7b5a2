import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { isValidForHost } from '../../api/http/connections/certificates.ts';
import { formatHttpUrl, isWildcardHost } from './listen-address.ts';
import type { SettingValues } from './settings.ts';

type AddressSettings = Pick<SettingValues, 'httpHost' | 'httpPort' | 'httpBasePath' | 'httpUrl' | 'tlsCert'>;

/**
 * Returns the URL, with the base path, at which a command reaches this machine's node. `http_url` is used only if the
 * certificate names no local address, because a machine behind NAT may be unable to reach its own public address.
 */
export function findOwnNodeUrl({ httpHost, httpPort, httpBasePath, httpUrl, tlsCert }: AddressSettings): string {
  const format = (host: string): string => `${formatHttpUrl(host, httpPort, tlsCert !== null)}${httpBasePath}`;
  const hosts = listLocalHosts(httpHost);
  if (tlsCert === null) return format(hosts[0]);
  const certificate = readLeafCertificate(tlsCert);
  const named = hosts.find((host) => certificate !== null && isValidForHost(certificate, host));
  return named === undefined ? (httpUrl ?? format(hosts[0])) : format(named);
}

/** A socket on `::` accepts IPv4 too, and 127.0.0.1 also exists where IPv6 is disabled. */
function listLocalHosts(listenHost: string): readonly [string, ...string[]] {
  if (!isWildcardHost(listenHost)) return [listenHost];
  return listenHost === '0.0.0.0' ? ['127.0.0.1', 'localhost'] : ['127.0.0.1', '::1', 'localhost'];
}

function readLeafCertificate(path: string): X509Certificate | null {
  try {
    // A pipe can be read only once, by the node.
    return statSync(path).isFile() ? new X509Certificate(readFileSync(path)) : null;
  } catch {
    return null;
  }
}
