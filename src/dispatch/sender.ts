import type { Clock, Timer } from '../clock.ts';
import { invariant } from '../invariant.ts';
import type { StateMeta } from '../tasks/entities.ts';
import { YoungMap } from '../young-map.ts';
import type { AddressGuard } from './address-guard.ts';
import { Attempt, type AttemptTransition } from './attempt.ts';
import { BusiestTargets, type TargetRequests } from './busiest-targets.ts';
import type { CallbackOutcome, CallbackRequest, WithheldReason } from './callback.ts';
import type { CallbackProxy } from './callback-proxy.ts';
import { type CallbackUrl, rememberingUrlParser } from './callback-url.ts';
import { createConnectionPools } from './connection-pools.ts';
import { createConnectionProbes } from './connection-probes.ts';
import { createGuardedConnector } from './guarded-connector.ts';
import { checkLimits, lookupsOf, SENDER_LIMITS, type SenderLimits } from './limits.ts';
import type { Receivers } from './receivers.ts';
import { NO_SECRETS, type Secrets } from './secrets.ts';
import type { Lookup } from './shared-lookup.ts';
import { PathSpeeds, placesOfEach } from './target-places.ts';
import type { TrustEnvironment } from './trusted-authorities.ts';
import { createWaitingLines } from './waiting-line.ts';

export interface Sender {
  /**
   * Makes one attempt. `mayStillSend` is called at the very moment when the request is about to be written to a live
   * connection. If it returns false, nothing is sent. `settled` is called exactly once, and never during this call.
   *
   * Throws if the key is already in use (I6) or if there are more than `acceptedMax` attempts (I10). The
   * caller has to limit its claims.
   */
  send(request: CallbackRequest, mayStillSend: () => boolean, settled: (outcome: CallbackOutcome) => void): void;
  /**
   * Tests whether a callback to the URL's origin could be written now: connects as a callback would, within
   * `connectMsMax`, and closes the connection. It writes no request to the target and takes no slot. An `xcron:` URL is
   * reachable if its worker is connected to this node. `done` is called exactly once, and never during this call.
   * `close` aborts the probe without a grace period, and the result is then `false`.
   */
  connect(url: string, done: (isReachable: boolean) => void): void;
  /** Attempts that were accepted and are not settled yet, in flight and waiting together. */
  readonly inFlight: number;
  /** For metrics and tests. `targets` and `connections` show whether anything is left over. */
  readonly counts: SenderCounts;
  /** The targets that were called most lately. */
  readonly busiest: readonly TargetRequests[];
  /**
   * This attempt may no longer be sent. If it is waiting in line, it is withheld now. If it already has a connection,
   * `mayStillSend` is asked before the request is written.
   */
  withhold(key: string): void;
  /** Withholds an attempt that was not sent yet, and ends one that was. Unknown keys are ignored. */
  cancel(key: string): void;
  /**
   * Accepts no new attempts. Resolves when all accepted ones are settled. Those that are not done
   * after `graceMs` are cancelled.
   */
  close(graceMs: number): Promise<void>;
}

interface SenderCounts {
  readonly sending: number;
  readonly waiting: number;
  readonly targets: number;
  readonly connections: number;
  readonly idleConnections: number;
}

export interface SenderOptions {
  readonly clock: Clock;
  readonly guard: AddressGuard;
  readonly limits?: Partial<SenderLimits>;
  /**
   * The number of nodes that send to the same targets. `perTargetMax` applies to all of them
   * together, and this node uses its share.
   */
  readonly sharedBy?: () => number;
  /** Targets with a concurrency of their own, in place of `perTargetMax`. */
  readonly targets?: () => StateMeta['targets'];
  readonly userAgent: string;
  /** Connections that programs have opened. Absent: there are none. */
  readonly receivers?: Receivers;
  /** Absent: this node has none. */
  readonly secrets?: Secrets | undefined;
  /**
   * The time that is sent as `webhook-timestamp`, if that is not the one of `clock`. Targets compare it with their own
   * clocks.
   */
  readonly timestampMs?: (() => number) | undefined;
  /** Called when a bug was noticed. If this is left out, the error is thrown where nobody catches it. */
  readonly broken?: (error: unknown) => void;
  /** Called for each step of an attempt's machine, for the debugger. */
  readonly onTransition?: (transition: AttemptTransition) => void;
  /** Absent: targets are called directly. */
  readonly proxy?: CallbackProxy | null;
  /** Replaces the system's resolver. */
  readonly lookup?: Lookup;
  /** Replaces the environment variables of the process that name trusted certificate authorities. */
  readonly environment?: TrustEnvironment;
}

interface Accepted {
  readonly request: CallbackRequest;
  readonly url: CallbackUrl;
  readonly mayStillSend: () => boolean;
  readonly settled: (outcome: CallbackOutcome) => void;
  /** Which line of its target it is in. Undefined for the one that all share. */
  line: string | undefined;
  /** When it has waited for a place too long, by the monotonic clock. */
  waitsUntilMs: number;
  /** Null while the attempt waits. */
  attempt: Attempt | null;
}

