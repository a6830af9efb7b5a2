import { lookup } from 'node:dns/promises';
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fdatasyncSync,
  openSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type CertificateFiles, readCertificate } from '../../api/http/connections/certificates.ts';
import type { ResponseOf } from '../../api/http/response-types.ts';
import { systemClock } from '../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { DAY_MS } from '../../lib/base/time-units.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { createSecretStore } from '../../node/delivery/validate-callback.ts';
import { CERTIFICATE_WARNING_MS } from '../../node/leader/alerts/problem-checks.ts';
import { testDestination } from '../../node/recovery/backup-destination.ts';
import { parseBackupLocation } from '../../node/recovery/backup-location.ts';
import { detectSqliteVersion } from '../../node/recovery/offline-commands.ts';
import { findSystemTzdata, isNewerThanBundled } from '../../node/system-tzdata.ts';
import { CALENDAR_EXPIRY_WARNING_DAYS } from '../../schedule/limits.ts';
import type { Environment, NodeFlags } from '../../server/config/configuration.ts';
import { extractUrlHost, getCertificateFiles } from '../../server/config/configuration-rules.ts';
import { describeListenError, formatHttpUrl, probeListenAddress } from '../../server/config/listen-address.ts';
import { findPathMistake } from '../../server/config/new-node-checks.ts';
import { findSecretsProblem } from '../../server/config/secrets-problem.ts';
import type { SettingValues } from '../../server/config/settings.ts';
import { CredentialsWatcher } from '../../server/credentials/credentials-watcher.ts';
import { listSecretFiles } from '../../server/credentials/secret-files.ts';
import { readNatsServerFiles } from '../../server/nats-server-files.ts';
import { findNatsServer } from '../../server/nats-server-program.ts';
import { createBackupDestination } from '../../server/scheduled-backups.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { formatNameList } from '../terminal.ts';
import { locateOwnNode } from './own-node.ts';
import { loadConfigurationOrReport } from './print-problems.ts';
import { formatTimeZoneHint } from './time-zone-hint.ts';

interface CheckResult {
  readonly name: string;
  readonly verdict: 'ok' | 'warning' | 'failed';
  readonly message: string;
  /** The exit code of a failed check. */
  readonly exit?: ExitCode;
}

const FSYNC_ROUNDS = 30;
const FSYNC_BYTES = 4_096;
/** An fsync latency above this causes a warning, because every acknowledged write waits for one fsync. */
const FSYNC_WARNING_MS = 20;
const CLOCK_SAMPLE_MS = 300;
const CLOCK_DRIFT_MS_MAX = 50;
/**
 * A time before this code was written means that the clock is wrong: a machine without a clock battery boots in 1970 or
 * 2000.
 */
const EARLIEST_PLAUSIBLE_MS = Date.UTC(2026, 0, 1);
const CENTURY_END_MS = Date.UTC(2100, 0, 1);
/**
 * Long enough for a node on a busy machine. Otherwise it would be mistaken for another program, which the user is
 * advised to stop.
 */
const REQUEST_TIMEOUT_MS = 10_000;

const passed = (name: string, message: string): CheckResult => ({ name, verdict: 'ok', message });
const warned = (name: string, message: string): CheckResult => ({ name, verdict: 'warning', message });
function failed(name: string, message: string, exit: ExitCode = EXIT_CODES.usage): CheckResult {
  return { name, verdict: 'failed', message, exit };
}

/**
 * `xcron doctor`: checks whether a node can run here. Each check performs the real operation: it writes a file, binds
 * the port or samples the clock. It also checks SQLite, the time zone data and the backup destination. For a running
 * node, it prints the warnings, the cluster problems and the expiry of the certificates in use.
 */
