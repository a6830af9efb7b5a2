import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import type { Logger } from 'pino';
import { CERTIFICATE_POLL_INTERVAL_MS } from '../api/http/limits.ts';
import { ok, type Result, refused } from '../lib/base/result.ts';
import { shellQuote } from '../lib/text/shell-quote.ts';
import { escapeControlCharacters } from '../lib/text/untrusted-text.ts';
import type { InitFiles } from './init-files.ts';
import { copyNatsServerFiles, type NatsServerCopy } from './nats-server-copy.ts';
import { findNatsServer, type NatsServerProgram } from './nats-server-program.ts';
import { NatsServerReloader } from './nats-server-reloader.ts';

const START_TIMEOUT_MS = 30_000;
/** The port for routes, if there is one, opens after the server has reported that it is ready. */
const ROUTE_PORT_WAIT_MS = 1_000;
const RELOAD_TIMEOUT_MS = 30_000;
const KILL_GRACE_MS = 3_000;
/** The server of a node that has just been killed may still hold the ports. */
const PORT_WAIT_MS = 2_000;
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 10_000;
const LOG_LINES_PER_MINUTE = 20;
const LINE_CHARS_MAX = 400;

/** The shell becomes the server. Its subshell kills both when the input ends, as it does when the node dies. */
const WATCHDOG_SCRIPT = `exec 3<&0
(trap '' HUP INT TERM; read -r line <&3; kill -KILL 0) 2>/dev/null &
exec "$@" 3<&-`;

export interface SupervisedNatsServer {
  /** Null unless the node's files are from `xcron cluster init`. */
  readonly initFiles: InitFiles | null;
  /** The earliest expiry of the certificates that the server has loaded. Null without TLS. */
  certificateExpiresAtMs(): number | null;
  /** Why the server does not use the files that are on disk. */
  warnings(): readonly string[];
  stop(): Promise<void>;
}

/**
 * Starts this machine's nats-server, restarts it whenever it exits, and makes it reload files that have changed. The
 * server starts before the node, and stops after it. Its warnings and errors go to the node's log.
 */
export async function superviseNatsServer(
  config: string,
  log: Logger,
  initFiles: InitFiles | null = null,
): Promise<Result<SupervisedNatsServer, string>> {
  if (!existsSync(config)) return refused(`nats_server_config = "${escapeControlCharacters(config)}" does not exist`);
  const program = findNatsServer(process.env);
  if (!program.ok) return program;
  const logProblem = createProblemLogger(log);
  const logCopyError = (error: unknown): void =>
    log.error({ error: String(error) }, "the temporary copy of nats-server's previous files has failed");
  const copyFilesInUse = (): NatsServerCopy | null => {
    try {
      return initFiles?.hasChanged() ? copyNatsServerFiles(resolve(config), initFiles.inUse) : null;
    } catch (error) {
      logCopyError(error);
      return null;
    }
  };
  const start = () => {
    const copy = copyFilesInUse();
    const startedFrom = copy?.config ?? resolve(config);
    const reloader = new NatsServerReloader(resolve(config), log, initFiles, startedFrom);
    const spawned = spawnServer(program.value, startedFrom, logProblem);
    void spawned.started.then((isRunning) => isRunning && copy?.linkToOriginals()).catch(logCopyError);
    void spawned.exited.then(() => copy?.remove()).catch(logCopyError);
    void reloadUntilExit(spawned, reloader);
    return { ...spawned, reloader };
  };
  let server = start();
  for (const giveUpAtMs = performance.now() + PORT_WAIT_MS; !(await server.started); server = start()) {
    const cause = await server.exited;
    if (!cause.includes('address already in use'))
      return refused(`nats-server cannot start: ${cause}; check it with: ${formatCheck(program.value.file, config)}`);
    if (performance.now() >= giveUpAtMs)
      return refused(
        `nats-server cannot start: ${cause}. If this node is not running already, stop the program that uses the port. ` +
          `Debian's package starts a server of its own: run "systemctl disable --now nats-server"`,
      );
    await pause(RETRY_MIN_MS);
  }
  log.info({ version: program.value.version }, 'nats-server has started');
  let isStopping = false;
  const restartOnExit = async (delayMs: number): Promise<void> => {
    const startedAtMs = performance.now();
    const cause = await server.exited;
    if (isStopping) return;
    const waitMs = performance.now() - startedAtMs > RETRY_MAX_MS ? RETRY_MIN_MS : delayMs;
    log.error({ cause, restart_in_ms: waitMs }, 'nats-server has exited');
    await pause(waitMs, undefined, { ref: false });
    if (isStopping) return;
    server = start();
    void restartOnExit(Math.min(2 * waitMs, RETRY_MAX_MS));
  };
  void restartOnExit(RETRY_MIN_MS);
  return ok({
    initFiles,
    certificateExpiresAtMs: () => server.reloader.certificateExpiresAtMs,
    warnings: () => server.reloader.warnings,
    async stop() {
      isStopping = true;
      server.child.kill('SIGINT');
      setTimeout(() => server.child.kill('SIGKILL'), KILL_GRACE_MS).unref();
      await server.exited;
    },
  });
}

