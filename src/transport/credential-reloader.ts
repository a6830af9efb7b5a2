import { createPrivateKey, X509Certificate } from 'node:crypto';
import { ok, type Result, refused } from '../lib/base/result.ts';
import { credentialOptions, type NatsConnectionConfig, type NatsCredential, type NatsSecrets } from './nats-access.ts';

/** The paths of the files that the NATS credential and the certificates came from. */
export interface NatsSecretFiles {
  /** Holds the password, the token, the nkey seed or the `.creds` content, depending on the kind of credential. */
  readonly credential: string | null;
  readonly ca: string | null;
  readonly cert: string | null;
  readonly key: string | null;
}

interface CredentialReloaderOptions {
  readonly initial: NatsConnectionConfig;
  readonly files: NatsSecretFiles;
  /** The error is a predicate, such as "does not exist". */
  readonly readFile: (path: string) => Result<string, string>;
  /** Called once when a file becomes unusable, and again if the reason changes. It contains no secret (I11). */
  readonly onUnusable: (reason: string) => void;
}

/**
 * Reads the NATS credential and certificates from their files, and keeps the last usable value of each. The connections
 * of a node share one reloader. A credential in an environment variable changes only with a restart.
 */
export class CredentialReloader {
  readonly #options: CredentialReloaderOptions;
  readonly #reportedReasons = new Map<keyof NatsSecretFiles, string>();
  #current: NatsSecrets;

  constructor(options: CredentialReloaderOptions) {
    this.#options = options;
    this.#current = options.initial;
  }

  reload(): NatsSecrets {
    const { files } = this.#options;
    let { credential, tls } = this.#current;
    if (files.credential !== null)
      credential = this.#accept('credential', this.#readCredential(files.credential)) ?? credential;
    if (files.ca !== null) {
      const ca = this.#accept('ca', this.#readCertificates(files.ca));
      if (ca !== null) tls = { ...tls, ca };
    }
    if (files.cert !== null && files.key !== null)
      tls = { ...tls, ...this.#accept('cert', this.#readKeyPair(files.cert, files.key)) };
    this.#current = { credential, tls };
    return this.#current;
  }

  /** Returns the value, or reports the error and returns null. */
  #accept<T>(file: keyof NatsSecretFiles, read: Result<T, string>): T | null {
    if (read.ok) {
      this.#reportedReasons.delete(file);
      return read.value;
    }
    if (this.#reportedReasons.get(file) !== read.error) this.#options.onUnusable(read.error);
    this.#reportedReasons.set(file, read.error);
    return null;
  }

  #read(path: string): Result<string, string> {
    const text = this.#options.readFile(path);
    if (!text.ok) return refused(`${path} ${text.error}`);
    return text.value.trim() === '' ? refused(`${path} is empty`) : text;
  }

  #readCredential(path: string): Result<NatsCredential, string> {
    const text = this.#read(path);
    if (!text.ok) return text;
    const credential = replaceSecret(this.#current.credential, text.value);
    const problem = validateCredential(credential);
    return problem === null ? ok(credential) : refused(`${path} ${problem}`);
  }

  #readCertificates(path: string): Result<string, string> {
    const text = this.#read(path);
    if (!text.ok || isCertificateList(text.value)) return text;
    return refused(`${path} contains an incomplete or invalid PEM certificate`);
  }

  /** A certificate and its key are replaced together, because their files cannot change at the same moment. */
  #readKeyPair(certPath: string, keyPath: string): Result<{ readonly cert: string; readonly key: string }, string> {
    const cert = this.#readCertificates(certPath);
    const key = this.#read(keyPath);
    if (!cert.ok) return cert;
    if (!key.ok) return key;
    try {
      return new X509Certificate(cert.value).checkPrivateKey(createPrivateKey(key.value))
        ? ok({ cert: cert.value, key: key.value })
        : refused(`${keyPath} does not match the certificate in ${certPath}`);
    } catch {
      return refused(`${keyPath} contains an incomplete or invalid PEM private key`);
    }
  }
}

function replaceSecret(credential: NatsCredential, text: string): NatsCredential {
  switch (credential.kind) {
    case 'none':
      return credential;
    case 'user':
      return { ...credential, password: text.trim() };
    case 'token':
      return { ...credential, token: text.trim() };
    case 'seed':
      return { ...credential, seed: text.trim() };
    case 'creds':
      return { ...credential, creds: text };
  }
}

/** The same form that the settings require at startup. */
const PASSWORD_PATTERN = /^[!-~]{1,512}$/;

/** Returns what is wrong with a credential, or null. Seeds are checked by signing with them, as a connect does. */
function validateCredential(credential: NatsCredential): string | null {
  if (credential.kind === 'none') return null;
  if (credential.kind === 'user' || credential.kind === 'token') {
    const secret = credential.kind === 'user' ? credential.password : credential.token;
    return PASSWORD_PATTERN.test(secret) ? null : 'must contain 1 to 512 visible ASCII characters';
  }
  try {
    const [authenticate] = [credentialOptions(credential).authenticator].flat();
    const { jwt, nkey } = (authenticate?.('nonce') ?? {}) as { readonly jwt?: string; readonly nkey: string };
    if (jwt === undefined) return null;
    const claims = JSON.parse(Buffer.from(jwt.split('.')[1] ?? '', 'base64url').toString());
    // The server does not check the signature of a bearer token's user.
    return claims.sub === nkey || claims.nats?.bearer_token === true ? null : 'has a seed that does not match its JWT';
  } catch {
    return `contains ${credential.kind === 'seed' ? 'an incomplete or invalid nkey seed' : 'incomplete or invalid credentials'}`;
  }
}

function isCertificateList(pem: string): boolean {
  const blocks = pem.split(/(?=-----BEGIN CERTIFICATE-----)/).filter((block) => block.startsWith('-----BEGIN CERT'));
  try {
    return blocks.map((block) => new X509Certificate(block)).length > 0;
  } catch {
    return false;
  }
}