export async function runDoctor(flags: NodeFlags, { terminal, environment }: CommandContext): Promise<ExitCode> {
  const configuration = loadConfigurationOrReport(flags, environment, terminal);
  if (configuration === null) return EXIT_CODES.usage;
  const { dataDir, secretsDir, signature, natsServerConfig } = configuration.values;
  const certificate = getCertificateFiles(configuration.values);
  const timeZoneHint = formatTimeZoneHint(configuration, environment);
  const results = [
    passed('Node', `${process.versions.node} on ${process.platform} ${process.arch}`),
    checkSqlite(),
    checkDirectory(dataDir),
    ...(secretsDir === null && signature === null ? [] : [checkSecrets(configuration.values, environment)]),
    ...(await checkCredentials(configuration.values, environment)),
    await checkClock(),
    checkTimeZones(environment),
    ...(timeZoneHint === null ? [] : [warned('time zones', timeZoneHint)]),
    ...(certificate === null ? [] : [checkCertificate(certificate)]),
    ...(natsServerConfig === null ? [] : [checkNatsServer(environment), ...checkNatsCertificate(natsServerConfig)]),
    ...(await checkBackups(configuration.values, environment)),
    ...(await checkAddressFamily(configuration.values)),
    ...(await checkPort(configuration.values)),
  ];
  for (const { name, verdict, message } of results) {
    terminal.out(`${verdict.padEnd(7)}  ${name.padEnd(14)}  ${escapeControlCharacters(message)}`);
  }
  // biome-ignore lint/complexity/useMathMinMax: `Math.max` would widen the type.
  return results.reduce<ExitCode>((worst, { exit = worst }) => (exit > worst ? exit : worst), EXIT_CODES.done);
}

function checkSqlite(): CheckResult {
  const support = detectSqliteVersion();
  return support.ok
    ? passed('SQLite', support.value)
    : failed('SQLite', `${support.error.message}. ${support.error.remedy}`, EXIT_CODES.storage);
}

function checkNatsServer(environment: Environment): CheckResult {
  const program = findNatsServer(environment);
  return program.ok ? passed('nats-server', program.value.version) : failed('nats-server', program.error);
}

function checkCertificate(files: CertificateFiles): CheckResult {
  const read = readCertificate(files);
  if (!read.ok) return failed('certificate', read.error);
  return checkExpiry('', read.value.expiresAtMs);
}

function checkNatsCertificate(config: string): readonly CheckResult[] {
  const { expiresAtMs } = readNatsServerFiles(config, Date.now());
  return expiresAtMs === null ? [] : [checkExpiry('the file for NATS ', expiresAtMs)];
}

/** The files on disk can be newer than what the running node and its NATS server have loaded. */
function checkCertificatesInUse(metrics: string): readonly CheckResult[] {
  const [, seconds] = /^xcron_certificate_expires_timestamp_seconds (\d+)$/m.exec(metrics) ?? [];
  return seconds === undefined ? [] : [checkExpiry('the earliest one in use ', Number(seconds) * 1_000)];
}

function checkExpiry(
  prefix: string,
  expiresAtMs: number,
  warnAtMs = expiresAtMs - CERTIFICATE_WARNING_MS,
): CheckResult {
  const when = `${expiresAtMs <= Date.now() ? 'expired' : 'expires'} ${new Date(expiresAtMs).toISOString()}`;
  return (Date.now() > warnAtMs ? warned : passed)('certificate', `${prefix}${when}`);
}

function checkDirectory(dataDir: string): CheckResult {
  const wanted = resolve(dataDir);
  const directory = findExistingAncestor(wanted);
  const checkName = 'data directory';
  const unusable = (message: string): CheckResult => failed(checkName, message, EXIT_CODES.storage);
  const mistake = directory === wanted ? null : findPathMistake(dataDir);
  if (mistake !== null) return failed(checkName, `"${dataDir}" ${mistake}`);
  if (!statSync(directory).isDirectory()) return unusable(`${directory} is a file; --data-dir must name a directory`);
  try {
    accessSync(directory, constants.R_OK | constants.W_OK | constants.X_OK);
    const medianMs = measureMedianFsyncMs(directory);
    const speed = `${medianMs.toFixed(2)} ms for a write with fsync (median of ${FSYNC_ROUNDS})`;
    const where = directory === wanted ? wanted : `${wanted} (will be created in ${directory})`;
    if (medianMs <= FSYNC_WARNING_MS) return passed(checkName, `${where}, ${speed}`);
    return warned(checkName, `${where}, ${speed}: this is slow, and every acknowledged write waits for it`);
  } catch (error) {
    return unusable(`${directory} cannot be written: ${error instanceof Error ? error.message : String(error)}`);
  }
}

