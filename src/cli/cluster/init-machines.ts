import { ok, type Result, refused } from '../../base/result.ts';
import { extractUrlHost } from '../../server/config/configuration-rules.ts';
import { formatAddress, isWildcardHost } from '../../server/config/listen-address.ts';
import { SETTINGS } from '../../server/config/settings.ts';
import { escapeControlCharacters, truncateText } from '../../text/untrusted-text.ts';

export interface Machine {
  readonly name: string;
  /** A lowercase host name, or an IP address without brackets. */
  readonly host: string;
}

export const OPERATOR = 'operator';
export const PORTS = { api: 8000, nats: 4222, routes: 6222 } as const;
const CLUSTER_SIZES = [3, 5, 7];
const SHOWN_CHARS_MAX = 80;

/** Parses NAME=HOST arguments. Accepted names and hosts need no escaping in TOML, NATS, OpenSSL or shell syntax. */
export function parseMachines(args: readonly string[]): Result<readonly Machine[], string> {
  const machines: Machine[] = [];
  for (const text of args.flatMap((arg) => arg.split(',')).filter((one) => one.trim() !== '')) {
    const parsed = parseMachine(text.trim(), machines);
    // The part before an @ may contain a password (invariant I11).
    const shown = escapeControlCharacters(truncateText(text.replace(/^.*@/s, '…@'), SHOWN_CHARS_MAX));
    if (!parsed.ok) return refused(`"${shown}": ${parsed.error}`);
    machines.push(parsed.value);
  }
  if (CLUSTER_SIZES.includes(machines.length)) return ok(machines);
  return refused(
    `a cluster needs 3, 5 or 7 machines, not ${machines.length}: a majority must be up, so an even number survives ` +
      'no more failures than one machine fewer. A single node needs only "xcron serve"',
  );
}

function parseMachine(text: string, earlier: readonly Machine[]): Result<Machine, string> {
  const [, name, address] = /^([^=]*)=(.+)$/s.exec(text) ?? [];
  if (name === undefined || address === undefined) return refused('write NAME=HOST, such as n1=10.0.0.1');
  if (SETTINGS.nodeId.read(name) === null) return refused(`a name is lowercase: ${SETTINGS.nodeId.allowed}`);
  if (name === OPERATOR) return refused(`the name ${OPERATOR} is reserved for the folder with your credentials`);
  if (address.includes('://') || /^(?:[^:]*|\[.*\]):\d+$/.test(address))
    return refused(`give only the host, without scheme or port; the ports are ${Object.values(PORTS).join(', ')}`);
  const read = SETTINGS.httpHost.read(address.replace(/\.$/, ''));
  if (read === null || !URL.canParse(`https://${formatAddress(read, PORTS.api)}`))
    return refused('the host must be an IP address or a DNS name of ASCII letters, digits, "-" and "."');
  // The URL parser gives each address one spelling.
  const host = extractUrlHost(`https://${formatAddress(read, PORTS.api)}`);
  if (isWildcardHost(host)) return refused('give the address at which the other machines reach this one');
  if (earlier.some((other) => other.name === name)) return refused(`the name ${name} is given twice`);
  if (earlier.some((other) => other.host === host))
    return refused('the host is given twice, but each node needs its own. On one machine, use 127.0.0.1, .2 and .3');
  return ok({ name, host });
}
