import { connect, type Msg, type NatsConnection, type Subscription } from 'nats';
import { type Clock, sleep, type Timer } from '../lib/base/clock.ts';
import {
  CLOSE_FLUSH_TIMEOUT_MS,
  CONNECT_BUSY_MS_MIN,
  CONNECT_TIMEOUT_MS,
  CONNECT_TIMEOUT_MS_MAX,
  MISSED_PINGS_MAX,
  RECONNECT_JITTER_MS,
  RECONNECT_WAIT_MS,
  RETURN_INTERVAL_MS,
  STARVED_ATTEMPTS_MAX,
  SUBSCRIBE_RETRY_MS,
} from './limits.ts';
import { buildConnectionOptions, extractServerHost, type NatsConnectionConfig } from './nats-access.ts';
import { resolveServer } from './server-lookup.ts';

export interface ReconnectingOptions {
  readonly access: NatsConnectionConfig;
  /** The connection name shown in the server's monitoring. */
  readonly name: string;
  /** The connection is closed if the server sends nothing from one ping until the third is due. */
  readonly pingIntervalMs?: number;
  readonly clock: Clock;
  readonly subscriptions: readonly SubscriptionSpec[];
  /** Called before a new connection subscribes. Messages can arrive from then on, even before `connected`. */
  subscribing?(connection: NatsConnection): void;
  /** Called once the server has received all subscriptions. */
  readonly connected: (connection: NatsConnection, server: string) => void;
  /**
   * Called when no server is connected, with the reason for each server, and again only when a reason changes. The text
   * contains no secrets (invariant I11).
   */
  readonly disconnected: (reason: string) => void;
  /** The server's permissions denied an operation: `subscription SUBJECT` or `publish SUBJECT`. */
  readonly refused: (what: string) => void;
  /** A previously denied subscription is now permitted. */
  readonly permitted: (what: string) => void;
}

interface ServerState {
  readonly url: string;
  triedAtMs: number;
  lastError: string;
  /** The timeout of the next attempt. */
  timeoutMs: number;
  /** The attempts since the last connection to which the server did not respond. */
  silentAttempts: number;
}

/**
 * Keeps this node connected to one of the NATS servers. The NATS client's built-in reconnect is disabled: when a
 * connection closes, this class connects to the next server and resubscribes. That way no state carries over from the
 * old connection, and reconnect delays do not depend on the wall clock, as the client's do.
 */
export class ReconnectingConnection {
  readonly #options: ReconnectingOptions;
  readonly #servers: ServerState[];
  #connection: NatsConnection | null = null;
  #subscriptionSet: SubscriptionSet | null = null;
  readonly #closing = new AbortController();
  #isReturning = false;
  #reportedReason = '';