const BACKUP_TEST_TIMEOUT_MS = 60_000;

async function checkBackups(values: SettingValues, environment: Environment): Promise<readonly CheckResult[]> {
  const location = values.backupTo === null ? null : parseBackupLocation(values.backupTo);
  // A directory that this command created could belong to another user than the node's.
  const backupTo = location?.kind === 'path' ? findExistingAncestor(resolve(location.path)) : values.backupTo;
  const destination = createBackupDestination({ ...values, backupTo }, environment);
  if (destination === null) return [];
  const tested = await testDestination(destination, AbortSignal.timeout(BACKUP_TEST_TIMEOUT_MS));
  if (!tested.ok) return [failed('backups', tested.error, EXIT_CODES.storage)];
  return [passed('backups', `a test file in ${backupTo} was written, read and deleted`)];
}

const SECRET_WARNINGS_SHOWN_MAX = 5;

async function checkCredentials(values: SettingValues, environment: Environment): Promise<readonly CheckResult[]> {
  const opened = await CredentialsWatcher.open(values, environment);
  if (!opened.ok) return [failed('credentials', opened.error)];
  if (opened.value === undefined) return [];
  const certificates = [...new Set(opened.value.current.certificates.values())];
  return [
    ...[...opened.value.current.oauth2.values(), ...certificates].map(({ name, origins, namespaces }) => {
      if (origins.length === 0) return passed('credentials', `${name} is reserved for --smtp-oauth`);
      const tasks = namespaces === null ? 'all tasks' : `the tasks in ${namespaces.join(', ')}`;
      return passed('credentials', `${name} serves ${origins.join(', ')} for ${tasks}`);
    }),
    ...certificates.map(({ name, expiresAtMs, warnAtMs }) =>
      checkExpiry(`the client certificate ${name} `, expiresAtMs, warnAtMs),
    ),
  ];
}

/** Checks the task secrets. Only their names are printed, never their values (invariant I11). */
export function checkSecrets(values: SettingValues, environment: Environment): CheckResult {
  const { secretsDir, signature } = values;
  const checkName = 'secrets';
  const directory = secretsDir === null ? null : resolve(secretsDir);
  const where = directory ?? 'the environment';
  const warnings = new Set<string>();
  const onWarning = (_: string, warning: string): unknown => warnings.add(warning);
  const secrets = createSecretStore({ clock: systemClock, directory, environment, onWarning });
  const problem = findSecretsProblem(values, environment, onWarning);
  if (problem !== undefined) return failed(checkName, problem);
  try {
    const names = directory === null ? [] : listSecretFiles(directory);
    for (const name of names.sort()) {
      const [file = '', namespace] = name.split('/').reverse();
      const found = secrets.read(file, namespace);
      if (!found.ok)
        warnings.add(namespace === undefined ? found.error : `in the namespace ${namespace}, ${found.error}`);
    }
    const shown = names.length === 0 && signature !== null ? [signature] : names;
    if (warnings.size > 0) return warned(checkName, `${where}: ${formatSecretWarnings([...warnings])}`);
    return passed(checkName, shown.length === 0 ? `${where} is empty` : `${formatNameList(shown)} in ${where}`);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return warned(checkName, `${where} cannot be read, and callbacks that need a secret from it fail: ${why}`);
  }
}

function formatSecretWarnings(warnings: readonly string[]): string {
  const omitted = warnings.length - SECRET_WARNINGS_SHOWN_MAX;
  return `${warnings.slice(0, SECRET_WARNINGS_SHOWN_MAX).join('; ')}${omitted > 0 ? ` and ${omitted} more` : ''}`;
}

function findExistingAncestor(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : findExistingAncestor(dirname(path));
}

