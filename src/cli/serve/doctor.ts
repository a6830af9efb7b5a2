import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fdatasyncSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { systemClock } from '../../clock.ts';
import { type CertificateFiles, readCertificate } from '../../http/connections/certificates.ts';
import type { NodeHealth } from '../../node/api.ts';
import { detectSqliteVersion } from '../../node/maintenance.ts';
import { createSecrets, parseSigningKeys, SECRET_NAME } from '../../node/sending/callback-guard.ts';
import { findSystemTzdata, isNewerThanBundled } from '../../node/time/system-zones.ts';
import { type Asked, EXIT, type ExitCode } from '../action.ts';
import { printable } from '../terminal.ts';
import { configurationOf, type NodeFlags } from './configuration.ts';
import { certificateOf } from './configuration-rules.ts';
import { listenProblem, tryToListen, urlOf } from './listening.ts';
import { mistakeInPath } from './new-node.ts';
import type { SettingValues } from './settings.ts';

interface Finding {
  readonly what: string;
  readonly verdict: 'ok' | 'warning' | 'failed';
  readonly words: string;
  /** The exit code of a failed check. */
  readonly exit: ExitCode;
}

const FSYNC_ROUNDS = 30;
const FSYNC_BYTES = 4_096;
/** Every write that the node acknowledges waits for one fsync. If that takes longer than this, the node is slow. */
const FSYNC_MS_GOOD = 20;
const CLOCK_WATCHED_MS = 300;
const CLOCK_DRIFT_MS_MAX = 50;
/**
 * A date before this code was written means that the clock is wrong: a machine without a clock battery starts in 1970
 * or 2000.
 */
const WRITTEN_AT_MS = Date.UTC(2026, 0, 1);
const CENTURY_END_MS = Date.UTC(2100, 0, 1);
/** Long enough for a node on a busy machine. Otherwise it would pass for another program, which is to be stopped. */
const ANSWER_MS_MAX = 10_000;

const finding = (what: string, verdict: Finding['verdict'], words: string, exit: ExitCode = EXIT.done): Finding => ({
  what,
  verdict,
  words,
  exit,
});

/** Every check tries the real thing: it writes a file, opens the port and watches the clock. */
export async function doctor(flags: NodeFlags, { terminal, environment }: Asked): Promise<ExitCode> {
  const configuration = configurationOf(flags, environment, terminal);
  if (configuration === null) return EXIT.usage;
  const { dataDir, secretsDir, signature } = configuration.values;
  const certificate = certificateOf(configuration.values);
  const findings = [
    finding('Node', 'ok', `${process.versions.node} on ${process.platform} ${process.arch}`),
    checkSqlite(),
    checkDirectory(dataDir),
    ...(secretsDir === null && signature === null ? [] : [checkSecrets(configuration.values, environment)]),
    await checkClock(),
    checkTimeZones(environment),
    ...(certificate === null ? [] : [checkCertificate(certificate)]),
    ...(await checkPort(configuration.values)),
  ];
  for (const { what, verdict, words } of findings) {
    terminal.out(`${verdict.padEnd(7)}  ${what.padEnd(14)}  ${printable(words)}`);
  }
  return findings.reduce<ExitCode>((worst, { exit }) => (exit > worst ? exit : worst), EXIT.done);
}

function checkSqlite(): Finding {
  const here = detectSqliteVersion();
  return here.ok
    ? finding('SQLite', 'ok', here.value)
    : finding('SQLite', 'failed', `${here.error.message}. ${here.error.remedy}`, EXIT.storage);
}

function checkCertificate(files: CertificateFiles): Finding {
  const read = readCertificate(files);
  if (!read.ok) return finding('certificate', 'failed', read.error, EXIT.usage);
  const { expiresAtMs } = read.value;
  const isOver = expiresAtMs <= Date.now();
  const when = `${isOver ? 'expired' : 'expires'} ${new Date(expiresAtMs).toISOString()}`;
  return finding('certificate', isOver ? 'warning' : 'ok', when);
}

function checkDirectory(dataDir: string): Finding {
  const wanted = resolve(dataDir);
  const directory = nearestExisting(wanted);
  const what = 'data directory';
  const failed = (words: string): Finding => finding(what, 'failed', words, EXIT.storage);
  const mistake = directory === wanted ? null : mistakeInPath(dataDir);
  if (mistake !== null) return finding(what, 'failed', `"${dataDir}" ${mistake}`, EXIT.usage);
  if (!statSync(directory).isDirectory()) return failed(`${directory} is a file; --data-dir must name a directory`);
  try {
    accessSync(directory, constants.R_OK | constants.W_OK | constants.X_OK);
    const medianMs = medianFsyncMs(directory);
    const speed = `${medianMs.toFixed(2)} ms for a write with fsync (median of ${FSYNC_ROUNDS})`;
    const where = directory === wanted ? wanted : `${wanted} (will be created in ${directory})`;
    if (medianMs <= FSYNC_MS_GOOD) return finding(what, 'ok', `${where}, ${speed}`);
    return finding(what, 'warning', `${where}, ${speed}: this is slow, and every acknowledged write waits for it`);
  } catch (error) {
    return failed(`${directory} cannot be written: ${error instanceof Error ? error.message : String(error)}`);
  }
}

const SECRETS_SHOWN = 20;
const WRONG_SECRETS_SHOWN = 5;

