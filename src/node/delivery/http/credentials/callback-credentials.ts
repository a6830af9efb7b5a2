import type { SecureContext } from 'node:tls';

/** The entries of `--callback-credentials`. Each serves only its origins and namespaces, and is never stored (I11). */
export interface CredentialScope {
  readonly name: string;
  /** In the form of `URL.origin`. Empty for the client of `--smtp-oauth`, which serves no task. */
  readonly origins: readonly string[];
  /** Null if all tasks may use the credential. */
  readonly namespaces: readonly string[] | null;
}

export interface OAuthClient extends CredentialScope {
  readonly tokenUrl: string;
  readonly clientId: string;
  readonly clientSecret: string;
  readonly clientAuth: 'basic' | 'post';
  readonly params: Readonly<Record<string, string>>;
}

export interface ClientCertificate extends CredentialScope {
  /** Holds the certificate chain, its key and the trusted CAs. */
  readonly context: SecureContext;
  /** The SHA-256 of the certificate file. */
  readonly digest: string;
  readonly expiresAtMs: number;
  /** From this time on, it is reported as expiring. */
  readonly warnAtMs: number;
}

export interface CallbackCredentials {
  /** By name. */
  readonly oauth2: ReadonlyMap<string, OAuthClient>;
  /** By origin. */
  readonly certificates: ReadonlyMap<string, ClientCertificate>;
}

export interface CredentialStore {
  /** The last valid version. An entry remains the same object until it changes, so it can be the key of a cache. */
  readonly current: CallbackCredentials;
}
