import { hash, type X509Certificate } from 'node:crypto';
import { accessSync, constants, existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, resolve, sep } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type Certificate, parseCertificates, readCertificate } from '../../api/http/connections/certificates.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { stripTomlComments } from '../../lib/text/did-you-mean.ts';
import { createTrustedTlsContext } from '../../node/delivery/http/connections/ca-certificates.ts';
import type {
  CallbackCredentials,
  ClientCertificate,
  CredentialScope,
  OAuthClient,
} from '../../node/delivery/http/credentials/callback-credentials.ts';
import {
  describeInvalidCharacter,
  isQuoted,
  splitSecretLines,
} from '../../node/delivery/http/credentials/secret-text.ts';
import { toSecretEnvVarName } from '../../node/delivery/validate-callback.ts';
import { CERTIFICATE_WARNING_MS } from '../../node/leader/alerts/problem-checks.ts';
import { readAsciiParts, readSmallTextFile, SMALL_FILE_BYTES_MAX } from '../config/read-text-file.ts';
import { type CredentialEntry, parseCredentialsFile } from './credentials-file.ts';
import { listSecretFiles } from './secret-files.ts';

export interface CredentialSource {
  readonly path: string;
  readonly secretsDir: string | null;
  /** The OAuth client for mail, which must exist. */
  readonly smtpOauth: string | null;
  /** The variables that provide task secrets, and may override the trusted CAs of the process. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Returns the path of a file that may be read. `label` replaces it in errors, because it may be a pasted secret. */
type FileResolver = (label: string, file: string) => Result<string, string>;

/**
 * Reads the credentials file and the files that it names, and calls `onFile` before each. Unchanged entries are taken
 * from `previous`. Throws if the file system fails unexpectedly.
 */
export async function loadCredentials(
  source: CredentialSource,
  previous: CallbackCredentials,
  onFile: (path: string) => void,
): Promise<Result<CallbackCredentials, string>> {
  const { path, secretsDir, environment } = source;
  const directory = secretsDir !== null && existsSync(secretsDir) ? realpathSync(secretsDir) : null;
  const secretFiles = directory === null ? [] : listSecretFiles(directory).map((name) => resolve(directory, name));
  const secretIds = new Set(secretFiles.filter(existsSync).map(identifyFile));
  const secretNames = new Set(secretFiles.map((file) => basename(file)));
  const resolveFile: FileResolver = (label, name) => {
    // Links stay unresolved, because Kubernetes replaces their targets.
    const file = resolve(dirname(path), name);
    onFile(file);
    const problem = findFileProblem(file, directory, secretIds);
    return problem === null ? ok(file) : refused(`${label} ${problem}`);
  };
  const found = resolveFile(path, path);
  const entries = found.ok
    ? parseCredentialsFile(path, readSmallTextFile(path, stripTomlComments) ?? '', source.smtpOauth)
    : found;
  if (!entries.ok) return entries;

  const oauth2 = new Map<string, OAuthClient>();
  const pairs = new Map<CredentialScope, Certificate>();
  const owners = new Map<string, string>();
  for (const entry of entries.value) {
    const { kind, name, origins, namespaces } = entry;
    const refuse = (why: string): Result<never, string> => refused(`${path}: [${kind}.${name}]: ${why}`);
    if (entry.kind === 'oauth2') {
      if (secretNames.has(name) || environment[toSecretEnvVarName(name)])
        return refuse('a secret has the same name: rename one of them');
      const client = readOAuthClient(entry, resolveFile);
      if (!client.ok) return refuse(client.error);
      oauth2.set(name, keepIfEqual(previous.oauth2.get(name), client.value));
      continue;
    }
    for (const origin of origins) {
      if (owners.has(origin))
        return refuse(`${origin} already has the certificate ${owners.get(origin)}; one is allowed`);
      owners.set(origin, name);
    }
    const pair = readKeyPair(entry, resolveFile, previous);
    if (!pair.ok) return refuse(pair.error);
    pairs.set({ name, origins, namespaces }, pair.value);
  }
  return ok({ oauth2, certificates: await buildCertificates(pairs, previous, source) });
}

const keepIfEqual = <T>(old: T | undefined, next: T): T =>
  old !== undefined && isDeepStrictEqual(old, next) ? old : next;

/** The same for all links to a file. */
function identifyFile(path: string): string {
  const { dev, ino } = statSync(path, { bigint: true });
  return `${dev}/${ino}`;
}

function findFileProblem(file: string, secretsDir: string | null, secretIds: ReadonlySet<string>): string | null {
  try {
    accessSync(file, constants.R_OK);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === 'ENOENT' ? 'does not exist' : `cannot be read by this user: ${code}`;
  }
  const stats = statSync(file);
  // Reading a pipe would block the whole node until a writer appears.
  if (!stats.isFile()) return 'is not a regular file';
  if (stats.size > SMALL_FILE_BYTES_MAX) return `is larger than ${SMALL_FILE_BYTES_MAX} bytes`;
  if (secretsDir !== null && (realpathSync(file).startsWith(secretsDir + sep) || secretIds.has(identifyFile(file))))
    return 'is in secrets_dir, or linked to a file there, so tasks could send it to any host: move it';
  return null;
}

function readOAuthClient(
  { kind: _kind, secretFile, ...client }: Extract<CredentialEntry, { kind: 'oauth2' }>,
  resolveFile: FileResolver,
): Result<OAuthClient, string> {
  const file = resolveFile('client_secret_file', secretFile);
  if (!file.ok) return file;
  const [clientSecret, ...others] = splitSecretLines(readAsciiParts(file.value) ?? '');
  if (clientSecret === undefined || others.length > 0 || isQuoted(clientSecret))
    return refused('client_secret_file must hold the secret on one line, without quotation marks');
  const invalid = describeInvalidCharacter(clientSecret);
  return invalid === null ? ok({ ...client, clientSecret }) : refused(`client_secret_file has ${invalid}`);
}

function readKeyPair(
  { certFile, keyFile, origins }: Extract<CredentialEntry, { kind: 'certificate' }>,
  resolveFile: FileResolver,
  previous: CallbackCredentials,
): Result<Certificate, string> {
  const cert = resolveFile('cert_file', certFile);
  if (!cert.ok) return cert;
  const key = resolveFile('key_file', keyFile);
  if (!key.ok) return key;
  const pair = readCertificate({ cert: cert.value, key: key.value });
  if (!pair.ok) return pair;
  // A certificate outside its validity period replaces no other, but it must not stop a start or unrelated changes.
  const digest = hash('sha256', pair.value.context.cert);
  if (origins.every((origin) => (previous.certificates.get(origin)?.digest ?? digest) === digest)) return pair;
  if (pair.value.expiresAtMs <= Date.now()) return refused('the new certificate has already expired');
  return pair.value.leaf.validFromDate.getTime() > Date.now() ? refused('the new certificate is not valid yet') : pair;
}

/** A short-lived certificate is always within days of its expiry, so only this last part of its lifetime counts. */
const WARNING_LIFETIME_FRACTION = 0.2;

function computeWarningTimeMs({ validFromDate, validToDate }: X509Certificate): number {
  const lifetimeMs = validToDate.getTime() - validFromDate.getTime();
  return validToDate.getTime() - Math.min(CERTIFICATE_WARNING_MS, lifetimeMs * WARNING_LIFETIME_FRACTION);
}

/** A context with all CAs blocks for 30 ms, so it is built once for each certificate, after all files are validated. */
async function buildCertificates(
  pairs: ReadonlyMap<CredentialScope, Certificate>,
  previous: CallbackCredentials,
  { environment }: CredentialSource,
): Promise<CallbackCredentials['certificates']> {
  const previousByName = new Map(previous.certificates.values().map((one) => [one.name, one]));
  const byOrigin = new Map<string, ClientCertificate>();
  for (const [scope, { context: identity }] of pairs) {
    const old = previousByName.get(scope.name);
    const digest = hash('sha256', identity.cert);
    const context =
      old?.digest === digest
        ? old.context
        : await createTrustedTlsContext({ ...process.env, ...environment }, identity);
    const chain = parseCertificates(identity.cert);
    const warnAtMs = Math.min(...chain.map(computeWarningTimeMs));
    const expiresAtMs = Math.min(...chain.map((one) => one.validToDate.getTime()));
    const certificate = keepIfEqual(old, { ...scope, digest, context, expiresAtMs, warnAtMs });
    for (const origin of scope.origins) byOrigin.set(origin, certificate);
  }
  return byOrigin;
}
