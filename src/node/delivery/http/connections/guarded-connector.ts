import { type LookupAddress, lookup as systemLookup } from 'node:dns';
import { connect, isIP, type Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import type { buildConnector } from 'undici';
import type { Clock, Timer } from '../../../../lib/base/clock.ts';
import { ConnectFailure, describeCertificateAlert, describeEarlyClose, mergeConnectErrors } from '../callback-error.ts';
import { findHostDenyReason, type HttpUrl, isLocalhost } from '../callback-url.ts';
import type { ClientCertificate, CredentialStore } from '../credentials/callback-credentials.ts';
import { type CaCertificateEnvVars, createTrustedTlsContext } from './ca-certificates.ts';
import { type CallbackProxy, openTunnel } from './callback-proxy.ts';
import type { LookupProgress } from './connect-deadline.ts';
import { createNameServerProbe, createSharedDnsLookup, type DnsLookup, type SharedDnsLookup } from './dns-lookup.ts';
import type { FailedAddresses, OriginAddress } from './failed-addresses.ts';
import { type AddressRules, checkAddress, type SsrfGuard } from './ssrf-guard.ts';
import { enableKeepAlive } from './tcp-keep-alive.ts';
import { createTlsConnector, type TlsConnector, type TlsPeer } from './tls-connector.ts';

/** A paused socket reads little ahead. */
const TCP_OPTIONS = { noDelay: true, readableHighWaterMark: 16_384 };

export interface ConnectProgress {
  lookup: LookupProgress;
  /**
   * The address that a failure counts against. Null before TCP has connected, if the host has no other address, and
   * after the handshake with a proxy, because a later failure may be the target's.
   */
  peer: OriginAddress | null;
  /** The client certificate for the target, or null for none. Absent until the TLS handshake with the target begins. */
  certificate?: ClientCertificate | null;
  /** Whether the origin's certificate has been added, renewed or removed since then. Absent without credentials. */
  hasCertificateChanged?: () => boolean;
}

export interface PendingConnection {
  readonly progress: Readonly<ConnectProgress>;
  /** Stops connecting, at any stage. The callback is still called once, with an error. */
  abort(failure: ConnectFailure): void;
}

export type GuardedConnector = (
  options: buildConnector.Options,
  callback: buildConnector.Callback,
) => PendingConnection;

export interface PreparableConnector extends GuardedConnector {
  /** Reads the trusted certificates, once. A failure is reported by the handshakes that need them. */
  prepareTls(): Promise<unknown>;
}

/** Returns the options with which undici would call a connector. */
export function toConnectorTarget({ origin, hostname, protocol, port }: HttpUrl): buildConnector.Options {
  return { host: new URL(origin).host, hostname, protocol, port: String(port) };
}

export interface ConnectorOptions {
  readonly clock: Clock;
  readonly guard: SsrfGuard;
  /** Without a proxy, targets are called directly. */
  readonly proxy?: CallbackProxy | null;
  /** Undefined without `--callback-credentials`. */
  readonly credentials?: CredentialStore | undefined;
  /** Replaces the system's resolver. */
  readonly lookup?: DnsLookup;
  /** Replaces the environment variables of the process that name trusted certificate authorities. */
  readonly environment?: CaCertificateEnvVars;
}

/**
 * Creates an undici connector that applies the SSRF guard three times. First to the host itself: an IP address is never
 * resolved, so a check during DNS lookup alone would miss it. Then to each address that a name resolves to. Finally to
 * the peer of the connected socket, before any byte is sent.
 *
 * For a target behind a proxy, only the host itself can be checked, because the proxy resolves the name.
 *
 * The connector has no deadline. The attempt has one, and calls `abort`.
 */
export function createGuardedConnector(
  options: ConnectorOptions & { readonly lookupsMax: number; readonly failedAddresses: FailedAddresses },
): PreparableConnector {
  const { clock, guard, failedAddresses, credentials, proxy = null } = options;
  const resolve = createGuardedLookup(
    createSharedDnsLookup({
      lookup: options.lookup ?? (systemLookup as DnsLookup),
      probeNameServers: createNameServerProbe(),
      clock,
      concurrency: options.lookupsMax,
    }),
  );
  // It is created when the first HTTPS target needs it.
  let secure: Promise<TlsConnector> | null = null;
  const getDefaultConnector = (): Promise<TlsConnector> => {
    secure ??= createTrustedTlsContext(options.environment ?? process.env).then((it) => createTlsConnector(it, clock));
    return secure;
  };
  // A resumed TLS session keeps its client identity, so each version of a certificate has its own connector.
  const connectorsByContext = new WeakMap<SecureContext, TlsConnector>();
  const getCertificateConnector = async ({ context }: ClientCertificate): Promise<TlsConnector> =>
    connectorsByContext.getOrInsertComputed(context, () => createTlsConnector(context, clock));

  const connector: GuardedConnector = (target, callback) => {
    const port = Number(target.port) || (target.protocol === 'https:' ? 443 : 80);
    const { hostname } = target;
    const viaProxy = proxy?.appliesTo(hostname) === true ? proxy : null;
    const [host, hostPort] = viaProxy === null ? [hostname, port] : [viaProxy.hostname, viaProxy.port];
    const authority = `${isIP(host) === 6 ? `[${host}]` : host}:${hostPort}`;
    const origin =
      viaProxy === null
        ? `${target.protocol}//${target.host}`
        : `${viaProxy.usesTls ? 'https' : 'http'}://${authority}`;
    const progress: ConnectProgress = { lookup: { hostname: host, endedAtMs: null }, peer: null };
    let done = false;
    const finish = (result: Socket | ConnectFailure): void => {
      const late = done;
      done = true;
      if (result instanceof ConnectFailure) {
        if (late) return;
        // Only the caller knows whether an abort is a timeout, so it records those itself.
        if (result.code === 'tls_failed' && progress.peer !== null) failedAddresses.record(progress.peer);
        callback(result, null);
      } else if (late) {
        result.destroy();
      } else {
        callback(null, result);
      }
    };

    const reason = findHostDenyReason(hostname, port, guard.rules());
    if (reason !== null) {
      // undici sets its own state after this call returns, so the callback must be asynchronous.
      queueMicrotask(() => finish(new ConnectFailure('blocked_address', `${hostname} port ${port}: ${reason}`)));
      return { progress, abort: () => {} };
    }

    // The operator has configured the proxy, so its address is trusted.
    const rulesOf = (): AddressRules => (viaProxy === null ? guard.rules() : ANY_ADDRESS);
    const withProxyContext = (failure: ConnectFailure): ConnectFailure =>
      viaProxy === null ? failure : new ConnectFailure(failure.code, `the proxy ${host}: ${failure.message}`, failure);
    /** Aborts the current stage. */
    let stop = (): void => {};
    let reconnect = (): void => {};
    /** Counts the reconnections, so that the close of a replaced socket is no failure. */
    let tries = 0;
    const fail = (failure: ConnectFailure): void => {
      finish(failure);
      stop();
    };
    resolve(
      { hostname: host, port: hostPort, rules: rulesOf },
      () => !done,
      (addresses) => {
        if (done) return;
        progress.lookup = { hostname: host, endedAtMs: clock.monotonicMs() };
        if (addresses instanceof ConnectFailure) finish(withProxyContext(addresses));
        else connectToAny(addresses);
      },
    );
    return { progress, abort: fail };

    function connectToAny(found: readonly string[]): void {
      reconnect = () => connectToAny(found);
      const addresses = failedAddresses.order(origin, [...new Set(found)]);
      progress.peer = null;
      const opened = new Map<Socket, OriginAddress>();
      const openSocket = (address: string): Socket => {
        const socket = connect({ ...TCP_OPTIONS, host: address, port: hostPort });
        if (addresses.length > 1) opened.set(socket, { origin, address });
        return socket;
      };
      stop = raceConnections(addresses, openSocket, clock, (tcp, errors) => {
        // The addresses before the winner have refused the connection, or have not answered in time.
        for (const [socket, peer] of opened) {
          if (socket === tcp) progress.peer = peer;
          else if (progress.peer === null) failedAddresses.record(peer);
        }
        onConnected(tcp, errors);
      });
    }

    function onConnected(tcp: Socket | null, errors: readonly Error[]): void {
      if (tcp === null) {
        finish(withProxyContext(mergeConnectErrors(errors)));
        return;
      }
      stop = () => tcp.destroy();
      enableKeepAlive(tcp);
      const verdict = checkAddress(tcp.remoteAddress ?? '', tcp.remotePort ?? hostPort, rulesOf());
      if (!verdict.allowed) {
        fail(new ConnectFailure('blocked_address', `connected to ${tcp.remoteAddress}: ${verdict.reason}`));
        return;
      }
      if (viaProxy?.usesTls !== true) {
        reachTarget(tcp);
        return;
      }
      startTls(tcp, { hostname: host, port: hostPort }, null, reachTarget, (error) =>
        withProxyContext(tlsFailure(error, 'it')),
      );
    }

    /** Continues on a socket that is connected to the target or to the proxy. */
    function reachTarget(socket: Socket): void {
      if (viaProxy !== null) progress.peer = null;
      const secureTarget = (): void => {
        const targetOrigin = `https://${target.host}`;
        const certificate = credentials?.current.certificates.get(targetOrigin) ?? null;
        progress.certificate = certificate;
        if (credentials !== undefined)
          progress.hasCertificateChanged = () =>
            credentials.current.certificates.get(targetOrigin)?.context !== certificate?.context;
        startTls(socket, { hostname, port }, certificate, finish, (error) => {
          // Under TLS 1.2, Node's server rejects a certificate by closing the connection, without an alert.
          const isClosed = certificate !== null && 'code' in error && error.code === 'ECONNRESET';
          const hint = isClosed ? describeEarlyClose(error, certificate) : describeCertificateAlert(error, certificate);
          return hint === null ? tlsFailure(error) : new ConnectFailure('tls_failed', hint, error);
        });
      };
      if (target.protocol !== 'https:') finish(socket);
      else if (viaProxy === null) secureTarget();
      else {
        openTunnel(viaProxy, socket, { hostname, port }, (reason) => {
          if (reason === null) secureTarget();
          else fail(withProxyContext(new ConnectFailure('connect_failed', `${reason} to CONNECT ${hostname}:${port}`)));
        });
      }
    }

    function startTls(
      transport: Socket,
      peer: TlsPeer,
      certificate: ClientCertificate | null,
      onSecured: (socket: Socket) => void,
      toFailure: (error: Error) => ConnectFailure,
    ): void {
      const ownTry = tries;
      const onLost = (error: Error): void => {
        if (ownTry === tries) finish(toFailure(error));
      };
      transport.on('error', onLost);
      transport.once('close', () => done || onLost(new ConnectFailure('tls_failed', 'closed while connecting')));
      (certificate === null ? getDefaultConnector() : getCertificateConnector(certificate)).then(
        (secured) => {
          if (done) return;
          secured(transport, peer, (result) => {
            if (result.kind === 'secured') onSecured(result.socket);
            else if (result.kind === 'failed') fail(toFailure(result.error));
            else if (!done) {
              tries += 1;
              stop();
              reconnect();
            }
          });
        },
        (error: Error) => fail(toFailure(error)),
      );
    }
  };
  return Object.assign(connector, { prepareTls: () => getDefaultConnector().catch(() => null) });
}

const tlsFailure = (error: Error, peer = 'the target'): ConnectFailure =>
  error instanceof ConnectFailure ? error : new ConnectFailure('tls_failed', describeTlsError(error, peer), error);

export const NO_TLS = /^ERR_SSL_(?:WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/;
export const NOT_TRUSTED = /SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET_ISSUER)/;

/** Rewords TLS errors, because Node's messages refer to its command line and OpenSSL's to its source code. */
function describeTlsError(error: Error & { readonly code?: string }, peer: string): string {
  const { code = '', message } = error;
  if (NO_TLS.test(code)) return `${peer} does not speak TLS on this port: use http:// in the URL`;
  return NOT_TRUSTED.test(code) ? describeUntrustedCertificate(message) : message;
}

export function describeUntrustedCertificate(message: string): string {
  const [summary] = message.split(';', 1);
  return `${summary}: set NODE_EXTRA_CA_CERTS on the nodes to the certificate file of the CA that signed it, and restart them`;
}

export const ANY_ADDRESS: AddressRules = {
  ...{ allowLoopback: true, own: [], localAddresses: [] },
  ...{ allow: { includes: () => true }, deny: { includes: () => false } },
};

interface HostQuery {
  readonly hostname: string;
  readonly port: number;
  readonly rules: () => AddressRules;
}

/** Resolves a host to its addresses, in connection order, or to the reason why there are none. */
type GuardedLookup = (
  host: HostQuery,
  isAwaited: () => boolean,
  callback: (result: readonly string[] | ConnectFailure) => void,
) => void;

/** The addresses of `localhost`, in the order that systems use (RFC 6724 §2.1). */
const LOOPBACK_ADDRESSES = ['::1', '127.0.0.1'];

/**
 * Returns only the addresses that the guard allows. This check happens at each connection, so it also stops DNS
 * rebinding, where a name first resolves to a public address and later to 127.0.0.1.
 */
function createGuardedLookup(lookup: SharedDnsLookup): GuardedLookup {
  return ({ hostname, port, rules }, isAwaited, callback) => {
    const filterAllowed = (addresses: readonly string[]): void => {
      const currentRules = rules();
      const reasons = new Set<string>();
      const allowed = addresses.filter((address) => {
        const verdict = checkAddress(address, port, currentRules);
        if (!verdict.allowed) reasons.add(verdict.reason);
        return verdict.allowed;
      });
      callback(allowed.length > 0 ? allowed : noAddressFailure(hostname, [...reasons]));
    };
    if (isIP(hostname) !== 0) filterAllowed([hostname]);
    // These names are never resolved (RFC 6761 §6.3). Many name servers return nothing, or something else, for
    // `localhost.` or `x.localhost`.
    else if (isLocalhost(hostname)) filterAllowed(LOOPBACK_ADDRESSES);
    else {
      lookup(hostname, isAwaited, (error, addresses) => {
        if (error === null) filterAllowed(interleaveFamilies(addresses));
        else callback(new ConnectFailure('dns_failed', error.message, error));
      });
    }
  };
}

/**
 * Alternates between IPv4 and IPv6, beginning with the family that the system returned first (RFC 8305 §4). So if one
 * family does not work, the next address tried is of the other one.
 */
function interleaveFamilies(addresses: readonly LookupAddress[]): readonly string[] {
  const first = addresses.filter(({ family }) => family === addresses[0]?.family);
  const other = addresses.filter(({ family }) => family !== addresses[0]?.family);
  const longer = Math.max(first.length, other.length);
  return Array.from({ length: longer }, (_, at) => [first[at], other[at]])
    .flat()
    .filter((each) => each !== undefined)
    .map(({ address }) => address);
}

function noAddressFailure(hostname: string, reasons: readonly string[]): ConnectFailure {
  return reasons.length === 0
    ? new ConnectFailure('dns_failed', `${hostname} has no address`)
    : new ConnectFailure('blocked_address', `${hostname} resolves to a blocked address: ${reasons.join(', ')}`);
}

/** How long to wait for one address before trying the next one as well (RFC 8305 §5). */
export const CONNECTION_ATTEMPT_DELAY_MS = 250;

/**
 * Happy Eyeballs (RFC 8305): tries several addresses of a host and uses the first that connects. The next address is
 * tried after a short delay, or immediately if the previous one has failed. Earlier attempts continue, because a
 * distant host, or one whose first packet was lost, may respond late. Node's own `autoSelectFamily` abandons each
 * address after 250 ms. The caller enforces the overall deadline with the returned abort function.
 */
export function raceConnections(
  addresses: readonly string[],
  openSocket: (address: string) => Socket,
  clock: Clock,
  done: (socket: Socket | null, errors: readonly Error[]) => void,
): () => void {
  const remaining = [...addresses];
  const pending = new Set<Socket>();
  const errors: Error[] = [];
  let timer: Timer | null = null;

  function stop(): void {
    timer?.cancel();
    remaining.length = 0;
    for (const socket of pending) socket.destroy();
    pending.clear();
  }

  function next(): void {
    timer?.cancel();
    const address = remaining.shift();
    if (address === undefined) return;
    const socket = openSocket(address);
    pending.add(socket);
    socket.on('error', (error) => {
      if (!pending.delete(socket)) return;
      errors.push(error);
      if (remaining.length > 0) next();
      else if (pending.size === 0) done(null, errors);
    });
    socket.once('connect', () => {
      if (!pending.delete(socket)) return;
      stop();
      done(socket, errors);
    });
    if (remaining.length > 0) timer = clock.setTimer(CONNECTION_ATTEMPT_DELAY_MS, next);
  }

  next();
  return stop;
}