function measureMedianFsyncMs(directory: string): number {
  const file = join(directory, `.xcron-doctor-${process.pid}`);
  const descriptor = openSync(file, 'wx', 0o600);
  try {
    const block = Buffer.alloc(FSYNC_BYTES, 'x');
    const tookMs: number[] = [];
    for (let round = 0; round < FSYNC_ROUNDS; round += 1) {
      const startedAtMs = performance.now();
      writeSync(descriptor, block, 0, FSYNC_BYTES, round * FSYNC_BYTES);
      fdatasyncSync(descriptor);
      tookMs.push(performance.now() - startedAtMs);
    }
    tookMs.sort((one, other) => one - other);
    return tookMs[Math.floor(FSYNC_ROUNDS / 2)] ?? 0;
  } finally {
    closeSync(descriptor);
    rmSync(file, { force: true });
  }
}

async function checkClock(): Promise<CheckResult> {
  const wallMs = Date.now();
  const monotonicMs = performance.now();
  await delay(CLOCK_SAMPLE_MS);
  const driftMs = Date.now() - wallMs - (performance.now() - monotonicMs);
  const now = new Date(wallMs).toISOString();
  if (wallMs < EARLIEST_PLAUSIBLE_MS || wallMs > CENTURY_END_MS) {
    return failed('clock', `the system time is ${now}; set it, and synchronize it with NTP`);
  }
  if (Math.abs(driftMs) > CLOCK_DRIFT_MS_MAX) {
    return warned('clock', `it jumped by ${Math.round(driftMs)} ms during this check; synchronize it with NTP`);
  }
  return passed('clock', now);
}

const UPDATE_TZDATA_HINT =
  'update the tzdata package of your system; a running node picks up the new data automatically';

/**
 * Checks the age of the time zone data. Time zone rules change several times a year, so data that is two calendar years
 * old is wrong for some zone.
 */
function checkTimeZones(environment: Environment): CheckResult {
  const system = findSystemTzdata(environment);
  const bundledVersion = process.versions.tz ?? 'unknown';
  const usesSystemData = system !== null && isNewerThanBundled(system);
  const used = usesSystemData ? system.version : bundledVersion;
  const provenance = usesSystemData
    ? `from ${system.directory}; Node has ${bundledVersion}`
    : `from Node; ${system === null ? 'the system has none' : `${system.directory} has ${system.version}`}`;
  const message = `tzdata version ${used}, ${provenance}`;
  const isOld = Number.parseInt(used, 10) < new Date().getUTCFullYear() - 1;
  return isOld ? warned('time zones', `${message}: ${UPDATE_TZDATA_HINT}`) : passed('time zones', message);
}

/** Other machines cannot reach an API on `0.0.0.0` if its name has only IPv6 addresses. */
async function checkAddressFamily(values: SettingValues): Promise<readonly CheckResult[]> {
  const { httpHost, httpUrl, natsServerConfig } = values;
  if (httpHost !== '0.0.0.0' || httpUrl === null || natsServerConfig === null) return [];
  const host = extractUrlHost(httpUrl);
  const addresses = await lookup(host, { all: true }).catch(() => []);
  if (addresses.length === 0 || addresses.some(({ family }) => family === 4)) return [];
  const message = `${host} has only IPv6 addresses, but the API listens on IPv4 only: set http_host = "::"`;
  return [warned('address', message)];
}

async function checkPort(values: SettingValues): Promise<readonly CheckResult[]> {
  const { httpHost: host, httpPort: port } = values;
  const error = await probeListenAddress(host, port);
  const where = formatHttpUrl(host, port, getCertificateFiles(values) !== null);
  if (error === null) return [passed('port', port === 0 ? `any free port on ${host}` : `${where} is free`)];
  const node = locateOwnNode(values);
  if (!node.ok) return [failed('port', `${where} is not free, and ${node.error}`)];
  const { url } = node.value;
  const token = node.value.readToken();
  const nodeWarnings = error.code === 'EADDRINUSE' ? await fetchNodeWarnings(url, token) : null;
  if (!nodeWarnings?.ok) {
    const message = nodeWarnings?.error ?? describeListenError(error, host, port);
    return [failed('port', message)];
  }
  const metrics = await fetchMetrics(url, token);
  const calendarWarnings = metrics.ok ? describeExpiringCalendars(metrics.value, Date.now()) : [metrics.error];
  const problems = await fetchProblems(url, token);
  return [
    warned('port', `an xcron node is already running at ${where}`),
    ...nodeWarnings.value.map((message) => warned('running node', message)),
    ...(metrics.ok ? checkCertificatesInUse(metrics.value) : []),
    ...calendarWarnings.map((message) => warned('calendars', message)),
    ...problems.map((message) => warned('cluster', message)),
  ];
}

