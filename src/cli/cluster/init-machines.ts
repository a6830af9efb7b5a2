import { ok, type Result, refused } from '../../lib/base/result.ts';
import { escapeControlCharacters, truncateText } from '../../lib/text/untrusted-text.ts';
import { SENDER_NODE } from '../../raft/types.ts';
import { extractUrlHost } from '../../server/config/configuration-rules.ts';
import { formatAddress, isWildcardHost } from '../../server/config/listen-address.ts';
import { SETTINGS } from '../../server/config/settings.ts';

export interface Machine {
  readonly name: string;
  /** A lowercase host name, or an IP address without brackets. */
  readonly host: string;
  readonly role: 'voter' | typeof SENDER_NODE;
}

export const OPERATOR = 'operator';
export const PORTS = { api: 8000, nats: 4222, routes: 6222 } as const;
const CLUSTER_SIZES = [3, 5, 7];
/** Every machine has a NATS route to every other. */
const SENDER_NODES_MAX = 32;
const API_NAMES_MAX = 32;
const SHOWN_CHARS_MAX = 80;

export const splitLists = (args: readonly string[]): readonly string[] =>
  args.flatMap((arg) => arg.split(',').map((one) => one.trim())).filter((one) => one !== '');

/** The part before an @ may contain a password (invariant I11). */
export const quoteArgument = (text: string): string =>
  `"${escapeControlCharacters(truncateText(text.replace(/^.*@/s, '…@'), SHOWN_CHARS_MAX))}"`;

/** Parses NAME=HOST arguments. Accepted names and hosts need no escaping in TOML, NATS, OpenSSL or shell syntax. */
export function parseMachines(
  voterArgs: readonly string[],
  senderNodeArgs: readonly string[] = [],
): Result<readonly Machine[], string> {
  const voters = splitLists(voterArgs);
  const senderNodes = splitLists(senderNodeArgs);
  if (senderNodes.length > SENDER_NODES_MAX)
    return refused(`give at most ${SENDER_NODES_MAX} sender nodes, not ${senderNodes.length}`);
  const machines: Machine[] = [];
  for (const [index, text] of [...voters, ...senderNodes].entries()) {
    const parsed = parseMachine(text, index < voters.length ? 'voter' : SENDER_NODE, machines);
    if (!parsed.ok) return refused(`${quoteArgument(text)}: ${parsed.error}`);
    machines.push(parsed.value);
  }
  if (CLUSTER_SIZES.includes(voters.length)) return ok(machines);
  return refused(
    `a cluster needs 3, 5 or 7 machines, not ${voters.length}: a majority must be up, so an even number survives ` +
      'no more failures than one machine fewer. A single node needs only "xcron serve", and a sender node --worker',
  );
}

export function parseApiNames(args: readonly string[]): Result<readonly string[], string> {
  const hosts = new Set<string>();
  for (const text of splitLists(args)) {
    const host = parseHost(text);
    if (!host.ok) return refused(`--api-name ${quoteArgument(text)}: ${host.error}`);
    hosts.add(host.value);
  }
  if (hosts.size > API_NAMES_MAX) return refused(`give --api-name at most ${API_NAMES_MAX} names, not ${hosts.size}`);
  return ok([...hosts]);
}

function parseMachine(text: string, role: Machine['role'], earlier: readonly Machine[]): Result<Machine, string> {
  const [, name, address] = /^([^=]*)=(.+)$/s.exec(text) ?? [];
  if (name === undefined || address === undefined) return refused('write NAME=HOST, such as n1=10.0.0.1');
  if (SETTINGS.nodeId.read(name) === null) return refused(`a name is lowercase: ${SETTINGS.nodeId.allowed}`);
  if (name === OPERATOR) return refused(`the name ${OPERATOR} is reserved for the folder with your credentials`);
  const host = parseHost(address);
  if (!host.ok) return host;
  if (earlier.some((other) => other.name === name)) return refused(`the name ${name} is given twice`);
  if (earlier.some((other) => other.host === host.value))
    return refused('the host is given twice, but each node needs its own. On one machine, use 127.0.0.1, .2 and .3');
  return ok({ name, host: host.value, role });
}

function parseHost(address: string): Result<string, string> {
  if (address.includes('://') || /^(?:[^:]*|\[.*\]):\d+$/.test(address))
    return refused(`give only the host, without scheme or port; the ports are ${Object.values(PORTS).join(', ')}`);
  const read = SETTINGS.httpHost.read(address.replace(/\.$/, ''));
  if (read === null || !URL.canParse(`https://${formatAddress(read, PORTS.api)}`))
    return refused('the host must be an IP address or a DNS name of ASCII letters, digits, "-" and "."');
  // The URL parser gives each address one spelling.
  const host = extractUrlHost(`https://${formatAddress(read, PORTS.api)}`);
  if (isWildcardHost(host)) return refused('give the address at which the other machines reach this one');
  return ok(host);
}