  constructor(options: ReconnectingOptions) {
    this.#options = options;
    const { servers, prefersFirst } = options.access;
    const ordered = prefersFirst ? [...servers.slice(0, 1), ...shuffle(servers.slice(1))] : shuffle(servers);
    this.#servers = ordered.map((url) => ({
      url,
      triedAtMs: Number.NEGATIVE_INFINITY,
      lastError: '',
      timeoutMs: CONNECT_TIMEOUT_MS,
      silentAttempts: 0,
    }));
    void this.#runConnectLoop();
  }

  /** The subjects for which the server denies this node's subscription. */
  get forbidden(): readonly string[] {
    return this.#subscriptionSet?.forbidden ?? [];
  }

  /**
   * Drains the subscriptions, with a short timeout in case the server is unresponsive. Replies to earlier messages can
   * still be sent.
   */
  async stopListening(): Promise<void> {
    if (this.#subscriptionSet !== null)
      await this.#withTimeout(CLOSE_FLUSH_TIMEOUT_MS, this.#subscriptionSet.drain()).catch(() => {});
  }

  /** Closes the connection, after a short wait to flush published messages. */
  async close(): Promise<void> {
    this.#closing.abort();
    const connection = this.#connection;
    if (connection === null) return;
    await this.#withTimeout(CLOSE_FLUSH_TIMEOUT_MS, connection.flush()).catch(() => {});
    await connection.close();
  }

  async #runConnectLoop(): Promise<void> {
    for (let attempt = 0; !this.#closing.signal.aborted; attempt += 1) {
      const server = this.#servers[attempt % this.#servers.length];
      if (server === undefined) return;
      const nextAttemptMs = server.triedAtMs + RECONNECT_WAIT_MS + Math.random() * RECONNECT_JITTER_MS;
      await this.#sleep(nextAttemptMs - this.#options.clock.monotonicMs());
      if (this.#closing.signal.aborted) return;
      server.triedAtMs = this.#options.clock.monotonicMs();
      server.lastError = await this.#runConnection(server);
      if (this.#isReturning) [server.lastError, attempt] = ['this node returns to its own server', -1];
      this.#isReturning = false;
      this.#reportDisconnect();
    }
  }

  /** Connects to a server, and resolves with the reason when the connection fails or ends. */
  async #runConnection(server: ServerState): Promise<string> {
    const { access, name, pingIntervalMs, clock, subscriptions, connected, permitted } = this.#options;
    let connection: NatsConnection | null = null;
    let subscriptionSet: SubscriptionSet | null = null;
    const { url, timeoutMs } = server;
    const loopAtStart = performance.eventLoopUtilization();
    try {
      const { delayMs } = await this.#withTimeout(timeoutMs, resolveServer(extractServerHost(url)));
      connection = await connect(buildConnectionOptions(access, url, name, timeoutMs + delayMs, pingIntervalMs));
      this.#options.subscribing?.(connection);
      subscriptionSet = new SubscriptionSet(connection, subscriptions, clock, (subject) =>
        permitted(`subscription ${subject}`),
      );
      const ended = this.#watchStatus(connection, subscriptionSet);
      // Wait until the server has processed the subscriptions, so that a connected node can both send and receive.
      await this.#withTimeout(timeoutMs, Promise.race([connection.flush(), ended]));
      if (this.#closing.signal.aborted) return '';
      if (connection.isClosed()) return await ended;
      this.#connection = connection;
      this.#subscriptionSet = subscriptionSet;
      this.#reportedReason = '';
      for (const each of this.#servers) {
        each.lastError = '';
        each.timeoutMs = CONNECT_TIMEOUT_MS;
        each.silentAttempts = 0;
      }
      connected(connection, url);
      const [first = url] = access.servers;
      if (access.prefersFirst && url !== first) void this.#returnTo(first, connection);
      return await ended;
    } catch (error) {
      const busyMs = performance.eventLoopUtilization(loopAtStart).active;
      server.timeoutMs = computeConnectTimeoutMs(busyMs);
      this.#extendTimeouts(server.timeoutMs);
      const reason = describeNatsError(error);
      if (isSilence(error)) server.silentAttempts += 1;
      const mayBeStarved = busyMs >= CONNECT_BUSY_MS_MIN && server.silentAttempts <= STARVED_ATTEMPTS_MAX;
      if (mayBeStarved && isSilence(error)) return `${reason} (this node may be short of CPU)`;
      return reason + (connection === null ? suggestTlsFirst(error, access) : '');
    } finally {
      void subscriptionSet?.drain();
      this.#subscriptionSet = null;
      this.#connection = null;
      void connection?.close();
    }
  }

  /** Closes the connection to a fallback after two successful probes, so that the server at `url` has its routes. */
  async #returnTo(url: string, fallback: NatsConnection): Promise<void> {
    const { access, name, clock } = this.#options;
    let timeoutMs = CONNECT_TIMEOUT_MS;
    for (let successes = 0; successes < 2;) {
      await sleep(clock, RETURN_INTERVAL_MS);
      if (fallback.isClosed()) return;
      const loopAtStart = performance.eventLoopUtilization();
      successes = await resolveServer(extractServerHost(url))
        .then(({ delayMs }) => connect(buildConnectionOptions(access, url, name, timeoutMs + delayMs)))
        .then((probe) => probe.close())
        .then(() => successes + 1)
        .catch(() => 0);
      timeoutMs = computeConnectTimeoutMs(performance.eventLoopUtilization(loopAtStart).active);
    }
    await this.#withTimeout(CLOSE_FLUSH_TIMEOUT_MS, fallback.flush()).catch(() => {});
    if (fallback.isClosed()) return;
    this.#isReturning = true;
    this.#extendTimeouts(timeoutMs);
    await fallback.close();
  }

  /** A shortage of CPU slows the connection to every server. */
  #extendTimeouts(timeoutMs: number): void {
    for (const server of this.#servers) server.timeoutMs = Math.max(server.timeoutMs, timeoutMs);
  }

  /** Watches a connection's status events until it closes, and returns the reason. */
  async #watchStatus(connection: NatsConnection, subscriptionSet: SubscriptionSet): Promise<string> {
    let reason = 'the connection was lost';
    const isHung = createHangDetector(connection);
    for await (const status of connection.status()) {
      const violation = parsePermissionViolation(status);
      if (violation !== null) {
        if (violation.operation === 'subscription') subscriptionSet.refused(violation.subject);
        this.#options.refused(`${violation.operation} ${violation.subject}`);
      } else if ('error' in status) reason = describeNatsError(status.error);
      else if (String(status.type) === 'staleConnection') reason = NO_RESPONSE;
      else if (status.type === 'ping' && isHung(status.pendingPings)) {
        reason = NO_RESPONSE;
        // The client's reconnect is disabled, so this only drops the socket. `close` would wait for unsent data.
        void connection.reconnect().catch(() => {});
      }
    }
    return reason;
  }

  #reportDisconnect(): void {
    const reason = this.#servers
      .flatMap(({ url, lastError }) => (lastError === '' ? [] : [`${url}: ${lastError}`]))
      .join('; ');
    if (!this.#closing.signal.aborted && reason !== this.#reportedReason) this.#options.disconnected(reason);
    this.#reportedReason = reason;
  }

  async #withTimeout<T>(ms: number, work: Promise<T>): Promise<T> {
    const { promise: timeout, reject } = Promise.withResolvers<never>();
    const timer = this.#options.clock.setTimer(ms, () => reject(new Error(NO_RESPONSE)));
    return Promise.race([work, timeout]).finally(() => timer.cancel());
  }

  async #sleep(ms: number): Promise<void> {
    if (ms > 0) await sleep(this.#options.clock, ms, this.#closing.signal);
  }
}