/** Only names are shown, never the content of the files (I11). */
function checkSecrets({ secretsDir, signature }: SettingValues, environment: Asked['environment']): Finding {
  const what = 'secrets';
  const directory = secretsDir === null ? null : resolve(secretsDir);
  const where = directory ?? 'the environment';
  const wrong = new Set<string>();
  const onWarning = (_: string, doubt: string): unknown => wrong.add(doubt);
  const secrets = createSecrets({ clock: systemClock, directory, environment, onWarning });
  try {
    const names = directory === null ? [] : readdirSync(directory).filter((name) => SECRET_NAME.test(name));
    if (signature !== null) {
      const found = secrets.read(signature);
      const keys = found.ok ? parseSigningKeys(signature, found.value) : found;
      if (!keys.ok) wrong.add(`no callback can be signed, so all fail: ${keys.error}`);
    }
    for (const name of names.sort()) {
      const found = secrets.read(name);
      if (!found.ok && name !== signature) wrong.add(found.error);
    }
    const shown = names.length === 0 && signature !== null ? [signature] : names;
    if (wrong.size > 0) return finding(what, 'warning', `${where}: ${listed([...wrong], WRONG_SECRETS_SHOWN, '; ')}`);
    return finding(
      what,
      'ok',
      shown.length === 0 ? `${where} is empty` : `${listed(shown, SECRETS_SHOWN, ', ')} in ${where}`,
    );
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return finding(what, 'warning', `${where} cannot be read, and callbacks that need a secret from it fail: ${why}`);
  }
}

function listed(words: readonly string[], shownMax: number, between: string): string {
  const more = words.length > shownMax ? ` and ${words.length - shownMax} more` : '';
  return `${words.slice(0, shownMax).join(between)}${more}`;
}

function nearestExisting(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : nearestExisting(dirname(path));
}

function medianFsyncMs(directory: string): number {
  const file = join(directory, `.xcron-doctor-${process.pid}`);
  const descriptor = openSync(file, 'wx', 0o600);
  try {
    const block = Buffer.alloc(FSYNC_BYTES, 'x');
    const tookMs: number[] = [];
    for (let round = 0; round < FSYNC_ROUNDS; round += 1) {
      const began = performance.now();
      writeSync(descriptor, block, 0, FSYNC_BYTES, round * FSYNC_BYTES);
      fdatasyncSync(descriptor);
      tookMs.push(performance.now() - began);
    }
    tookMs.sort((one, other) => one - other);
    return tookMs[Math.floor(FSYNC_ROUNDS / 2)] ?? 0;
  } finally {
    closeSync(descriptor);
    rmSync(file, { force: true });
  }
}

async function checkClock(): Promise<Finding> {
  const wallMs = Date.now();
  const steadyMs = performance.now();
  await delay(CLOCK_WATCHED_MS);
  const driftMs = Date.now() - wallMs - (performance.now() - steadyMs);
  const now = new Date(wallMs).toISOString();
  if (wallMs < WRITTEN_AT_MS || wallMs > CENTURY_END_MS) {
    return finding('clock', 'failed', `it says ${now}; set it, and synchronize it with NTP`, EXIT.usage);
  }
  if (Math.abs(driftMs) > CLOCK_DRIFT_MS_MAX) {
    return finding(
      'clock',
      'warning',
      `it jumped by ${Math.round(driftMs)} ms during this check; synchronize it with NTP`,
    );
  }
  return finding('clock', 'ok', now);
}

const RENEW = 'renew it with the packages of your system (the one named tzdata), and a running node follows by itself';

/** Laws about clocks change several times a year, so data that is two calendar years old is wrong somewhere. */
function checkTimeZones(environment: Asked['environment']): Finding {
  const system = findSystemTzdata(environment);
  const nodes = process.versions.tz ?? 'unknown';
  const isSystems = system !== null && isNewerThanBundled(system);
  const used = isSystems ? system.version : nodes;
  const others = isSystems
    ? `from ${system.directory}; Node has ${nodes}`
    : `from Node; ${system === null ? 'the system has none' : `${system.directory} has ${system.version}`}`;
  const words = `data of version ${used}, ${others}`;
  const isOld = Number.parseInt(used, 10) < new Date().getUTCFullYear() - 1;
  return finding('time zones', isOld ? 'warning' : 'ok', isOld ? `${words}: ${RENEW}` : words);
}

async function checkPort(values: SettingValues): Promise<readonly Finding[]> {
  const { httpHost: host, httpPort: port, httpBasePath: basePath } = values;
  const error = await tryToListen(host, port);
  const where = urlOf(host, port, certificateOf(values) !== null);
  if (error === null) return [finding('port', 'ok', port === 0 ? `any free port on ${host}` : `${where} is free`)];
  const said = error.code === 'EADDRINUSE' ? await saidByNode(`${where}${basePath}`) : null;
  if (said === null) return [finding('port', 'failed', listenProblem(error, host, port), EXIT.usage)];
  return [
    finding('port', 'warning', `an xcron node is already running at ${where}`),
    ...said.map((words) => finding('that node', 'warning', words)),
  ];
}

/** Problems and warnings that the node at this address reports; null if there is no node. /readyz needs no token. */
async function saidByNode(url: string): Promise<readonly string[] | null> {
  try {
    const response = await fetch(`${url}/readyz`, { signal: AbortSignal.timeout(ANSWER_MS_MAX), redirect: 'manual' });
    const { ready, reason, warnings } = (await response.json()) as Partial<NodeHealth>;
    if (typeof ready !== 'boolean') return null;
    return [...(typeof reason === 'string' ? [reason] : []), ...(Array.isArray(warnings) ? warnings.map(String) : [])];
  } catch {
    return null;
  }
}
