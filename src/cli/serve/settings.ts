import { isIP } from 'node:net';
import { LOG_LEVELS, type LogLevel } from '../../control/verb.ts';
import { parseDuration, printDuration } from '../../duration.ts';
import {
  BASE_IN_FLIGHT,
  DEFAULT_IN_FLIGHT,
  HTTP_URL_CHARS_MAX,
  IN_FLIGHT_MAX,
  IN_FLIGHT_MIN,
  LOOK_AHEAD_MAX_MS,
  LOOK_AHEAD_MS,
  STOP_TIMEOUT_MAX_MS,
  STOP_TIMEOUT_MS,
} from '../../node/limits.ts';
import { parseCidrs, SECRET_NAME } from '../../node/sending/callback-guard.ts';
import { findZone } from '../../schedule/time-zone.ts';
import { ENTRY_VERSION } from '../../tasks/entry-version.ts';
import { NOTIFICATION_FORMATS, type NotificationFormat } from '../../tasks/fields/choices.ts';
import { normalizeUrl } from '../../tasks/typed-url.ts';
import { strayText } from '../spelling.ts';
import { isWildcard } from './listening.ts';

/** The form of a setting's text. Flags, the environment and the file all give texts. */
interface Kind<T> {
  readonly placeholder: string;
  /** Completes the sentence "allowed: …". */
  readonly allowed: string;
  /** Null if the text is not allowed. */
  readonly read: (text: string) => T | null;
  /** One item of a list. */
  readonly item?: Kind<string>;
  /** The cause, if there is more to say than what is allowed. */
  readonly why?: (text: string) => string | null;
}

interface Setting<T> extends Kind<T> {
  readonly fallback: T;
  readonly help: string;
  /**
   * The value is never shown (I11), and it cannot be given as a flag, because everyone on the machine can see a command
   * line.
   */
  readonly secret?: true;
}

const kind = <T>(placeholder: string, allowed: string, read: Kind<T>['read']): Kind<T> => ({
  placeholder,
  allowed,
  read,
});

const text = (placeholder: string, allowed: string, isAllowed: (given: string) => boolean): Kind<string> =>
  kind(placeholder, allowed, (given) => (isAllowed(given) ? given : null));

const wholeNumber = (placeholder: string, min: number, max: number, note = ''): Kind<number> =>
  kind(placeholder, `a whole number from ${min} to ${max}${note}`, (given) =>
    /^\d{1,15}$/.test(given) && Number(given) >= min && Number(given) <= max ? Number(given) : null,
  );

const yesOrNo = kind('true|false', 'true or false', (given) =>
  /^(?:true|false)$/i.test(given) ? given.toLowerCase() === 'true' : null,
);

const oneOf = <const T extends string>(values: readonly T[]): Kind<T> =>
  kind('NAME', values.join(', '), (given) => values.find((value) => value === given.toLowerCase()) ?? null);

/** Durations are written as in the API. */
const durationUpTo = (maxMs: number): Kind<number> =>
  kind('DURATION', `0s to ${printDuration(maxMs)}, such as 500ms or 2s`, (given) => {
    const ms = parseDuration(given);
    return ms !== null && ms <= maxMs ? ms : null;
  });

function listOf(itemsMax: number, item: Kind<string>): Kind<readonly string[]> {
  const allowed = `up to ${itemsMax} of: ${item.allowed}; separated by commas`;
  const read = (given: string): readonly string[] | null => {
    const items = itemsOf(given);
    return items.length <= itemsMax && items.every((one) => item.read(one) !== null) ? items : null;
  };
  return { ...kind(`${item.placeholder},…`, allowed, read), item };
}

export const itemsOf = (given: string): readonly string[] =>
  given.trim() === '' ? [] : given.split(',').map((item) => item.trim());

const PORT_MAX = 65_535;
const PEERS_MAX = 7;
const HOST_NAMES_MAX = 32;
const NATS_SERVERS_MAX = 16;
const CIDRS_MAX = 256;
const PATH_CHARS_MAX = 4_096;
const TOKEN_CHARS_MAX = 512;
const USER_CHARS_MAX = 256;

/** `all` is not allowed, because it stands for every node in NATS subjects. */
const nodeName = text(
  'ID',
  '1 to 32 of a-z, 0-9 and "-", but not "all"',
  (given) => /^[a-z0-9-]{1,32}$/.test(given) && given !== 'all',
);

/** The name is one token of the NATS subjects. */
const clusterName = text('NAME', '1 to 32 of a-z, 0-9 and "-"', (given) => /^[a-z0-9-]{1,32}$/.test(given));