/** Waits for the start, because SIGHUP would end a server that has not installed its handler yet. */
async function reloadUntilExit({ child, started, reload }: ServerProcess, reloader: NatsServerReloader): Promise<void> {
  if (!(await started)) return;
  while (child.exitCode === null && child.signalCode === null) {
    await reloader.poll(reload);
    await pause(CERTIFICATE_POLL_INTERVAL_MS, undefined, { ref: false });
  }
}

/** Paths in the configuration are relative to its directory. */
const formatCheck = (program: string, config: string): string =>
  `cd ${shellQuote(dirname(config))} && ${shellQuote(program)} -t -c ${shellQuote(basename(config))}`;

interface ServerProcess {
  readonly child: ChildProcess;
  /** Resolves to whether the server has opened its ports. */
  readonly started: Promise<boolean>;
  /** Resolves with the cause. */
  readonly exited: Promise<string>;
  /** Resolves to the reason for a failure, or to null. */
  readonly reload: () => Promise<string | null>;
}

function spawnServer(
  { file, env }: NatsServerProgram,
  config: string,
  logProblem: (line: string) => void,
): ServerProcess {
  // The flags override `log_file` and `syslog`, so that the log goes to stderr. In its own process group, the server
  // gets no Ctrl-C. It runs in the directory of its configuration, so that relative paths in that file work.
  const args = ['-c', WATCHDOG_SCRIPT, 'sh', file, '-c', config, '--log=', '--syslog=false', '--remote_syslog='];
  const child = spawn('/bin/sh', args, { cwd: dirname(config), env, detached: true });
  const started = Promise.withResolvers<boolean>();
  const exited = Promise.withResolvers<string>();
  const timeout = setTimeout(() => child.kill('SIGKILL'), START_TIMEOUT_MS);
  void started.promise.then(() => clearTimeout(timeout));
  void exited.promise.then(() => started.resolve(false));
  let fatalError: string | undefined;
  child.on('error', (error) => exited.resolve(`${error.message}, in ${dirname(config)}`));
  child.on('close', (status, signal) => exited.resolve(fatalError ?? `it ended with ${signal ?? `status ${status}`}`));
  let onReloaded: (failure: string | null) => void = () => {};
  // A reload changes nothing unless all files load, and only the log tells its outcome (nats-server 2.9.10, signal.go
  // and reload.go). Each later handshake uses the new certificates, at both ends of a route (route.go, createRoute).
  const reload = (): Promise<string | null> =>
    new Promise((settle) => {
      onReloaded = settle;
      const silence = 'it has not confirmed the reload: remove any log_file or syslog setting, and restart the node';
      setTimeout(settle, RELOAD_TIMEOUT_MS, silence).unref();
      child.kill('SIGHUP');
    });
  const server = { child, started: started.promise, exited: exited.promise, reload };
  // Without a free file descriptor, the child has no streams.
  if (child.pid === undefined) return server;
  child.stdout.resume();
  createInterface(child.stderr).on('line', (line) => {
    // An error in the configuration has no level.
    const [, level = 'FTL', text = line] = /\[(INF|DBG|TRC|WRN|ERR|FTL)\] +(.*)/.exec(line) ?? [];
    if (text.startsWith('Server is ready')) setTimeout(started.resolve, ROUTE_PORT_WAIT_MS, true).unref();
    if (text.startsWith('Listening for route connections')) started.resolve(true);
    if (level === 'FTL' && text !== '') fatalError ??= redact(text);
    if (text.startsWith('Reloaded server configuration')) onReloaded(null);
    if (text.startsWith('Failed to reload server configuration')) onReloaded(redact(text));
    else if (level === 'WRN' || level === 'ERR') logProblem(redact(text));
  });
  return server;
}

/** The server quotes parts of its configuration and of what clients send, which can be secrets (invariant I11). */
function redact(text: string): string {
  if (text.startsWith('Error listening on ')) return text;
  const redacted = text.replace(/["'].*["']/, '(not shown)').replace(/\/\/\S*@/g, '//');
  return escapeControlCharacters(redacted.slice(0, LINE_CHARS_MAX));
}

/**
 * Logs each problem once a minute, and omits repetitions that differ only in ports, ids and attempts. Limits the rate,
 * as any client can cause errors.
 */
export function createProblemLogger(log: Pick<Logger, 'warn'>): (problem: string) => void {
  let logged = new Set<string>();
  let resetAtMs = 0;
  return (problem) => {
    if (performance.now() >= resetAtMs) [logged, resetAtMs] = [new Set(), performance.now() + 60_000];
    const kind = problem.replace(/:\d+|\(attempt \d+\)/g, '');
    if (logged.has(kind) || logged.size === LOG_LINES_PER_MINUTE) return;
    logged.add(kind);
    log.warn({ problem }, 'nats-server reports a problem');
  };
}
