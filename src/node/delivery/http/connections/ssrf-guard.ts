import { BlockList, isIP, isIPv4, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Clock } from '../../../../lib/base/clock.ts';
import { invariant } from '../../../../lib/base/invariant.ts';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';

/**
 * The SSRF guard decides which addresses callbacks may reach. Any client that may create tasks can make this node
 * connect to addresses inside its network. Without a guard, that gives access to the cloud metadata service, to
 * services that listen only on loopback, and to xcron itself.
 *
 * The first matching rule decides:
 *
 * 1. The cluster's own HTTP ports are denied. Address lists cannot express this, because they have no ports.
 * 2. Addresses in `deny` are denied.
 * 3. Addresses in `allow` are allowed.
 * 4. The defaults below are denied.
 * 5. Everything else is allowed, including private networks.
 *
 * Some IPv6 addresses embed IPv4 addresses (NAT64, 6to4 and others). They are allowed only if every embedded address
 * is.
 */

type AddressVerdict = { readonly allowed: true } | { readonly allowed: false; readonly reason: string };

/**
 * The address and port of an xcron HTTP server. A wildcard host (`0.0.0.0`, `::`) means every address of this machine.
 * Host names are compared as text.
 */
export interface ClusterHttpAddress {
  readonly host: string;
  readonly port: number;
}

export interface AddressRules {
  readonly allowLoopback: boolean;
  readonly allow: CidrList;
  readonly deny: CidrList;
  readonly own: readonly ClusterHttpAddress[];
  /** The addresses of this machine's network interfaces. A wildcard in `own` stands for them. */
  readonly localAddresses: readonly string[];
}

export interface CidrList {
  includes(address: string): boolean;
}

export const CLUSTER_PORT_DENY_REASON = "one of the cluster's own HTTP ports";

const family = (address: string): 'ipv4' | 'ipv6' => (isIPv4(address) ? 'ipv4' : 'ipv6');

const DEFAULT_DENIED: readonly (readonly [reason: string, ...cidrs: string[]])[] = [
  // Metadata services come first, so that the error message names them. Nearly all clouds use 169.254.169.254 (see
  // cloud-init's list, docs.cloud-init.io/en/latest/reference/datasources.html), and some use further addresses.
  ['cloud metadata', '169.254.169.254/32'],
  // AWS uses these for ECS containers, for the services of an instance (metadata at fd00:ec2::254), and for the
  // credentials of EKS pods (fd00:ec2::23, docs.aws.amazon.com/eks/latest/userguide/pod-id-agent-setup.html).
  ['cloud metadata', '169.254.170.2/32', '169.254.170.23/32', 'fd00:ec2::/32'],
  // Google, Oracle (two addresses), Akamai and Scaleway. The next group is Alibaba (two
  // addresses) and the platform of Azure.
  [
    'cloud metadata',
    'fd20:ce::254',
    'fd00:c1::a9fe:a9fe',
    '192.0.0.192',
    'fd00:a9fe:a9fe::1',
    'fd00:42::42',
    '169.254.42.42',
  ],
  ['cloud metadata', '100.100.100.200', 'fd00:100::100:200', '168.63.129.16'],
  ['link-local', '169.254.0.0/16', 'fe80::/10'],
  // The whole 0.0.0.0/8, because Linux connects to itself for 0.0.0.0 (RFC 1122 §3.2.1.3, "this host on this network").
  ['unspecified', '0.0.0.0/8', '::/128'],
  ['multicast', '224.0.0.0/4', 'ff00::/8'],
  ['broadcast', '255.255.255.255/32'],
];
/** The number of bits before the IPv4 address in an IPv4-mapped IPv6 address (RFC 4291 §2.5.5.2). */
const MAPPED_BITS = 96;
const LOOPBACK = ['127.0.0.0/8', '::1/128'];

export function parseCidrs(
  texts: readonly string[],
): Result<CidrList, { readonly index: number; readonly message: string }> {
  // There are two lists because Node's BlockList would let an IPv6 rule such as ::/0 match IPv4 addresses too.
  const lists = { ipv4: new BlockList(), ipv6: new BlockList() };
  for (const [index, text] of texts.entries()) {
    const [address = '', bits, extra] = text.trim().split('/');
    const bitsMax = isIPv4(address) ? 32 : isIPv6(address) && !address.includes('%') ? 128 : null;
    const prefix = bits === undefined ? bitsMax : /^\d{1,3}$/.test(bits) ? Number(bits) : null;
    if (bitsMax === null || prefix === null || prefix > bitsMax || extra !== undefined) {
      return refused({
        index,
        message: `${JSON.stringify(text)} is not an address or CIDR such as 10.0.0.0/8 or fd00::/8`,
      });
    }
    // `::ffff:10.0.0.1` is another notation for 10.0.0.1. It is normalized to IPv4, because addresses are compared in
    // that form.
    const [normalized = address] = bitsMax === 128 ? addressesToCheck(address) : [];
    const normalizedPrefix = isIPv4(normalized) && bitsMax === 128 ? prefix - MAPPED_BITS : prefix;
    if (normalizedPrefix < 0) {
      return refused({
        index,
        message: `${JSON.stringify(text)} is an IPv4-mapped address: write it in IPv4 notation, such as ${normalized}/8`,
      });
    }
    lists[family(normalized)].addSubnet(normalized, normalizedPrefix, family(normalized));
  }
  return ok({ includes: (address) => lists[family(address)].check(address, family(address)) });
}