const HOST_NAME =
  /^(?=.{1,253}$)[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?)*$/;
const host = kind('ADDRESS', 'an IP address or a host name of this machine', (given) => {
  const bare = given.replace(/^\[(.*)\]$/, '$1');
  if (isIP(bare) !== 0) return bare;
  // Without this check, a wrong IPv4 address such as 127.0.0.256 would be looked up as a name.
  return HOST_NAME.test(given) && !/^[\d.]+$/.test(given) ? given : null;
});

const basePath = text('PATH', 'empty, or a path such as /scheduler without a slash at the end', (given) =>
  /^(?:\/[A-Za-z0-9._~-]+){0,8}$/.test(given),
);

const isUrl = (given: string): boolean =>
  URL.canParse(given) && strayText(given) === null && given.length <= HTTP_URL_CHARS_MAX;

/**
 * The URL that other nodes are told. They accept no longer one. A wildcard address is refused, because a client that
 * connects to it reaches its own machine.
 */
const httpUrl = text(
  'URL',
  `a URL such as http://n1.example:8000 or https://example.com/scheduler, up to ${HTTP_URL_CHARS_MAX} characters; without user, query or fragment, ` +
    'without a slash at the end, and not 0.0.0.0 or [::]',
  (given) => {
    const [whole, path = ''] = /^https?:\/\/[^\s/\\?#@]+(\/.*)?$/.exec(given) ?? [];
    return whole !== undefined && isUrl(given) && !isWildcard(new URL(given).hostname) && basePath.read(path) !== null;
  },
);

/** Its ends are checked as those of all settings, and what is inside as in requests. */
const callbackUrl: Kind<string> = {
  ...kind('URL', `an http or https URL without a user, up to ${HTTP_URL_CHARS_MAX} characters`, (given) => {
    const typed = /^https?:\/\/[^\s@]+$/.test(given) && isUrl(given) ? normalizeUrl(given) : null;
    return typed?.ok === true ? typed.value : null;
  }),
  why(given) {
    const typed = normalizeUrl(given);
    return typed.ok ? null : typed.error;
  },
};

/**
 * User and password are refused, because they would be visible in the command line and in what the node reports about
 * its servers (I11).
 */
const natsUrl = text(
  'URL',
  'a URL such as nats://127.0.0.1:4222 or tls://nats.example:4222, without user and password',
  (given) => {
    const url = URL.parse(/^[a-z]+:\/\//.test(given) ? given : `nats://${given}`);
    if (url === null || !/^(?:nats|tls):$/.test(url.protocol) || url.hostname === '') return false;
    const more = [url.username, url.password, url.search, url.hash, url.pathname.replace(/^\/$/, '')];
    return more.every((part) => part === '') && strayText(given) === null;
  },
);

const path = text(
  'PATH',
  // In TOML, "C:\temp" contains a tab, and would create a directory with a tab in its name.
  'a path without control characters (in TOML, write a path with backslashes in single quotation marks)',
  (given) => given.length > 0 && given.length <= PATH_CHARS_MAX && !/\p{Cc}/u.test(given),
);

const timeZone = kind(
  'ZONE',
  'an IANA time zone such as UTC or Europe/Berlin',
  (given) => findZone(given)?.name ?? null,
);

/**
 * The characters that an Authorization header can carry. RFC 6750 §2.1 allows less, but a token that was made elsewhere
 * need not be base64.
 */
const visible = (placeholder: string, charsMin: number, charsMax: number, note = ''): Kind<string> =>
  text(
    placeholder,
    `${charsMin} to ${charsMax} visible ASCII characters, no spaces${note}`,
    (given) => /^[\x21-\x7e]+$/.test(given) && given.length >= charsMin && given.length <= charsMax,
  );
const token = visible('TOKEN', 1, TOKEN_CHARS_MAX);
/** At least 16 characters, so that the secret cannot be guessed (RFC 2104 §3 recommends the length of the hash). */
const clusterSecret = visible('SECRET', 16, TOKEN_CHARS_MAX, '; we recommend 32 random ones');

const nkeySeed = text('SEED', 'the nkey seed of a user: SU and 56 characters of A-Z and 2-7', (given) =>
  /^SU[A-Z2-7]{56}$/.test(given),
);

/** Uses the parser of the callback guard, so that the guard understands everything that is accepted here. */
const cidr = text('CIDR', 'an address or CIDR such as 10.0.0.0/8 or fd00::/8', (given) => parseCidrs([given]).ok);
const cidrs = listOf(CIDRS_MAX, cidr);

const proxyUrl = text(
  'URL',
  'the URL of an HTTP proxy, such as http://proxy.example:3128, without user and path',
  (given) => /^http:\/\/[^\s/\\?#@]+\/?$/i.test(given) && isUrl(given),
);
const proxyLogin = text('USER:PASSWORD', 'a user and a password with a colon between them', (given) =>
  /^[\x20-\x39\x3b-\x7e]+:[\x20-\x7e]*$/.test(given),
);
const PROXY_EXCEPTIONS_MAX = 256;
const hostOrNetwork = text(
  'HOST',
  'a host name such as internal.example, an address, or a network such as 10.0.0.0/8',
  (given) => parseCidrs([given]).ok || HOST_NAME.test(given.replace(/^\*?\./, '')),
);

const setting = <T>(allowed: Kind<T>, fallback: T, help: string): Setting<T> => ({ ...allowed, fallback, help });
const optional = <T>(allowed: Kind<T>, help: string): Setting<T | null> => ({ ...allowed, fallback: null, help });
const file = (help: string): Setting<string | null> => optional(path, help);
/** A secret `name` can also be given in a file, by the setting `nameFile`. */
const secret = (allowed: Kind<string>, help: string): Setting<string | null> => ({
  ...optional(allowed, help),
  secret: true,
});

const NODE_ROLES = ['voter', 'worker'] as const;
type NodeRole = (typeof NODE_ROLES)[number];

/**
 * The table of all settings. Each row defines a flag, an environment variable, a key of xcron.toml, and a line of the
 * help, of --print-config and of the manual.
 */
export const SETTINGS = {
  nodeId: setting(nodeName, 'n1', 'name of this node in its cluster'),
  cluster: setting(clusterName, 'xcron', 'name of the cluster'),
  httpHost: setting(host, '127.0.0.1', 'address to listen on; any address but loopback needs an API token'),
  httpPort: setting(
    wholeNumber('PORT', 0, PORT_MAX, ' (0: any free port)'),
    8000,
    'port to listen on; 0 takes any free one',
  ),
  httpBasePath: setting(basePath, '', 'prefix of every path, for a proxy that does not remove it'),
  httpHostNames: setting(
    listOf(HOST_NAMES_MAX, host),
    [],
    'more host names that clients may use for this node if no API token is set',
  ),
  httpUrl: optional(
    httpUrl,
    'URL where other nodes reach this one, including the base path; by default the address it listens on, unless that is 0.0.0.0 or ::',
  ),
  tlsCert: file('certificate for HTTPS on the port of this node, in PEM, with its chain; read again when it changes'),
  tlsKey: file('key of that certificate, in PEM'),
  natsUrl: setting(
    listOf(NATS_SERVERS_MAX, natsUrl),
    [],
    'NATS servers through which the nodes of a cluster communicate; without them, this node runs alone',
  ),
  natsEvents: setting(
    yesOrNo,
    false,
    'publish events to xcron.CLUSTER.events.KIND while this node is the leader; set it alike on every node',
  ),
  peers: setting(
    listOf(PEERS_MAX, nodeName),
    [],
    'nodes that form a new cluster, including this one; only used while the data directory is empty',
  ),
  join: setting(yesOrNo, false, 'with an empty data directory: ask an existing cluster to add this node'),
  role: setting<NodeRole>(oneOf(NODE_ROLES), 'voter', 'a worker sends callbacks and never votes'),
  natsUser: optional(visible('NAME', 1, USER_CHARS_MAX), 'user name for the NATS server'),
  natsPassword: secret(token, 'password of that user'),
  natsPasswordFile: file('file that holds that password'),
  natsToken: secret(token, 'token for the NATS server'),
  natsTokenFile: file('file that holds that token'),
  natsSeed: secret(nkeySeed, 'nkey seed for the NATS server'),
  natsSeedFile: file('file that holds that seed'),
  natsCredsFile: file('credentials file (.creds) for the NATS server'),
  natsCaFile: file('certificate authorities of the NATS server, in PEM'),
  natsCertFile: file('certificate that this node shows to the NATS server, in PEM'),
  natsKeyFile: file('key of that certificate, in PEM'),
  clusterSecret: secret(clusterSecret, 'secret that signs the messages between the nodes of the cluster'),
  clusterSecretFile: file('file that holds that secret'),
  featureLevel: setting(
    wholeNumber('N', 1, ENTRY_VERSION),
    ENTRY_VERSION,
    'newest version of log entries that this node claims to read; a lower one makes it behave like an older xcron',
  ),
  lookAhead: setting(
    durationUpTo(LOOK_AHEAD_MAX_MS),
    LOOK_AHEAD_MS,
    'how long before its due time a cluster hands a task to the node that sends it, so that neither a commit nor an election delays it; 0s turns this off; a node alone looks at most half a second ahead',
  ),
  maxInFlight: optional(
    wholeNumber('N', IN_FLIGHT_MIN, IN_FLIGHT_MAX),
    `how many callback requests this node may have in flight; by default ${DEFAULT_IN_FLIGHT}, or fewer under a low file descriptor limit; a value N above ${BASE_IN_FLIGHT} needs 2N + 2048 descriptors`,
  ),
  stopTimeout: setting(
    durationUpTo(STOP_TIMEOUT_MAX_MS),
    STOP_TIMEOUT_MS,
    'how long a stop waits for callbacks in progress; systemd or Docker should wait longer before they kill the node',
  ),
  dataDir: setting(path, './data', 'directory for all data of the node'),
  apiToken: secret(token, 'bearer token that clients must send'),
  apiTokenFile: file('file that holds the API token'),
  insecureOpen: setting(
    yesOrNo,
    false,
    'listen beyond loopback without an API token: everyone who reaches the port may do everything',
  ),
  callbackAllow: setting(cidrs, [], 'addresses that callbacks may reach although the guard would block them'),
  callbackDeny: setting(cidrs, [], 'addresses that callbacks may never reach'),
  callbackProxy: optional(proxyUrl, 'HTTP proxy for callbacks to other machines, where nothing else leads out'),
  callbackProxyLogin: secret(proxyLogin, 'user and password for that proxy'),
  callbackProxyLoginFile: file('file that holds them'),
  callbackProxyExcept: setting(
    listOf(PROXY_EXCEPTIONS_MAX, hostOrNetwork),
    [],
    'hosts that are called without the proxy: names with all below them, addresses and networks',
  ),
  secretsDir: file(
    'directory with one file for each secret that tasks can sign callbacks with; changed files are read again',
  ),
  signature: optional(
    text('NAME', 'the name of a secret', (given) => SECRET_NAME.test(given)),
    'name of the secret that signs the callbacks of tasks without a signature of their own; set it alike on every node',
  ),
  onFailureUrl: optional(
    callbackUrl,
    'URL to call when a run has failed for good and its task has no on_failure; set it alike on every node',
  ),
  onTargetUrl: optional(
    callbackUrl,
    'URL to notify when a target has been down for 30 seconds, and when it has recovered; set the same on every node',
  ),
  heartbeatUrl: optional(
    callbackUrl,
    'URL to call with GET each minute while callbacks can be sent, so that a monitor elsewhere notices if they cannot; set it alike on every node',
  ),
  noticeFormat: setting<NotificationFormat>(
    oneOf(NOTIFICATION_FORMATS),
    'json',
    'what --on-failure-url and --on-target-url get: json, or chat for {"text": "…"}, which most chats take',
  ),
  defaultTimezone: setting(timeZone, 'UTC', 'time zone of tasks that do not name one'),
  logLevel: setting<LogLevel>(oneOf(LOG_LEVELS), 'info', 'lowest level that is logged'),
} as const;

export type SettingName = keyof typeof SETTINGS;
export type SettingValues = { readonly [Name in SettingName]: (typeof SETTINGS)[Name]['fallback'] };
export const SETTING_NAMES = Object.keys(SETTINGS) as readonly SettingName[];
/** The same table for code that treats all settings alike. */
export const settingOf = (name: SettingName): Setting<unknown> => SETTINGS[name];

export const isSecret = (name: SettingName): boolean => settingOf(name).secret === true;

const words = (name: SettingName): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

/**
 * `httpPort` becomes `http_port` in the file, `XCRON_HTTP_PORT` in the environment and `--http-port` on the command
 * line.
 */
export const fileKey = (name: SettingName): string => words(name);
export const variableOf = (name: SettingName): string => `XCRON_${words(name).toUpperCase()}`;
export const flagOf = (name: SettingName): string => `--${words(name).replaceAll('_', '-')}`;

/** A value in words. Those in parentheses stand for nothing. */
export function valueInWords(name: SettingName, value: unknown): string {
  if (value === null) return '(not set)';
  if (value === '' || (Array.isArray(value) && value.length === 0)) return '(none)';
  return settingOf(name).placeholder === 'DURATION' ? printDuration(Number(value)) : String(value);
}
