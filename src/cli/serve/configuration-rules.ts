import { isIP } from 'node:net';
import { resolve } from 'node:path';
import type { CertificateFiles } from '../../http/connections/certificates.ts';
import { isLoopback } from '../../node/sending/callback-guard.ts';
import { checkMaxInFlight } from './open-files.ts';
import { fileKey, type SettingName, type SettingValues } from './settings.ts';

/** The files of the certificate, or null for plain HTTP. */
export const certificateOf = ({ tlsCert, tlsKey }: SettingValues): CertificateFiles | null =>
  tlsCert === null || tlsKey === null ? null : { cert: resolve(tlsCert), key: resolve(tlsKey) };

const TOGETHER: readonly (readonly [SettingName, SettingName])[] = [
  ['tlsCert', 'tlsKey'],
  ['natsUser', 'natsPassword'],
  ['natsCertFile', 'natsKeyFile'],
];
const LOGINS: readonly SettingName[] = ['natsUser', 'natsToken', 'natsSeed', 'natsCredsFile'];

/** Whether the NATS servers can know the nodes from other clients. */
export const hasNatsLogin = (values: SettingValues): boolean =>
  [...LOGINS, 'natsCertFile' as const].some((name) => values[name] !== null);

/** Checks the rules that concern several settings together. */
export function rulesBroken(values: SettingValues): string[] {
  const { httpHost, apiToken, insecureOpen, natsUrl, natsEvents, nodeId, peers, join, role, clusterSecret } = values;
  const problems: string[] = [];
  if (!isLoopbackHost(httpHost) && apiToken === null && !insecureOpen) {
    problems.push(
      `http_host = "${httpHost}" makes this node reachable from other machines, but no API token is set. Set XCRON_API_TOKEN (or ` +
        '--api-token-file FILE), or listen on 127.0.0.1, or give --insecure-open if everyone who reaches the port may do everything',
    );
  }
  for (const [one, other] of TOGETHER) {
    if ((values[one] === null) !== (values[other] === null))
      problems.push(`${fileKey(one)} and ${fileKey(other)} go together: give both, or neither`);
  }
  if (values.callbackProxy === null && (values.callbackProxyLogin !== null || values.callbackProxyExcept.length > 0))
    problems.push('callback_proxy_login and callback_proxy_except are about a proxy: also give --callback-proxy');
  const tooFewFiles = values.maxInFlight === null ? null : checkMaxInFlight(values.maxInFlight);
  if (tooFewFiles !== null) problems.push(tooFewFiles);
  const logins = LOGINS.filter((name) => values[name] !== null).map(fileKey);
  if (logins.length > 1)
    problems.push(`${logins.join(' and ')} are different ways to log in to NATS; give only one of them`);
  if (natsUrl.length === 0) {
    const asked = [peers.length > 0 && 'peers', join && 'join', role === 'worker' && 'role = "worker"'];
    for (const what of asked.filter((one) => one !== false))
      problems.push(`${what} needs other nodes, which are reached through NATS: also give --nats-url`);
    if (natsEvents) problems.push('nats_events publishes events to NATS: also give --nats-url');
  }
  // The nodes form their cluster once all of them are present. If the list had a wrong name or a name twice, they would
  // wait for ever.
  const list = `peers = "${peers.join(',')}"`;
  const twice = new Set(peers.filter((name, at) => peers.indexOf(name) !== at));
  if (twice.size > 0) problems.push(`${list} names ${[...twice].join(' and ')} more than once; name each node once`);
  if (peers.length > 0 && !peers.includes(nodeId)) {
    problems.push(
      `${list} does not contain this node, "${nodeId}", but the nodes on this list form the cluster. Add "${nodeId}" to it, or give --node-id, or ` +
        'join an existing cluster with --join and without --peers',
    );
  }
  if (peers.length > 0 && join) {
    problems.push(
      `join and ${list} contradict each other: peers forms a new cluster, join enters an existing one; give only one of them`,
    );
  }
  // If a NATS server does not authenticate its clients, everyone who reaches it could pretend to be any node.
  const beyond = natsUrl.find((url) => !isLoopbackHost(hostOfUrl(url)));
  if (beyond !== undefined && clusterSecret === null && !hasNatsLogin(values)) {
    problems.push(
      `nats_url names ${beyond}, which other machines can reach, but nothing proves who sends a message there. Set XCRON_CLUSTER_SECRET (or ` +
        '--cluster-secret-file FILE) on all nodes, or give the nodes a user, token, nkey seed, credentials file or certificate',
    );
  }
  return problems;
}

/** The host without brackets. NATS also accepts URLs without a scheme. */
export const hostOfUrl = (url: string): string => {
  const { hostname } = new URL(/^[a-z]+:\/\//.test(url) ? url : `nats://${url}`);
  return hostname.replace(/^\[(.*)\]$/, '$1');
};

/**
 * `localhost` is the only name that counts as loopback, because other names may resolve to another address while the
 * node runs.
 */
export function isLoopbackHost(host: string): boolean {
  return isIP(host) === 0 ? host.toLowerCase() === 'localhost' : isLoopback(host);
}