/**
 * The timeout that follows an attempt during which the event loop was busy for `busyMs`. TLS and the login's signature
 * cost about 0.1 s of CPU time for each connection, which takes a starved process seconds. A node that only waited for
 * a hung server keeps its short timeout.
 */
const computeConnectTimeoutMs = (busyMs: number): number =>
  Math.min(CONNECT_TIMEOUT_MS + 2 * Math.round(busyMs), CONNECT_TIMEOUT_MS_MAX);

/**
 * Returns a function to call whenever a ping is due, with the number of outstanding pings including that one. The client
 * counts only pongs (heartbeats.js), but on a slow link a pong waits behind the messages that prove the server alive.
 */
function createHangDetector(connection: NatsConnection): (pendingPings: number) => boolean {
  let lastMessageCount = 0;
  let silentIntervals = 0;
  return (pendingPings) => {
    const messageCount = connection.stats().inMsgs;
    const isSilent = pendingPings > 1 && messageCount === lastMessageCount;
    silentIntervals = isSilent ? silentIntervals + 1 : 0;
    lastMessageCount = messageCount;
    return silentIntervals >= MISSED_PINGS_MAX;
  };
}

/** Shuffles the server list, so that nodes do not all start with the same server. */
function shuffle<T>(list: readonly T[]): readonly T[] {
  return list
    .map((item) => ({ item, sortKey: Math.random() }))
    .sort((a, b) => a.sortKey - b.sortKey)
    .map(({ item }) => item);
}

/** A subscription that the node renews on every new connection. */
export interface SubscriptionSpec {
  readonly subject: string;
  /** The NATS queue group. Each message goes to only one subscriber of the group. */
  readonly queue?: string;
  readonly onMessage: (message: Msg) => void;
}

/**
 * The subscriptions of one connection. The server does not announce newly granted permissions, and the NATS client
 * discards a denied subscription, so denied subscriptions are retried periodically.
 */
class SubscriptionSet {
  readonly #connection: NatsConnection;
  readonly #clock: Clock;
  readonly #permitted: (subject: string) => void;
  readonly #listening = new Map<string, { readonly spec: SubscriptionSpec; subscription: Subscription }>();
  readonly #forbidden = new Map<string, Timer>();

  constructor(
    connection: NatsConnection,
    specs: readonly SubscriptionSpec[],
    clock: Clock,
    permitted: (subject: string) => void,
  ) {
    this.#connection = connection;
    this.#clock = clock;
    this.#permitted = permitted;
    for (const one of specs) this.#listening.set(one.subject, { spec: one, subscription: this.#subscribe(one) });
  }

  get forbidden(): readonly string[] {
    return [...this.#forbidden.keys()];
  }

  /** Called when the server denies a subscription. */
  refused(subject: string): void {
    const refused = this.#listening.get(subject);
    if (refused === undefined) return;
    // When permissions are revoked, the client does not always detect which subscription has ended.
    if (!refused.subscription.isClosed()) refused.subscription.unsubscribe();
    this.#forbidden.get(subject)?.cancel();
    this.#forbidden.set(
      subject,
      this.#clock.setTimer(SUBSCRIBE_RETRY_MS, () => void this.#resubscribe(subject)),
    );
  }