export function createSender(options: SenderOptions): Sender {
  const { clock, sharedBy = () => 1, targets = () => undefined, secrets = NO_SECRETS, receivers } = options;
  const lookupsMax = lookupsOf(process.env.UV_THREADPOOL_SIZE);
  const limits = checkLimits({ ...SENDER_LIMITS, lookupsMax, ...options.limits });
  const connector = createGuardedConnector({ ...options, lookupsMax: limits.lookupsMax });
  const pools = createConnectionPools(connector, limits, clock, options.proxy);
  const probes = createConnectionProbes(connector, clock, limits.connectMsMax);
  const lines = createWaitingLines<Accepted>({
    inFlightMax: limits.inFlightMax,
    get perTargetMax() {
      return placesOfEach(limits.perTargetMax, sharedBy());
    },
    ownMax(origin) {
      if (receivers !== undefined && origin.startsWith(RECEIVER))
        return receivers.usableOf(origin.slice(RECEIVER.length));
      const own = targets()?.[origin];
      return own && placesOfEach(own.concurrency, sharedBy());
    },
  });
  const parseUrl = rememberingUrlParser();
  const accepted = new YoungMap<string, Accepted>();
  const speeds = new PathSpeeds();
  const busiest = new BusiestTargets();
  /** The one timer that ends waits for a place, and when it runs. */
  let waitEnd: { readonly atMs: number; readonly timer: Timer } | null = null;
  /** The waiting attempts, by the length of their timeout. Each map is therefore in deadline order. */
  const shortWaits = new YoungMap<string, Accepted>();
  const longWaits = new YoungMap<string, Accepted>();
  let closed: Promise<void> | null = null;
  let drained: (() => void) | null = null;

  function clearDeadline({ request }: Accepted): void {
    shortWaits.delete(request.key);
    longWaits.delete(request.key);
  }

  function settle(item: Accepted, outcome: CallbackOutcome): void {
    clearDeadline(item);
    accepted.delete(item.request.key);
    if (accepted.size === 0) endWaitsAt(null);
    try {
      item.settled(outcome);
    } finally {
      if (accepted.size === 0) drained?.();
    }
  }

  function withhold(item: Accepted, reason: WithheldReason): void {
    if (lines.remove(item.url.origin, item.request.key, item.line) === null) return;
    queueMicrotask(() => settle(item, { kind: 'withheld', reason }));
  }

  /** No limit has a blank in its name. */
  function lineOf({ protocol, origin }: CallbackUrl, request: CallbackRequest): string | undefined {
    // A program takes as many at a time as it says, so nobody can take the places of others there.
    if (protocol === 'xcron:') return undefined;
    return request.limit ?? speeds.lineOf(origin, request.url, clock.monotonicMs());
  }

  function startNext(): void {
    for (let item = lines.take(); item !== null; item = lines.take()) {
      const line = lineOf(item.url, item.request);
      if (line === item.line) {
        start(item);
        continue;
      }
      // Its path has turned out to be slow, or to be quick, while it waited.
      lines.release(item.url.origin, item.line);
      item.line = line;
      lines.add(item.url.origin, item.request.key, item, line);
    }
  }

  function start(item: Accepted): void {
    const { request, url } = item;
    clearDeadline(item);
    const lender = url.protocol === 'xcron:' ? receivers : pools;
    // A retry also gets a new connection, because a kept one may have been the reason for the failure.
    const connection =
      url.protocol === 'xcron:'
        ? receivers?.take(url.hostname)
        : pools.take(url.origin, request.atMostOnce || request.attempt > 1);
    if (lender === undefined || connection == null) {
      lines.release(url.origin, item.line);
      queueMicrotask(() => settle(item, { kind: 'withheld', reason: 'no_receiver' }));
      return;
    }
    item.attempt = new Attempt({
      request,
      path: url.path,
      connection,
      clock,
      userAgent: options.userAgent,
      secrets,
      connectMsMax: limits.connectMsMax,
      responseBytesMax: limits.responseBytesMax,
      mayStillSend: item.mayStillSend,
      onTransition: options.onTransition,
      timestampMs: options.timestampMs,
      broken: options.broken ?? throwUncaught,
      finished(outcome, reusable) {
        if (reusable) lender.giveBack(connection);
        else lender.drop(connection);
        lines.release(url.origin, item.line);
        // Another program of this node may have it now or in a moment.
        if (outcome.kind === 'withheld' && outcome.reason === 'given_back' && closed === null && isSomebodyThere(url)) {
          item.attempt = null;
          wait(item);
          return;
        }
        busiest.note(url.origin, outcome);
        if (outcome.kind !== 'withheld')
          speeds.note(url.origin, request.url, outcome.endedAtMs - outcome.startedAtMs, clock.monotonicMs());
        try {
          settle(item, outcome);
        } finally {
          startNext();
        }
      },
    });
    item.attempt.start();
  }

  receivers?.onChanged((receiver) => {
    const origin = RECEIVER + receiver;
    // Another node may have such a program.
    if (!receivers.has(receiver))
      for (const item of accepted.values())
        if (item.url.origin === origin && item.attempt === null) withhold(item, 'no_receiver');
    lines.look(origin);
    startNext();
  });

  const isSomebodyThere = ({ protocol, hostname }: CallbackUrl): boolean =>
    protocol !== 'xcron:' || receivers?.has(hostname) === true;

  function wait(item: Accepted): void {
    const { url, request, line } = item;
    lines.add(url.origin, request.key, item, line);
    startNext();
    if (item.attempt !== null) return;
    const isShort = request.atMostOnce || request.report !== undefined || url.protocol === 'xcron:';
    const waitMs = isShort ? limits.onceWaitMsMax : limits.waitMsMax;
    item.waitsUntilMs = clock.monotonicMs() + waitMs;
    (isShort ? shortWaits : longWaits).set(request.key, item);
    if (waitEnd === null || item.waitsUntilMs < waitEnd.atMs) endWaitsAt(item.waitsUntilMs);
  }

  /** Null means that nothing waits. */
  function endWaitsAt(atMs: number | null): void {
    waitEnd?.timer.cancel();
    waitEnd = null;
    if (atMs === null) return;
    const timer = clock.setTimer(Math.max(0, atMs - clock.monotonicMs()), () => {
      let nextMs: number | null = null;
      const nowMs = Math.max(atMs, clock.monotonicMs());
      for (const waits of [shortWaits, longWaits])
        for (const item of waits.values()) {
          if (item.waitsUntilMs > nowMs) {
            nextMs = Math.min(nextMs ?? item.waitsUntilMs, item.waitsUntilMs);
            break;
          }
          withhold(item, 'waited_too_long');
        }
      endWaitsAt(nextMs);
    });
    waitEnd = { atMs, timer };
  }

  function cancel(item: Accepted, reason: WithheldReason): void {
    if (item.attempt === null) withhold(item, reason);
    else item.attempt.cancel(reason);
  }

  return {
    send(request, mayStillSend, settled) {
      invariant(!accepted.has(request.key), 'I6', `attempt ${request.key} is in hand already`);
      invariant(
        accepted.size < limits.acceptedMax,
        'I10',
        `more than ${limits.acceptedMax} attempts given to the sender`,
      );
      const url = parseUrl(request.url);
      if (!url.ok) {
        const atMs = clock.nowMs();
        const times = { startedAtMs: atMs, endedAtMs: atMs };
        const { message } = url.error;
        queueMicrotask(() =>
          settled({ kind: 'error', error: 'request_invalid', detail: message, sent: false, ...times }),
        );
        return;
      }
      const reason = reasonToWithhold(url.value);
      if (reason !== null) {
        queueMicrotask(() => settled({ kind: 'withheld', reason }));
        return;
      }
      const line = lineOf(url.value, request);
      const item: Accepted = {
        request,
        url: url.value,
        mayStillSend,
        settled,
        line,
        waitsUntilMs: Number.POSITIVE_INFINITY,
        attempt: null,
      };
      accepted.set(request.key, item);
      wait(item);
    },
    connect(text, done) {
      const url = parseUrl(text);
      if (!url.ok || closed !== null) queueMicrotask(() => done(false));
      else if (url.value.protocol === 'xcron:') queueMicrotask(() => done(isSomebodyThere(url.value)));
      else probes.start(url.value, done);
    },
    get inFlight() {
      return accepted.size;
    },
    get counts() {
      return {
        sending: lines.inFlight,
        waiting: accepted.size - lines.inFlight,
        targets: lines.targets,
        connections: pools.open,
        idleConnections: pools.idle,
      };
    },
    get busiest() {
      return busiest.read();
    },
    withhold(key) {
      const item = accepted.get(key);
      if (item?.attempt === null) withhold(item, 'may_not_send');
    },
    cancel(key) {
      const item = accepted.get(key);
      if (item !== undefined) cancel(item, 'cancelled');
    },
    close(graceMs) {
      closed ??= drain(graceMs);
      return closed;
    },
  };

  function reasonToWithhold(url: CallbackUrl): WithheldReason | null {
    if (closed !== null) return 'closed';
    if (!isSomebodyThere(url)) return 'no_receiver';
    return lines.countOf(url.origin) < limits.perTargetAcceptedMax ? null : 'target_line_full';
  }

  async function drain(graceMs: number): Promise<void> {
    probes.abortAll();
    receivers?.close();
    if (accepted.size > 0) {
      const grace = clock.setTimer(graceMs, () => {
        // Waiting attempts are withheld first. Otherwise each one that ends would start the next.
        for (const item of [...accepted.values()]) if (item.attempt === null) withhold(item, 'closed');
        for (const item of [...accepted.values()]) cancel(item, 'closed');
      });
      await new Promise<void>((resolve) => {
        drained = resolve;
      });
      grace.cancel();
    }
    await pools.close();
  }
}

const RECEIVER = 'xcron://';

/** Throws in a microtask. If it were thrown directly, undici would catch it and report a failed request. */
function throwUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error;
  });
}
