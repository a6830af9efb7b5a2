import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { setNewest } from '../../../../lib/collections/recent-map.ts';
import { decodeText } from '../../../../lib/text/text-encoding.ts';
import { describeInvalidCharacter, isQuoted, splitSecretLines } from './secret-text.ts';
import { groupWrappedLines } from './signatures.ts';

/**
 * The secrets that tasks reference by name. Each is a file in one directory, or an environment variable. Files are
 * re-read on demand, so rotation needs no restart and no file watcher that could fail silently. A subdirectory
 * holds the secrets of the namespace with its name. All other secrets are shared.
 * A change to a file applies within a second. A change to a variable needs a restart.
 */
export interface SecretStore {
  /**
   * Returns the lines of a secret, or the reason why it is unavailable. The first line is the current value, and the
   * others are also accepted during a rotation. A secret of `namespace` takes precedence over a shared one.
   */
  read(name: string, namespace?: string): Result<readonly string[], string>;
  /** Lists the lines that `read` has recently returned, newest first. A target can repeat one that was replaced. */
  listRecent?(name: string, namespace?: string): readonly string[];
  /** Lists the names that a task of `namespace` might reference. `read` can still refuse some of them. */
  listNames?(namespace?: string): readonly string[];
}

/** Returns the secrets that the tasks of a namespace can use. */
export const scopeSecrets = (secrets: SecretStore, namespace: string | undefined): SecretStore =>
  namespace === undefined
    ? secrets
    : {
        read: (name) => secrets.read(name, namespace),
        listRecent: (name) => secrets.listRecent?.(name, namespace) ?? [],
      };

/** Explains why a name such as `billing/key` is invalid. */
export const SECRET_PATH_MESSAGE =
  'a secret’s name cannot be a path: a task can use only shared secrets and those of its own namespace';

export const EMPTY_SECRET_STORE: SecretStore = { read: (name) => refused(`secret "${name}" does not exist`) };

interface SecretsOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** If this is null, only environment variables are used. */
  readonly directory: string | null;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Called with a warning when a secret is usable but probably malformed. */
  readonly onWarning?: (name: string, warning: string) => void;
}

/** No separators and no leading dot, which prevents path traversal. */
export const SECRET_NAME_REGEX = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}$/;
const SECRET_NAME_DESCRIPTION =
  'up to 100 letters, digits, dots, dashes and underscores, and must not start with a dot or dash';
const SECRET_BYTES_MAX = 16_384;
const SECRET_LINES_MAX = 8;
/** How long a secret is cached, so that a burst of callbacks reads it from disk only once. */
const CACHE_TTL_MS = 1_000;
const CACHE_SIZE_MAX = 1_000;
const RECENT_LINES_MAX = 2 * SECRET_LINES_MAX;
/** A shared secret counts once for each namespace that uses it. */
const RECENT_SECRETS_MAX = 10_000;

/** `billing-key` is XCRON_SECRET_BILLING_KEY. */
const VARIABLE_PREFIX = 'XCRON_SECRET_';
export const toSecretEnvVarName = (name: string): string =>
  `${VARIABLE_PREFIX}${name.replace(/[.-]/g, '_').toUpperCase()}`;

