import { networkInterfaces } from 'node:os';
import { dirname, resolve } from 'node:path';
import { parse, TomlDate, TomlError } from 'smol-toml';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { formatNameSuggestion, normalizeToml, suggestTomlFix } from '../../lib/text/did-you-mean.ts';
import { escapeControlCharacters, truncateText } from '../../lib/text/untrusted-text.ts';
import {
  findRenameError,
  getSetting,
  indexSettingsByTomlKey,
  isLocalPath,
  SETTING_NAMES,
  type SettingName,
  toTomlKey,
} from './settings.ts';

/**
 * The settings read from xcron.toml, as strings. This module checks only the keys and types; the values are validated
 * later.
 */
export interface FileSettings {
  /** The path of the configuration file, or null if there is none. */
  readonly path: string | null;
  readonly rawValues: ReadonlyMap<SettingName, RawSetting>;
  /** Warnings about keys of the original xcron, printed once at startup. */
  readonly notes: readonly string[];
  readonly problems: readonly string[];
  /** Errors that prevent a new node from starting, but not a node that already has data. */
  readonly newNodeErrors: readonly string[];
}

/** The unparsed value of a setting, and its source. */
export interface RawSetting {
  readonly text: string;
  readonly from: string;
}

const KEY_SHOWN_CHARS_MAX = 64;
/** Not a setting: it makes the paths in this file relative to its directory, instead of the working directory. */
const RELATIVE_PATHS = 'paths_relative_to_file';
const KEYS = [...SETTING_NAMES.map(toTomlKey), RELATIVE_PATHS];
/** Normalizes a key, so that `HTTP-Port`, `httpPort` and `XCRON_HTTP_PORT` all match `http_port`. */
const normalizeKey = (key: string): string =>
  key
    .toLowerCase()
    .replace(/^xcron_/, '')
    .replace(/[-_]/g, '');
const SETTINGS_BY_NORMALIZED_KEY = new Map(
  [...indexSettingsByTomlKey()].map(([key, name]) => [normalizeKey(key), name]),
);

const PEER_HOSTS = 'peer.peer_hosts';
const RAFT_DIR = 'raft_dir';
/** Keys of the original xcron.toml, each with a note on its replacement. */
const OBSOLETE_KEYS: ReadonlyMap<string, string> = new Map([
  ['env', 'no longer applies: log_level controls how much is logged. Remove it.'],
  ['monitor_port', 'no longer applies: the metrics are at /metrics on http_port. Remove it.'],
  ['peer_port', 'no longer applies: nodes talk to each other through NATS. Remove it.'],
  [PEER_HOSTS, 'no longer applies: nodes find each other by name through NATS. Remove it.'],
  [RAFT_DIR, 'is now called data_dir. It still works; rename it.'],
]);
const RAFT_DIR_WITH_DATA_DIR_NOTE =
  'is now called data_dir, which is also set and is the one that is used. Remove raft_dir. ' +
  'If it holds pending tasks of the original xcron, copy raft.db and snapshots to data_dir first.';

