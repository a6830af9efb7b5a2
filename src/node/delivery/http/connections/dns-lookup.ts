import { type LookupAddress, Resolver } from 'node:dns';
import { readFile } from 'node:fs/promises';
import type { Clock } from '../../../../lib/base/clock.ts';

type LookupCallback = (error: Error | null, addresses: readonly LookupAddress[]) => void;
/** The interface of `dns.lookup` with `all: true`. */
export type DnsLookup = (hostname: string, options: { readonly all: true }, callback: LookupCallback) => void;
/** `isAwaited` returns whether the caller still needs the result. A lookup that no caller needs is not started. */
export type SharedDnsLookup = (hostname: string, isAwaited: () => boolean, callback: LookupCallback) => void;

interface PendingLookup {
  readonly hostname: string;
  callers: { readonly isAwaited: () => boolean; readonly callback: LookupCallback }[];
}

/** A pool of slots for concurrent lookups, and the names that wait for one. */
interface SlotPool {
  free: number;
  readonly waiting: Set<PendingLookup>;
}

/** A lookup that takes longer than this is assumed to hang. Most responses arrive within a few milliseconds. */
const HANG_THRESHOLD_MS = 100;
/**
 * If a lookup takes longer than this although the name servers respond, the host name is treated as slow and uses a
 * separate pool of slots.
 */
const SLOW_LOOKUP_THRESHOLD_MS = 1_000;
const SLOW_NAMES_MAX = 1_000;
/**
 * How long the result of a slow lookup is reused. It covers a circuit breaker's next probe and the retry after it, which
 * would otherwise queue for a thread again, and time out again (decision 0025).
 */
const SLOW_RESULT_TTL_MS = 30_000;

/**
 * Creates a DNS lookup with request coalescing and bulkheads: concurrent callers for one name share a lookup, and
 * hanging names cannot block others. `dns.lookup` occupies a thread until the system resolver returns. With dead name
 * servers, that takes 10 s for each server in resolv.conf and cannot be cancelled. If only the first server is silent,
 * every lookup succeeds after 5 s.
 *
 * Unchecked names may therefore use only half of the slots. When hanging lookups occupy all of those, a waiting name's
 * servers are probed without a thread. If they respond, the name gets a reserved slot. Names with dead servers never
 * get one, however many there are.
 *
 * Only the results of slow lookups are cached. Each connection checks the addresses again.
 */