export function createSecretStore({ clock, directory, environment, onWarning }: SecretsOptions): SecretStore {
  const cache = new Map<string, { readonly untilMs: number; readonly found: Result<readonly string[], string> }>();
  const recent = new Map<string, readonly string[]>();
  const loadSecret = (name: string, namespace: string | undefined): Result<readonly string[], string> => {
    if (!SECRET_NAME_REGEX.test(name))
      return refused(
        `a secret’s name may have ${SECRET_NAME_DESCRIPTION}${name.includes('/') ? `; ${SECRET_PATH_MESSAGE}` : ''}`,
      );
    const inFile = directory === null ? null : findSecretFile(directory, name, namespace);
    if (inFile !== null) return inFile.ok ? parseSecret(name, inFile.value) : inFile;
    const inVariable = environment[toSecretEnvVarName(name)] ?? '';
    if (inVariable !== '') return parseSecret(name, inVariable);
    const where = directory === null ? 'secrets_dir is not set' : 'secrets_dir has no such file';
    const missing = `secret "${name}" does not exist: ${where}, and ${toSecretEnvVarName(name)} is not set`;
    if (directory === null) return refused(missing);
    // A tenant gets the same message whether or not another namespace has this secret.
    if (namespace !== undefined)
      return refused(
        `${missing}. It is not in secrets_dir/${namespace} either, and a task cannot use the secrets of another namespace`,
      );
    return refused(
      isNamespaceSecret(directory, name)
        ? `secret "${name}" belongs to a namespace, and only the tasks of that namespace can use it`
        : missing,
    );
  };
  return {
    read(name, namespace) {
      const key = `${namespace ?? ''}/${name}`;
      const cached = cache.get(key);
      if (cached !== undefined && clock.monotonicMs() < cached.untilMs) return cached.found;
      if (cache.size >= CACHE_SIZE_MAX) cache.clear();
      const found = loadSecret(name, namespace);
      const warning = found.ok ? warningFor(name, found.value) : null;
      if (warning !== null) onWarning?.(name, warning);
      cache.set(key, { untilMs: clock.monotonicMs() + CACHE_TTL_MS, found });
      const lines = found.ok ? [...new Set([...found.value, ...(recent.get(key) ?? [])])] : null;
      if (lines !== null) setNewest(recent, key, lines.slice(0, RECENT_LINES_MAX), RECENT_SECRETS_MAX);
      return found;
    },
    listRecent: (name, namespace) => recent.get(`${namespace ?? ''}/${name}`) ?? [],
    listNames(namespace) {
      const variables = Object.keys(environment).filter((name) => name.startsWith(VARIABLE_PREFIX));
      const shared = directory === null ? [] : listFiles(directory);
      const own = directory === null || namespace === undefined ? [] : listFiles(join(directory, namespace));
      return [...own, ...shared, ...variables.map((name) => name.slice(VARIABLE_PREFIX.length))];
    },
  };
}

function listFiles(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    // A directory that is missing or unreadable has no secrets to redact.
    return [];
  }
}

/** Kubernetes' `..data` and `..TIMESTAMP` directories are not namespaces, because their names start with a dot. */
export const isNamespaceDirectory = (directory: string, name: string): boolean =>
  SECRET_NAME_REGEX.test(name) && statSync(join(directory, name), { throwIfNoEntry: false })?.isDirectory() === true;

function isNamespaceSecret(directory: string, name: string): boolean {
  try {
    return readdirSync(directory).some(
      (entry) => isNamespaceDirectory(directory, entry) && existsSync(join(directory, entry, name)),
    );
  } catch {
    // The result only selects an error message.
    return false;
  }
}

/** Reads the namespace's file, or else the shared one. Returns null if there is neither. */
function findSecretFile(directory: string, name: string, namespace: string | undefined): Result<string, string> | null {
  try {
    if (namespace === undefined) return readSecretFile(directory, name);
    // The listing has the exact name. On a case-insensitive file system, the path `Mail` would also open `mail`.
    const hasDirectory = isNamespaceDirectory(directory, namespace) && readdirSync(directory).includes(namespace);
    const own = hasDirectory ? readSecretFile(join(directory, namespace), name) : null;
    // An error about a directory would reveal the name of another namespace.
    return own ?? (isNamespaceDirectory(directory, name) ? null : readSecretFile(directory, name));
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'unknown error';
    return refused(`the secret "${name}" cannot be read: ${code}`);
  }
}

/** Returns null if there is no such file, and throws if it cannot be read. */
function readSecretFile(directory: string, name: string): Result<string, string> | null {
  const path = join(directory, name);
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return null;
  // Reading a pipe would block the whole node until a writer appears.
  if (!found.isFile()) return refused(`the secret "${name}" is not a regular file`);
  if (found.size > SECRET_BYTES_MAX) return refused(`the secret "${name}" has more than ${SECRET_BYTES_MAX} bytes`);
  return ok(decodeText(readFileSync(path)));
}

function parseSecret(name: string, text: string): Result<readonly string[], string> {
  const lines = splitSecretLines(text);
  const [first] = lines;
  if (first === undefined) return refused(`the secret "${name}" is empty`);
  if (lines.length > SECRET_LINES_MAX) return refused(`the secret "${name}" has more than ${SECRET_LINES_MAX} lines`);
  // Only the first line is used in headers.
  const invalid = describeInvalidCharacter(first);
  return invalid === null ? ok(lines) : refused(`the secret "${name}" has ${invalid}`);
}

function warningFor(name: string, lines: readonly string[]): string | null {
  if (isQuoted(lines[0] ?? ''))
    return `the quotation marks around the secret "${name}" count as part of it; remove them if they are not`;
  if (groupWrappedLines(lines).length < lines.length)
    return `the lines of the secret "${name}" may be one wrapped value; if so, write it on one line, because headers use only the first line`;
  return null;
}