const fetchFromNode = (url: string, token: string | null): Promise<Response> =>
  fetch(url, {
    headers: token === null ? {} : { authorization: `Bearer ${token}` },
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    redirect: 'manual',
  });

/**
 * Fetches the errors and warnings that a node reports at /readyz. Returns null if no node runs at this URL, and refuses
 * a certificate for another host.
 */
async function fetchNodeWarnings(url: string, token: string | null): Promise<Result<readonly string[], string> | null> {
  try {
    const response = await fetchFromNode(`${url}/readyz`, token);
    const { ready, reason, warnings } = (await response.json()) as Partial<ResponseOf<'readReadiness'>>;
    if (typeof ready !== 'boolean') return null;
    const reasons = typeof reason === 'string' ? [reason] : [];
    return ok([...reasons, ...(Array.isArray(warnings) ? warnings.map(String) : [])]);
  } catch (error) {
    const { cause } = error as { readonly cause?: { readonly code?: string } };
    if (cause?.code !== 'ERR_TLS_CERT_ALTNAME_INVALID') return null;
    return refused(
      `${url} has a certificate for another host, so clients reject it: give the node its own certificate and key`,
    );
  }
}

/** Fetches the cluster problems. The public /readyz omits them, because they contain private names. */
async function fetchProblems(url: string, token: string | null): Promise<readonly string[]> {
  try {
    const response = await fetchFromNode(`${url}/v1/cluster`, token);
    const { problems } = (await response.json()) as Partial<ResponseOf<'readCluster'>>;
    // Calendars have their own check.
    if (problems !== undefined)
      return problems.filter(({ kind }) => kind !== 'calendar_expiring').map(({ text }) => String(text));
    if (response.ok) return ['not checked, because this needs a member of a cluster and a token for all tasks'];
    const hint = [401, 403].includes(response.status) ? ': set XCRON_API_TOKEN to a token that covers all tasks' : '';
    return [`not checked, because /v1/cluster responded with ${response.status}${hint}`];
  } catch {
    return ['not checked, because the request to /v1/cluster failed'];
  }
}

/** Calendar and namespace names contain no character that the metrics format escapes. */
const CALENDAR_SAMPLE =
  /^xcron_calendar_last_day_timestamp_seconds\{calendar="([^"]*)",task_namespace="([^"]*)"\} (\d+)$/gm;

async function fetchMetrics(url: string, token: string | null): Promise<Result<string, string>> {
  try {
    const response = await fetchFromNode(`${url}/metrics`, token);
    const text = await response.text();
    if (response.ok) return ok(text);
    const hint = [401, 403].includes(response.status) ? ': set XCRON_API_TOKEN to a token that covers all tasks' : '';
    return refused(`not checked, because /metrics responded with ${response.status}${hint}`);
  } catch {
    return refused('not checked, because the request to /metrics failed');
  }
}

/** The source is /metrics, because it covers the calendars of all namespaces. */
const describeExpiringCalendars = (metrics: string, nowMs: number): readonly string[] =>
  [...metrics.matchAll(CALENDAR_SAMPLE)].flatMap(([, name, namespace, seconds]) => {
    const lastDayMs = Number(seconds) * 1_000;
    const daysLeft = lastDayMs / DAY_MS - Math.floor(nowMs / DAY_MS);
    if (daysLeft > CALENDAR_EXPIRY_WARNING_DAYS) return [];
    const date = new Date(lastDayMs).toISOString().slice(0, 10);
    const effect =
      daysLeft < 0
        ? `expired on ${date}, so its tasks now run on holidays`
        : `expires on ${date}, after which its tasks will run on holidays`;
    const option = namespace === '' ? '' : ` --namespace ${namespace}`;
    return [`${name} ${effect}: update it with "xcron calendar set ${name} FILE${option}"`];
  });