export function readConfigurationFile(path: string, text: string): FileSettings {
  const rawValues = new Map<SettingName, RawSetting>();
  const notes: string[] = [];
  const problems: string[] = [];
  const newNodeErrors: string[] = [];
  // An empty file usually means that the program that generates it failed. /dev/null is the conventional way to specify
  // no file on purpose.
  if (text.trim() === '' && path !== '/dev/null') {
    newNodeErrors.push(
      `${path} is empty, so a new node would start with default settings only. Restore the settings, or remove the file`,
    );
  }
  const lines = text.split(/\r?\n/);
  let keys: readonly (readonly [string, unknown])[] = [];
  try {
    keys = flattenTable(parse(normalizeToml(text)));
  } catch (error) {
    problems.push(`${path}${formatSyntaxError(error, lines)}`);
  }
  const hasDataDir = keys.some(([key]) => SETTINGS_BY_NORMALIZED_KEY.get(normalizeKey(key)) === 'dataDir');
  for (const [key, value] of keys) {
    const from = locateKey(path, lines, key);
    const shown = escapeControlCharacters(truncateText(key, KEY_SHOWN_CHARS_MAX));
    const obsoleteNote = key === RAFT_DIR && hasDataDir ? RAFT_DIR_WITH_DATA_DIR_NOTE : OBSOLETE_KEYS.get(key);
    if (obsoleteNote !== undefined) notes.push(`${from}: ${shown} ${obsoleteNote}`);
    if (key === PEER_HOSTS) newNodeErrors.push(...checkPeerHosts(value, `${from}: ${shown}`, path));
    const name = key === RAFT_DIR && !hasDataDir ? 'dataDir' : SETTINGS_BY_NORMALIZED_KEY.get(normalizeKey(key));
    if (name !== undefined) {
      const read = toSettingText(value, name, rawValues.get(name));
      if (read.ok) rawValues.set(name, { text: read.value, from });
      else problems.push(`${from}: ${shown} ${read.error}`);
    } else if (key === RELATIVE_PATHS) {
      if (typeof value !== 'boolean')
        problems.push(`${from}: ${key} is ${describeType(value)}; allowed: true or false`);
    } else if (obsoleteNote === undefined) {
      const unknown = `unknown key ${shown}${suggestKey(key)}; allowed: ${KEYS.join(', ')}`;
      problems.push(`${from}: ${findRenameError(key, toTomlKey) ?? unknown}`);
    }
  }
  if (keys.some(([key, value]) => key === RELATIVE_PATHS && value === true)) {
    for (const [name, { text: given, from }] of rawValues)
      if (given !== '' && isLocalPath(name, given)) rawValues.set(name, { text: resolve(dirname(path), given), from });
  }
  return { path, rawValues, notes, problems, newNodeErrors };
}

/** Converts a TOML value to a string, the form in which all sources provide settings. Lists are joined with commas. */
function toSettingText(value: unknown, name: SettingName, previous: RawSetting | undefined): Result<string, string> {
  const { allowed, fallback } = getSetting(name);
  const isRightType = Array.isArray(value)
    ? Array.isArray(fallback) && value.every((item) => typeof item === 'string')
    : typeof value === 'string' || (typeof value !== 'object' && typeof value === typeof fallback);
  if (!isRightType) return refused(`is ${describeType(value)}; allowed: ${allowed}`);
  // The item is not shown, because it may be a URL with a password.
  const commaAt = Array.isArray(value) ? value.findIndex((item: string) => item.includes(',')) : -1;
  if (commaAt >= 0) return refused(`has a comma in item ${commaAt + 1}, which would split it in two`);
  return previous === undefined ? ok(String(value)) : refused(`is already set at ${previous.from}; set it only once`);
}

function describeType(value: unknown): string {
  if (Array.isArray(value)) return 'a list';
  if (value instanceof TomlDate) return 'a date';
  return typeof value === 'object' ? 'a table' : `a ${typeof value}`;
}

/**
 * Reports an error if `peer_hosts` lists several nodes. The original nodes found each other by address; without NATS,
 * each would now bootstrap its own single-node cluster.
 */
function checkPeerHosts(value: unknown, at: string, file: string): readonly string[] {
  const hosts = (Array.isArray(value) ? value : String(value).split(',')).map((host) => String(host).trim());
  const named = hosts.filter((host) => host !== '');
  if (named.length < 2) return [];
  return [
    `${at} names several nodes, but each of them would bootstrap its own cluster, because nodes find each other through NATS now. ` +
      `Start a NATS server on one of the machines ("nats-server"), and put these lines at the top of ${file}:\n${formatPeerMigrationConfig(named)}`,
  ];
}

/**
 * Returns the configuration lines that replace `peer_hosts`, in which the original xcron listed the addresses of all
 * nodes. Nodes now have names and discover each other through NATS.
 */