  /** Drains all subscriptions. Messages that the server has already sent are still handled. */
  async drain(): Promise<void> {
    for (const timer of this.#forbidden.values()) timer.cancel();
    this.#forbidden.clear();
    const open = [...this.#listening.values()].filter(({ subscription }) => !subscription.isClosed());
    this.#listening.clear();
    if (!this.#connection.isClosed()) await Promise.allSettled(open.map(({ subscription }) => subscription.drain()));
  }

  async #resubscribe(subject: string): Promise<void> {
    const refused = this.#listening.get(subject);
    if (refused === undefined || this.#connection.isClosed()) return;
    refused.subscription = this.#subscribe(refused.spec);
    // The server responds in order, so a subscription that is denied again is closed before `flush` resolves.
    await this.#connection.flush();
    if (refused.subscription.isClosed() || !this.#forbidden.delete(subject)) return;
    this.#permitted(subject);
  }

  #subscribe({ subject, queue, onMessage }: SubscriptionSpec): Subscription {
    return this.#connection.subscribe(subject, {
      ...(queue === undefined ? {} : { queue }),
      // The connection also reports errors, so they are ignored here.
      callback: (error, message) => {
        if (error === null) onMessage(message);
      },
    });
  }
}

const NO_RESPONSE = 'it does not respond';
/** The client's message when a server closes the connection before it has sent anything. */
const CLOSED_SILENTLY = 'error connecting - node provided an undefined error';

const KNOWN_ERRORS: Readonly<Record<string, string>> = {
  AuthorizationError:
    'it rejects the credentials of this node (authorization violation): check user, password, token or certificate',
  UserAuthenticationExpiredError: 'the credentials of this node have expired: renew them',
  TimeoutError: NO_RESPONSE,
  ECONNREFUSED: 'connection refused',
  ENOTFOUND: 'its host name is unknown',
  EAI_AGAIN: 'its host name cannot be resolved at the moment',
};

/**
 * Converts a NATS client error to a message for operators. Errors are matched by name. An error's own message may
 * contain data that was sent to the server, so it is used only if it cannot contain secrets (invariant I11).
 */
function describeNatsError(error: unknown): string {
  if (!(error instanceof Error)) return 'no connection';
  if (error.message === NO_RESPONSE) return NO_RESPONSE;
  if (error.message === CLOSED_SILENTLY) return 'it closed the connection without a response';
  const codes = [error, error.cause].flatMap((one) =>
    one instanceof Error && 'code' in one && typeof one.code === 'string' ? [one.code] : [],
  );
  const [known] = [error.name, ...codes].flatMap((word) => KNOWN_ERRORS[word] ?? []);
  // These messages come from the server or the client when either one closes a connection.
  const isSafeMessage = error.name === 'ProtocolError' || error.name === 'ConnectionError';
  return known ?? codes[0] ?? (isSafeMessage ? error.message : error.name);
}

const isSilence = (error: unknown): boolean =>
  error instanceof Error && (error.name === 'TimeoutError' || error.message === CLOSED_SILENTLY);

/**
 * A TLS-first server waits silently for the client's handshake, until one of the two times out. Any other server sends
 * plain text first, which is not a valid TLS record.
 */
function suggestTlsFirst(error: unknown, { tlsFirst = false }: NatsConnectionConfig): string {
  if (!tlsFirst) return isSilence(error) ? ' (if it expects the TLS handshake first, set --nats-tls-first)' : '';
  const isPlainText = /^ERR_SSL_(?:WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/.test(describeNatsError(error));
  return isPlainText ? ' (it does not start with a TLS handshake: remove --nats-tls-first)' : '';
}

interface PermissionViolation {
  readonly operation: 'publish' | 'subscription';
  readonly subject: string;
}

/** Matches the nats-server error (client.go): `Permissions Violation for Subscription to "xcron.demo.raft.0.n1.*"`. */
const VIOLATION = /permissions violation for (publish|subscription) to "([^"\s]+)"/i;

/** Parses a permissions violation from a connection status. Returns null for any other status. */
export function parsePermissionViolation(status: object): PermissionViolation | null {
  const error = 'error' in status ? status.error : null;
  const [, operation = '', subject = ''] = (error instanceof Error && VIOLATION.exec(error.message)) || [];
  if (subject === '') return null;
  return { operation: operation.toLowerCase() === 'publish' ? 'publish' : 'subscription', subject };
}
