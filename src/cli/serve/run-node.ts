import { flushCompileCache } from 'node:module';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import type { Logger } from 'pino';
import { readCertificate } from '../../http/connections/certificates.ts';
import { InvariantBroken } from '../../invariant.ts';
import type { Prewarmed } from '../../node/begun-ahead.ts';
import { NewerEntryError } from '../../node/log/applying.ts';
import { EXIT, type ExitCode } from '../action.ts';
import { endProcess, endWhateverIsOpen, stopAsked } from '../end-process.ts';
import type { Terminal } from '../terminal.ts';
import { type Manifest, readManifest } from '../version.ts';
import { assemble } from './assembling.ts';
import type { PeeringSettings } from './configuration.ts';
import { certificateOf, isLoopbackHost } from './configuration-rules.ts';
import { listenProblem, reachableUrl, tryToListen, urlOf } from './listening.ts';
import { createLog } from './node-log.ts';
import type { SettingValues } from './settings.ts';
import { sayStorageTrouble, storageTrouble, waitForRoom } from './storage-failure.ts';

/** How long a start may go on after a signal to stop. */
const STOPPED_START_MS = 3_000;

/**
 * Runs a node until it is told to stop. At the stop, the node first finishes its callbacks while /readyz reports this,
 * and then the port is closed.
 */
export async function runNode(...about: Parameters<typeof run>): Promise<ExitCode> {
  const code = await run(...about);
  endWhateverIsOpen(code);
  return code;
}

async function run(
  values: SettingValues,
  peering: PeeringSettings | null,
  terminal: Terminal,
  begun: Prewarmed,
  /** How often a node whose disk is full looks for room. */
  lookEveryMs?: number,
): Promise<ExitCode> {
  const log = createLog(values.logLevel, values.nodeId, terminal);
  endOnBug(log);
  // This comes before signals are handled, because it waits for as long as nobody writes to a pipe.
  const files = certificateOf(values);
  const certificate = files === null ? null : readCertificate(files);
  if (certificate?.ok === false) {
    terminal.err(`xcron: the certificate for HTTPS cannot be used: ${certificate.error}`);
    return EXIT.usage;
  }
  const endNow = (why: string): never => {
    log.warn(`${why}: ending immediately; everything acknowledged is on disk`);
    endProcess(EXIT.done);
  };
  // Signals are handled from here on, so that a stop during the start also closes everything in order.
  const stopping = stopAsked(() => endNow('told to stop a second time'));
  let isStarting = true;
  void stopping
    .then(() => pause(STOPPED_START_MS, undefined, { ref: false }))
    .then(() => isStarting && endNow('told to stop during a start that takes long'));
  const sayListenProblem = (error: NodeJS.ErrnoException): ExitCode => {
    terminal.err(`xcron: ${listenProblem(error, values.httpHost, values.httpPort)}`);
    return EXIT.usage;
  };
  // The port is checked before the data directory is opened. A node that cannot be reached must not become leader, not
  // even briefly, and must not hold the lock.
  const taken = await tryToListen(values.httpHost, values.httpPort);
  if (taken !== null) return sayListenProblem(taken);
  const manifest = readManifest();
  for (let [starts, port] = [1, values.httpPort]; ; starts += 1) {
    isStarting = true;
    const anew = Promise.withResolvers<void>();
    const full = (mayRestart: () => boolean): void =>
      void waitForRoom(values.dataDir, log, mayRestart, lookEveryMs).then((restarts) => restarts && anew.resolve());
    let opened: Awaited<ReturnType<typeof assemble>>;
    try {
      opened = await assemble({
        values: { ...values, httpPort: port },
        peering,
        certificate: certificate?.value ?? null,
        log,
        manifest,
        begun: starts === 1 ? begun : undefined,
        environment: process.env,
        broken: (error) => endBroken(log, error),
        startingAnew: { full, outrun: anew.resolve },
      });
    } catch (error) {
      const trouble = storageTrouble(error, values.dataDir);
      if (trouble !== null) return sayStorageTrouble(terminal, trouble);
      if (error instanceof InvariantBroken) return endBroken(log, error);
      throw error;
    }
    if (!opened.ok) return sayListenProblem(opened.error);
    isStarting = false;
    const { node, bound, stop } = opened.value;
    port = bound.port;
    if (starts === 1) for (const line of firstSteps(bound, values, manifest)) terminal.out(line);
    // Otherwise Node writes the compile cache at the end of the process. A killed process never gets there, and the next
    // start would have to compile everything again.
    flushCompileCache();
    // This keeps what a burst makes out of V8's old generation (0005). It comes last, because cached code is only taken
    // with the flags that it was compiled with.
    setFlagsFromString('--no-allocation-site-pretenuring');
    const signal = await Promise.race([stopping, anew.promise]);
    const code = node.health().state === 'storageFailed' ? EXIT.storage : EXIT.done;
    if (signal !== undefined) log.info({ signal }, 'stopping');
    await stop();
    if (signal === undefined) continue;
    log.info('stopped');
    return code;
  }
}

/** Ends the process immediately: a node whose state cannot be trusted must not continue (exit code 70). */
function endBroken(log: Logger, error: Error): never {
  if (error instanceof NewerEntryError) {
    log.error({ error: error.message }, 'the cluster runs a newer version than this node: the node ends');
    endProcess(EXIT.storage);
  }
  const invariant = error instanceof InvariantBroken ? error.invariant : 'none';
  log.error({ invariant, error: error.message, stack: error.stack ?? '' }, 'an invariant is broken: the node ends');
  endProcess(EXIT.invariantBroken);
}

/** An uncaught error is a bug, and nobody knows what it left half done. */
function endOnBug(log: Logger): void {
  const end = (error: unknown): void => {
    endBroken(log, error instanceof Error ? error : new Error(String(error)));
  };
  process.on('uncaughtException', end);
  process.on('unhandledRejection', end);
}

const LISTEN_URL = 'http://127.0.0.1:9000/';

/** First steps for a new user: the node's address, its data directory, and a first task to paste. */
function firstSteps(
  at: { readonly host: string; readonly port: number },
  values: SettingValues,
  manifest: Manifest,
): readonly string[] {
  const isSecure = certificateOf(values) !== null;
  const url = `${reachableUrl(at, isSecure)}${values.httpBasePath}`;
  const command = manifest.isClone ? 'npx --no -- xcron' : 'xcron';
  // If other machines can reach the node, its guard refuses callbacks to loopback addresses.
  const mayCallLoopback = isLoopbackHost(values.httpHost);
  const callback = mayCallLoopback ? LISTEN_URL : 'https://example.com/';
  const token = values.apiToken === null ? '' : ` -H "authorization: Bearer $XCRON_API_TOKEN"`;
  return [
    `xcron ${manifest.version}: node ${values.nodeId} listens on ${urlOf(at.host, at.port, isSecure)}${values.httpBasePath}`,
    `data in ${resolve(values.dataDir)}`,
    `dashboard at ${url}/`,
    `A first task, in ten seconds${mayCallLoopback ? ` (run "${command} listen" in a second terminal to see it arrive)` : ''}:`,
    `  curl ${url}/v1/tasks -H 'content-type: application/json'${token} -d '{"schedule":"'$(($(date +%s)+10))'",` +
      `"callback":{"url":"${callback}","body":{"hello":"world"}}}'`,
  ];
}