export function parseCidrsOrThrow(texts: readonly string[]): CidrList {
  const parsed = parseCidrs(texts);
  if (!parsed.ok) throw new Error(parsed.error.message);
  return parsed.value;
}

export const isLoopback = (address: string): boolean => LOOPBACK_LIST.includes(address);

export function checkAddress(address: string, port: number, rules: AddressRules): AddressVerdict {
  if (isIP(address) === 0) return { allowed: false, reason: 'not an IP address' };
  for (const candidate of addressesToCheck(address)) {
    const reason = denyReason(candidate, port, rules);
    if (reason !== null) return { allowed: false, reason };
  }
  return { allowed: true };
}

function denyReason(address: string, port: number, rules: AddressRules): string | null {
  if (rules.own.some((own) => own.port === port && isOwn(address, own.host, rules.localAddresses))) {
    return CLUSTER_PORT_DENY_REASON;
  }
  if (rules.deny.includes(address)) return 'denied by callback_deny';
  if (rules.allow.includes(address)) return null;
  if (isLoopback(address)) return rules.allowLoopback ? null : 'loopback';
  return DEFAULT_LISTS.find(({ list }) => list.includes(address))?.reason ?? null;
}

const WILDCARDS: ReadonlySet<string> = new Set(['0.0.0.0', '::']);

function isOwn(address: string, ownHost: string, localAddresses: readonly string[]): boolean {
  const host = ownHost.toLowerCase();
  if (host === 'localhost') return isLoopback(address);
  if (isIP(host) === 0) return false;
  const [normalized = host] = addressesToCheck(host);
  if (normalized === address) return true;
  // Connecting to 0.0.0.0 or :: connects to this machine.
  if (WILDCARDS.has(address)) return WILDCARDS.has(normalized) || isLoopback(normalized);
  return WILDCARDS.has(normalized) && (isLoopback(address) || localAddresses.includes(address));
}

export interface SsrfGuard {
  /** Returns the current rules. The cluster's addresses and the network interfaces can change at runtime. */
  rules(): AddressRules;
}

/**
 * How long the local addresses are cached. Listing the network interfaces takes 50 µs, too much for thousands of new
 * tasks per second.
 */
const LOCAL_ADDRESSES_TTL_MS = 5_000;

export function createSsrfGuard(options: {
  readonly clock: Clock;
  readonly allowLoopback: boolean;
  readonly allow: CidrList;
  readonly deny: CidrList;
  readonly ownAddresses: () => readonly ClusterHttpAddress[];
}): SsrfGuard {
  let local: { readonly addresses: readonly string[]; readonly atMs: number } | null = null;
  const localAddresses = (): readonly string[] => {
    const atMs = options.clock.monotonicMs();
    if (local === null || atMs - local.atMs > LOCAL_ADDRESSES_TTL_MS) {
      const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
      local = { addresses: addresses.map(({ address }) => address.split('%')[0] ?? address), atMs };
    }
    return local.addresses;
  };
  return {
    rules() {
      const own = options.ownAddresses();
      const { allowLoopback, allow, deny } = options;
      return { allowLoopback, allow, deny, own, localAddresses: own.some(hasWildcard) ? localAddresses() : [] };
    },
  };
}

const hasWildcard = ({ host }: ClusterHttpAddress): boolean => WILDCARDS.has(host);

/** The 16 bytes of an IPv6 address without a zone. */
export function parseIpv6Bytes(address: string): readonly number[] {
  invariant(isIPv6(address) && !address.includes('%'), 'I10', `not an IPv6 address: ${address}`);
  const dotted = address.lastIndexOf('.') > 0 ? address.slice(address.lastIndexOf(':') + 1) : null;
  const hex = dotted === null ? address : address.slice(0, -dotted.length) + groupsOfIpv4(dotted);
  const [head = '', tail] = hex.split('::');
  const left = groups(head);
  const right = tail === undefined ? [] : groups(tail);
  return [...left, ...zeros(8 - left.length - right.length), ...right].flatMap((group) => [group >> 8, group & 0xff]);
}

const groups = (text: string): number[] =>
  text === '' ? [] : text.split(':').map((group) => Number.parseInt(group, 16));