export function createSharedDnsLookup(options: {
  readonly lookup: DnsLookup;
  readonly probeNameServers: NameServerProbe;
  readonly clock: Clock;
  /**
   * How many lookups the system runs concurrently. Further lookups would queue inside the system, where they cannot be
   * prioritized.
   */
  readonly concurrency: number;
}): SharedDnsLookup {
  const { lookup, probeNameServers, clock, concurrency } = options;
  const reservedMax = Math.floor(concurrency / 2);
  const slowPoolMax = Math.floor(reservedMax / 4);
  const general: SlotPool = { free: concurrency - reservedMax, waiting: new Set() };
  const reserved: SlotPool = { free: reservedMax - slowPoolMax, waiting: new Set() };
  /**
   * A share of the reserved slots, for names that were slow although their servers respond. This happens with mDNS
   * names, after packet loss, and with every name while the first of several servers is silent.
   */
  const slowPool: SlotPool = { free: slowPoolMax, waiting: new Set() };
  const slow = new Set<string>();
  const pending = new Map<string, PendingLookup>();
  /** Oldest first. Each slot adds at most one result per SLOW_LOOKUP_THRESHOLD_MS, which bounds the size. */
  const slowResults = new Map<string, { readonly addresses: readonly LookupAddress[]; readonly atMs: number }>();
  let lastStartedAtMs = 0;

  function findSlowResult(hostname: string): readonly LookupAddress[] | undefined {
    for (const [name, { atMs }] of slowResults) {
      if (clock.monotonicMs() - atMs < SLOW_RESULT_TTL_MS) break;
      slowResults.delete(name);
    }
    return slowResults.get(hostname)?.addresses;
  }

  function start(name: PendingLookup, pool: SlotPool): void {
    const { hostname } = name;
    const startedAtMs = clock.monotonicMs();
    if (pool === general) lastStartedAtMs = startedAtMs;
    pool.free -= 1;
    lookup(hostname, { all: true }, (error, addresses) => {
      pool.free += 1;
      pending.delete(hostname);
      const atMs = clock.monotonicMs();
      const isSlow = atMs - startedAtMs >= SLOW_LOOKUP_THRESHOLD_MS;
      if (isSlow && error === null) slowResults.set(hostname, { addresses, atMs });
      if (!isSlow) slow.delete(hostname);
      else if (pool !== general && slow.size < SLOW_NAMES_MAX) slow.add(hostname);
      startNext(pool);
      for (const { callback } of name.callers) callback(error, addresses ?? []);
    });
  }

  function startNext(pool: SlotPool): void {
    for (const name of pool.waiting) {
      if (pool.free === 0) return;
      if (!pruneCallers(name)) continue;
      dequeue(name);
      start(name, pool);
    }
  }

  function dequeue(name: PendingLookup): void {
    for (const { waiting } of [general, reserved, slowPool]) waiting.delete(name);
  }

  /**
   * Removes the callers that no longer wait, and the name itself if none is left. Returns whether any caller remains.
   */
  function pruneCallers(name: PendingLookup): boolean {
    name.callers = name.callers.filter(({ isAwaited }) => isAwaited());
    if (name.callers.length > 0) return true;
    dequeue(name);
    pending.delete(name.hostname);
    return false;
  }

  /** Probes the name servers. This repeats while the name waits, because the servers may recover. */
  async function probeServers(name: PendingLookup): Promise<void> {
    if (!general.waiting.has(name) || !pruneCallers(name)) return;
    const didRespond = await probeNameServers(name.hostname);
    if (!general.waiting.has(name)) return;
    if (didRespond) {
      const pool = slow.has(name.hostname) ? slowPool : reserved;
      pool.waiting.add(name);
      startNext(pool);
    } else {
      clock.setTimer(HANG_THRESHOLD_MS, () => void probeServers(name));
    }
  }

  return (hostname, isAwaited, callback) => {
    const cached = findSlowResult(hostname);
    if (cached !== undefined) {
      queueMicrotask(() => callback(null, cached));
      return;
    }
    const existing = pending.get(hostname);
    if (existing !== undefined) {
      existing.callers.push({ isAwaited, callback });
      return;
    }
    const name: PendingLookup = { hostname, callers: [{ isAwaited, callback }] };
    pending.set(hostname, name);
    if (general.free > 0) {
      start(name, general);
      return;
    }
    general.waiting.add(name);
    // Give the running lookups time to finish. In a burst of healthy names, this name then gets a slot without a probe.
    clock.setTimer(lastStartedAtMs + HANG_THRESHOLD_MS - clock.monotonicMs(), () => void probeServers(name));
  };
}

/**
 * Resolves to whether any name server responds at all for a name, even with NXDOMAIN. If one does, a lookup will get an
 * answer, but may first wait 5 s for each silent server before it.
 */
type NameServerProbe = (hostname: string) => Promise<boolean>;

/**
 * The timeout of the first query, doubled on each retry. All four take up to 3.75 s for each silent server. The
 * servers take turns, so a silent first one delays the probe by only about half a second.
 */
const QUERY_TIMEOUT_MS = 250;
const QUERY_TRIES_MAX = 4;

/** Names in this file resolve without a name server. If the file does not exist, all names are probed. */
const HOSTS_FILE = '/etc/hosts';

/**
 * Creates a probe that sends the same queries as `getaddrinfo`, but from a socket on the event loop instead of a
 * thread. It only detects whether the servers respond. The addresses come from `getaddrinfo`, which also applies search
 * domains, mDNS and other system settings.
 */
export function createNameServerProbe(servers?: readonly string[]): NameServerProbe {
  let resolver: Resolver | null = null;
  let inFlight = 0;

  /**
   * A resolver reads the system's settings only on creation, so a new one is created whenever no query is in flight.
   */
  function getResolver(): Resolver {
    if (resolver !== null && inFlight > 0) return resolver;
    resolver = new Resolver({ timeout: QUERY_TIMEOUT_MS, tries: QUERY_TRIES_MAX });
    if (servers !== undefined) resolver.setServers(servers);
    return resolver;
  }

  function probeType(hostname: string, type: 'A' | 'AAAA'): Promise<boolean> {
    const current = getResolver();
    inFlight += 1;
    return new Promise((resolve) => {
      current.resolve(hostname, type, (error) => {
        inFlight -= 1;
        resolve(error?.code !== 'ETIMEOUT');
      });
    });
  }

  return async (hostname) => {
    const hosts = await readFile(HOSTS_FILE, 'utf8').catch(() => '');
    if (hosts.split(/\s+/).includes(hostname)) return true;
    // Query both types, because some servers respond for only one. The queries are sequential, because dead names are
    // probed repeatedly, and too many queries delay the responses for other names.
    return (await probeType(hostname, 'A')) && probeType(hostname, 'AAAA');
  };
}