export function formatPeerMigrationConfig(
  peerHosts: readonly string[],
  own: readonly string[] = localAddresses(),
): string {
  // Sort the hosts, because every machine has the same list, possibly in a different order.
  const hosts = peerHosts.toSorted();
  const names = hosts.map((_, at) => `n${at + 1}`);
  const isOneMachine = hosts.every((host) => /^(?:127\.|::1$|localhost$)/.test(stripPort(host)));
  const localIndexes = hosts.flatMap((host, at) => (own.includes(stripPort(host)) ? [at] : []));
  const localName = localIndexes.length === 1 && !isOneMachine ? names[localIndexes[0] ?? 0] : undefined;
  const hostMapping = hosts.map((host, at) => `"${names[at]}" on ${escapeControlCharacters(host)}`).join(', ');
  const first = stripPort(hosts[0] ?? '');
  return [
    localName === undefined ? `node_id = "n1" # ${hostMapping}` : `node_id = "${localName}"`,
    `peers = [${names.map((name) => `"${name}"`).join(', ')}]`,
    `nats_url = "nats://${escapeControlCharacters(first.includes(':') ? `[${first}]` : first)}:4222"${isOneMachine ? '' : ' # where nats-server runs'}`,
    ...(isOneMachine ? [] : ['cluster_secret = "" # the same on all nodes; "openssl rand -hex 32" prints a good one']),
  ].join('\n');
}

/** Removes the port and any IPv6 brackets from a host. */
const stripPort = (host: string): string => host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1');

const localAddresses = (): readonly string[] =>
  Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address));

/**
 * Suggests the intended setting for an unknown key. In TOML, a key below a section header belongs to that section, so
 * it is not found at the top level.
 */
function suggestKey(key: string): string {
  const name = key.includes('.') ? SETTINGS_BY_NORMALIZED_KEY.get(normalizeKey(key.replace(/^.*\./s, ''))) : undefined;
  if (name !== undefined) return ` (did you mean ${toTomlKey(name)}? Move it above all sections)`;
  return key.includes('.') ? '' : formatNameSuggestion(key, KEYS);
}

/** Flattens tables to dotted keys. An empty table is kept under its own name. */
function flattenTable(table: object, prefix = ''): (readonly [string, unknown])[] {
  return Object.entries(table).flatMap(([key, value]: readonly [string, unknown]) => {
    const isTable = typeof value === 'object' && value !== null && !Array.isArray(value);
    // A rule that is written as a table must be reported as one value of the wrong type.
    const isRule = SETTINGS_BY_NORMALIZED_KEY.get(normalizeKey(key)) === 'createTaskSuccessIf';
    const inner = isTable && !isRule ? flattenTable(value, `${prefix}${key}.`) : [];
    return inner.length > 0 ? inner : [[`${prefix}${key}`, value] as const];
  });
}

/**
 * Formats a TOML syntax error. The parser's message quotes the source line, which may contain a secret (invariant I11),
 * so only its first line, the description, is used.
 */
export function formatSyntaxError(error: unknown, lines: readonly string[]): string {
  if (!(error instanceof TomlError)) return `: ${error instanceof Error ? error.message : String(error)}`;
  const [first = ''] = error.message.split('\n');
  return `:${error.line}:${error.column}: ${first}${suggestTomlFix(lines[error.line - 1] ?? '')}`;
}

/**
 * Returns the location of a key as `file:line`, or only the file if the key is not found. The parser provides no
 * positions, so this searches the text for the line that assigns the key in its table.
 */
function locateKey(file: string, lines: readonly string[], key: string): string {
  let table = '';
  for (const [index, line] of lines.entries()) {
    const [, header, assigned] = /^\s*(?:\[+\s*([^\]]+?)\s*\]+|("[^"]*"|'[^']*'|[\w.-]+)\s*=)/.exec(line) ?? [];
    const name = (header ?? assigned ?? '').replace(/^(["'])(.*)\1$/, '$2');
    if (name !== '' && key === (header === undefined ? `${table}${name}` : name)) return `${file}:${index + 1}`;
    if (header !== undefined) table = `${name}.`;
  }
  return file;
}