function groupsOfIpv4(dotted: string): string {
  const [a = 0, b = 0, c = 0, d = 0] = dotted.split('.').map(Number);
  return `${((a << 8) | b).toString(16)}:${((c << 8) | d).toString(16)}`;
}

type Unwrap = (bytes: readonly number[]) => string | null;

const ipv4At = (bytes: readonly number[], ...positions: number[]): string =>
  positions.map((position) => bytes[position] ?? 0).join('.');

const startsWith = (bytes: readonly number[], ...prefix: number[]): boolean =>
  prefix.every((byte, index) => bytes[index] === byte);

const zeros = (count: number): number[] => new Array<number>(count).fill(0);
const invertBits = (bytes: readonly number[]): number[] => bytes.map((byte) => byte ^ 0xff);

/** An IPv4-mapped address (RFC 4291 §2.5.5.2) is just another spelling of the IPv4 address. */
const unwrapMapped: Unwrap = (bytes) =>
  startsWith(bytes, ...zeros(10), 0xff, 0xff) ? ipv4At(bytes, 12, 13, 14, 15) : null;

const NAT64_LOCAL = [0, 0x64, 0xff, 0x9b, 0, 1];
const notZero = (address: string): string | null => (address === '0.0.0.0' ? null : address);

const UNWRAPPERS: readonly Unwrap[] = [
  // IPv4-compatible (RFC 4291 §2.5.5.1). `::` and `::1` are ordinary IPv6 addresses and are excluded.
  (bytes) =>
    startsWith(bytes, ...zeros(12)) && !startsWith(bytes, ...zeros(15)) ? ipv4At(bytes, 12, 13, 14, 15) : null,
  // IPv4-translated (RFC 2765 §2.1).
  (bytes) => (startsWith(bytes, ...zeros(8), 0xff, 0xff, 0, 0) ? ipv4At(bytes, 12, 13, 14, 15) : null),
  // NAT64 with the well-known prefix (RFC 6052 §2.1).
  (bytes) => (startsWith(bytes, 0, 0x64, 0xff, 0x9b, ...zeros(8)) ? ipv4At(bytes, 12, 13, 14, 15) : null),
  // NAT64 for local use, 64:ff9b:1::/48 (RFC 8215). The position of the IPv4 address depends on the length of the
  // site's prefix, which is unknown here (RFC 6052 §2.2). So the first and the last possible position are checked,
  // unless they contain only zeros.
  (bytes) => (startsWith(bytes, ...NAT64_LOCAL) ? notZero(ipv4At(bytes, 12, 13, 14, 15)) : null),
  (bytes) => (startsWith(bytes, ...NAT64_LOCAL) ? notZero(ipv4At(bytes, 6, 7, 9, 10)) : null),
  // 6to4 (RFC 3056 §2).
  (bytes) => (startsWith(bytes, 0x20, 0x02) ? ipv4At(bytes, 2, 3, 4, 5) : null),
  // Teredo (RFC 4380 §4): first the server, then the client, whose bits are all inverted.
  (bytes) => (startsWith(bytes, 0x20, 0x01, 0, 0) ? ipv4At(bytes, 4, 5, 6, 7) : null),
  (bytes) => (startsWith(bytes, 0x20, 0x01, 0, 0) ? ipv4At(invertBits(bytes), 12, 13, 14, 15) : null),
  // ISATAP (RFC 5214 §6.1), with or without the universal bit.
  (bytes) =>
    ((bytes[8] ?? 0) & 0xfd) === 0 && bytes[9] === 0 && bytes[10] === 0x5e && bytes[11] === 0xfe
      ? ipv4At(bytes, 12, 13, 14, 15)
      : null,
];

/**
 * Returns the addresses that must all be allowed: the normalized address itself, and every IPv4 address embedded in it.
 * A gateway will forward to the embedded address, so a guard that checks only the outer one could be bypassed with
 * `[::ffff:127.0.0.1]` or, behind a NAT64, with `[64:ff9b::a9fe:a9fe]`.
 */
function addressesToCheck(address: string): readonly string[] {
  if (isIPv4(address)) return [address];
  const [bare = address] = address.split('%');
  const bytes = parseIpv6Bytes(bare);
  const ipv4 = unwrapMapped(bytes);
  if (ipv4 !== null) return [ipv4];
  return [bare, ...UNWRAPPERS.map((unwrap) => unwrap(bytes)).filter((inner) => inner !== null)];
}

// These constants come last, because parsing them uses the definitions above.
const LOOPBACK_LIST = parseCidrsOrThrow(LOOPBACK);
const DEFAULT_LISTS = DEFAULT_DENIED.map(([reason, ...cidrs]) => ({ reason, list: parseCidrsOrThrow(cidrs) }));
