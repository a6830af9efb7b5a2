import { isIP } from 'node:net';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { SENDER_NODE } from '../../raft/types.ts';
import { isLoopbackHost } from '../../server/config/configuration-rules.ts';
import { formatAddress } from '../../server/config/listen-address.ts';
import { SETTINGS } from '../../server/config/settings.ts';
import { type Machine, OPERATOR, PORTS } from './init-machines.ts';

/** Makes a NATS server drop a frozen node in seconds rather than minutes, so that requests go to the others. */
export const NATS_PING_SETTINGS = 'ping_interval: "2s"\nping_max: 2';

export interface ClusterPlan {
  readonly machines: readonly Machine[];
  readonly scheme: 'http' | 'https';
  /** Further names in the certificate of every node's API. */
  readonly apiNames: readonly string[];
}

export const SUBJECT_PREFIX = `xcron.${SETTINGS.cluster.fallback}`;

const formatList = (items: readonly string[]): string => `[${items.map((item) => `"${item}"`).join(', ')}]`;
const listVoters = (machines: readonly Machine[]): readonly Machine[] =>
  machines.filter(({ role }) => role === 'voter');
const listUrls = (scheme: string, machines: readonly Pick<Machine, 'host'>[], port: number): readonly string[] =>
  machines.map(({ host }) => `${scheme}://${formatAddress(host, port)}`);

/** A host's address may belong to a NAT gateway, so nodes listen on all. Loopback addresses can share a machine. */
function chooseListenHost(host: string): string {
  if (isLoopbackHost(host)) return host;
  return isIP(host) === 6 ? '::' : '0.0.0.0';
}

/** A name may have only IPv6 addresses. Unlike nats-server, the API accepts IPv6 only on `::`. */
const chooseApiHost = (host: string): string =>
  isIP(host) === 0 && !isLoopbackHost(host) ? '::' : chooseListenHost(host);

export const formatNodeSettings = ({ name, host, role }: Machine, { machines, scheme }: ClusterPlan): string => `\
# Start this node on ${host}: xcron serve --config xcron.toml
paths_relative_to_file = true
node_id = "${name}"
${role === SENDER_NODE ? 'role = "worker"' : `peers = ${formatList(listVoters(machines).map((voter) => voter.name))}`}
data_dir = "data"
cluster_secret_file = "cluster-secret"

http_host = "${chooseApiHost(host)}"
http_port = ${PORTS.api}
http_url = "${scheme}://${formatAddress(host, PORTS.api)}"
api_token_file = "api-token"
${scheme === 'https' ? 'tls_cert = "api-cert.pem"\ntls_key = "api-key.pem"\n' : ''}
nats_server_config = "nats-server.conf"
nats_url = ${formatList(listUrls('tls', [{ host }, ...machines.filter((other) => other.name !== name)], PORTS.nats))}
nats_ca_file = "ca.pem"
nats_cert_file = "cert.pem"
nats_key_file = "key.pem"
nats_seed_file = "nats-seed"
`;

/** The permissions of ops/nats/nodes.conf. A test keeps the two equal. */
function listPermissions(user: string): { publish: readonly string[]; subscribe: readonly string[] } {
  const prefix = (...subjects: string[]): string[] => subjects.map((subject) => `${SUBJECT_PREFIX}.${subject}`);
  if (user === OPERATOR)
    return { publish: [...prefix('ops.>'), '$SRV.>'], subscribe: [...prefix('events.>'), '_INBOX.>'] };
  return {
    publish: prefix(`raft.0.*.${user}`, `bulk.0.*.${user}`, 'events.>'),
    subscribe: [
      ...prefix(`raft.0.${user}.*`, 'raft.0.all.*', `bulk.0.${user}.*`),
      '$SRV.>',
      ...prefix('ops.*.*', `ops.*.node.${user}.*`, 'ops.*.all.*'),
    ],
  };
}

const formatUser = ([user, publicKey]: readonly [string, string]): string => `\
      # ${user}
      {
        nkey: ${publicKey}
        permissions {
          publish: ${formatList(listPermissions(user).publish)}
          subscribe: ${formatList(listPermissions(user).subscribe)}${user === OPERATOR ? '' : '\n          allow_responses: true'}
        }
      }`;

export function formatNatsSettings(own: Machine, plan: ClusterPlan, publicKeys: ReadonlyMap<string, string>): string {
  const others = plan.machines.filter(({ name }) => name !== own.name);
  return `\
# The node starts this server, with this folder as its working directory.
server_name: "${own.name}"
listen: "${formatAddress(chooseListenHost(own.host), PORTS.nats)}"
# A node that is short of CPU needs more than the default of two seconds for each of these steps.
tls { cert_file: "cert.pem", key_file: "key.pem", timeout: 10 }
authorization { timeout: 20 }

cluster {
  name: xcron
  listen: "${formatAddress(chooseListenHost(own.host), PORTS.routes)}"
  # Only the addresses in the certificates may be announced to servers and clients.
  advertise: "${formatAddress(own.host, PORTS.routes)}"
  no_advertise: true
  # Both ends of a route need a certificate from this CA.
  tls { cert_file: "cert.pem", key_file: "key.pem", ca_file: "ca.pem", verify: true, timeout: 10 }
  routes: ${formatList(listUrls('nats', others, PORTS.routes))}
}

${NATS_PING_SETTINGS}
write_deadline: "5s"
max_payload: 1MB

accounts {
  XCRON {
    users: [
${[...publicKeys].map(formatUser).join('\n')}
    ]
  }
}
`;
}

/** Bash and zsh tell a sourced file its path. Other shells try `folders`, where it was written or will be moved. */
export const formatOperatorVariables = ({ machines, scheme }: ClusterPlan, folders: readonly string[]): string => `\
# Sets the variables for the xcron and nats commands. Load it with: . operator/env
operator=$(CDPATH= cd -- "$(dirname -- "\${BASH_SOURCE:-$0}")" >/dev/null && pwd)
${folders.map((folder) => `[ -f "$operator/nats-seed" ] || operator=${shellQuote(folder)}`).join('\n')}
export XCRON_SERVER='${listUrls(scheme, listVoters(machines), PORTS.api).join(',')}'
export XCRON_URL="$XCRON_SERVER"
export XCRON_API_TOKEN="$(cat "$operator/api-token")"
export NODE_EXTRA_CA_CERTS="$operator/ca.pem"
# Without the slashes, the nats command rejects a list that starts with an IPv6 address.
export NATS_URL='${listUrls('tls', machines, PORTS.nats).join('/,')}/'
export NATS_CA="$operator/ca.pem"
export NATS_NKEY="$operator/nats-seed"
`;
