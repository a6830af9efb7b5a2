import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

/**
 * A fake systemctl with just enough features for the runbook. It starts the installed unit's command with the
 * environment from the unit and its environment file. XCRON_MACHINE is the fake machine's folder, which the unit's
 * paths are relative to.
 */

const machine = process.env.XCRON_MACHINE ?? '';
const path = (absolute: string): string => join(machine, absolute);
const PID_FILE = path('/run/xcron.pid');
const POLL_INTERVAL_MS = 20;

const [verb = '', ...rest] = process.argv.slice(2);
const unitText = (): string => readFileSync(path('/etc/systemd/system/xcron.service'), 'utf8');
const unitSetting = (key: string): string => new RegExp(`^${key}=(.*)$`, 'm').exec(unitText())?.[1] ?? '';

switch (verb) {
  case 'daemon-reload':
  case 'reset-failed':
    unitText();
    break;
  case 'enable':
    if (rest.includes('--now')) start();
    break;
  case 'start':
    start();
    break;
  case 'restart':
    await stop();
    start();
    break;
  case 'stop':
    await stop();
    break;
  default:
    throw new Error(`the runbook's systemctl knows no ${verb}`);
}

function start(): void {
  if (readPidAndRemoveStale() !== null) return;
  for (const folder of [
    `/var/lib/${unitSetting('StateDirectory')}`,
    `/var/cache/${unitSetting('CacheDirectory')}`,
    '/run',
    '/var/log',
  ]) {
    mkdirSync(path(folder), { recursive: true });
  }
  const [command = '', ...args] = unitSetting('ExecStart').split(' ');
  const journal = openSync(path('/var/log/xcron.journal'), 'a');
  const { PATH, XCRON_NATS_SERVER, XCRON_HTTP_PORT } = process.env;
  const child = spawn(
    command,
    args.map((argument) => (argument.startsWith('/') ? path(argument) : argument)),
    {
      // Overrides the port with one that is free on the real machine.
      env: { PATH, XCRON_NATS_SERVER, ...environment(), XCRON_HTTP_PORT },
      cwd: machine,
      detached: true,
      stdio: ['ignore', journal, journal],
    },
  );
  writeFileSync(PID_FILE, String(child.pid));
  child.unref();
}

function environment(): Record<string, string> {
  const inUnit = unitSetting('Environment')
    .replaceAll('%S', path('/var/lib'))
    .replaceAll('%C', path('/var/cache'))
    .split(' ');
  const inFile = readFileSync(path('/etc/xcron/xcron.env'), 'utf8').split('\n');
  const lines = [...inUnit, ...inFile].filter((line) => /^[A-Z]/.test(line));
  return Object.fromEntries(lines.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]));
}

/** Returns the PID of the started process, or null if it is not running. */
function readPidAndRemoveStale(): number | null {
  if (!existsSync(PID_FILE)) return null;
  const pid = Number(readFileSync(PID_FILE, 'utf8'));
  if (isAlive(pid)) return pid;
  rmSync(PID_FILE);
  return null;
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // A container may have no init process to reap zombies. A zombie still exists, but has an empty command line.
    return !existsSync('/proc/self/cmdline') || readFileSync(`/proc/${pid}/cmdline`, 'utf8') !== '';
  } catch {
    return false;
  }
}

async function stop(): Promise<void> {
  const pid = readPidAndRemoveStale();
  if (pid === null) return;
  process.kill(pid, 'SIGTERM');
  const untilMs = Date.now() + Number(unitSetting('TimeoutStopSec')) * 1_000;
  while (readPidAndRemoveStale() !== null) {
    if (Date.now() > untilMs) throw new Error('the node did not stop in time');
    await delay(POLL_INTERVAL_MS);
  }
}
