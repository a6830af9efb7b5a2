import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { type ConnectionOptions, credsAuthenticator, nkeyAuthenticator, nkeys, type TlsOptions } from 'nats';
import { OUTSTANDING_PINGS_MAX, PING_INTERVAL_MS } from './limits.ts';

/**
 * The NATS server addresses and this node's credentials. The secrets are in plain text and must never be logged
 * (invariant I11).
 */
export interface NatsConnectionConfig extends NatsSecrets {
  readonly servers: readonly string[];
  /** The first server runs on this machine, and fails together with the node. The others are only fallbacks. */
  readonly prefersFirst?: boolean;
  /** Set if the first server is reached through loopback: the host that its certificate must name. */
  readonly ownHost?: string;
  /** Starts TLS before the server's INFO message, instead of after it. */
  readonly tlsFirst?: boolean;
  /** Returns the current credential and certificates. It is called before each connect. */
  readonly reload?: () => NatsSecrets;
}

export interface NatsSecrets {
  readonly credential: NatsCredential;
  /** PEM contents. If null, TLS is used only when the server requires it, with the system's CA certificates. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string } | null;
}

export type NatsCredential =
  | { readonly kind: 'none' }
  | { readonly kind: 'user'; readonly user: string; readonly password: string }
  | { readonly kind: 'token'; readonly token: string }
  | { readonly kind: 'seed'; readonly seed: string }
  /** The content of a `.creds` file. */
  | { readonly kind: 'creds'; readonly creds: string };

/**
 * Client options for a connection to one server. With the client's defaults, detecting a hung server would take
 * minutes.
 */
export function buildConnectionOptions(
  access: NatsConnectionConfig,
  server: string,
  name: string,
  timeoutMs: number,
  pingIntervalMs = PING_INTERVAL_MS,
): ConnectionOptions {
  const secrets = access.reload?.() ?? access;
  const tls: TlsOptions | undefined = access.tlsFirst
    ? { ...secrets.tls, handshakeFirst: true }
    : (secrets.tls ?? (access.servers.some((url) => url.startsWith('tls://')) ? {} : undefined));
  const ownHost = server === access.servers[0] ? access.ownHost : undefined;
  // The client passes its TLS options on to tls.connect (node_transport.js).
  const identity = ownHost !== undefined && {
    checkServerIdentity: (_: string, certificate: PeerCertificate) => checkServerIdentity(ownHost, certificate),
  };
  return {
    servers: [server],
    name,
    noEcho: true,
    // The timeout applies to the DNS lookup, and then again to each resolved address.
    timeout: timeoutMs,
    reconnect: false,
    pingInterval: pingIntervalMs,
    maxPingOut: OUTSTANDING_PINGS_MAX,
    // Ignore servers that the server advertises: they may need other credentials, and were not validated with the
    // node's configuration.
    ignoreClusterUpdates: true,
    ...(tls === undefined ? {} : { tls: { ...tls, ...identity } }),
    ...credentialOptions(secrets.credential),
  };
}

/** The host name of a server URL, whose scheme is optional. */
export const extractServerHost = (server: string): string =>
  new URL(/^[a-z]+:\/\//.test(server) ? server : `nats://${server}`).hostname.replace(/^\[(.*)\]$/, '$1');

/** Returns null if the seed is invalid. */
export function derivePublicKey(seed: string): string | null {
  try {
    return nkeys.fromSeed(Buffer.from(seed)).getPublicKey();
  } catch {
    return null;
  }
}

export function credentialOptions(credential: NatsCredential): ConnectionOptions {
  const encoder = new TextEncoder();
  switch (credential.kind) {
    case 'none':
      return {};
    case 'user':
      return { user: credential.user, pass: credential.password };
    case 'token':
      return { token: credential.token };
    case 'seed':
      return { authenticator: nkeyAuthenticator(encoder.encode(credential.seed)) };
    case 'creds':
      // The client only parses Unix line endings.
      return { authenticator: credsAuthenticator(encoder.encode(credential.creds.replaceAll('\r\n', '\n'))) };
  }
}
