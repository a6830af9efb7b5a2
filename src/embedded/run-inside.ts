import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { type Logger, pino } from 'pino';
import { type ComposedNode, composeNode } from '../cli/serve/assembling.ts';
import { certificateFilesOf } from '../cli/serve/configuration-rules.ts';
import { describeListenError, localClientUrl } from '../cli/serve/listening.ts';
import { prettyPrintLogLine } from '../cli/serve/node-log.ts';
import { diagnoseStorageError, waitForDiskSpace } from '../cli/serve/storage-failure.ts';
import { readPackageManifest } from '../cli/version.ts';
import { connect, XcronError } from '../client/client.ts';
import type { SchedulerNode } from '../node/api.ts';
import { createTempDir } from '../node/maintenance.ts';
import { insideOf } from './movable-clock.ts';
import { type NodeSettings, settingsOf } from './node-settings.ts';
import { receiveInside } from './receiving-inside.ts';
import type { EmbeddedNode, LogEntry, NodeOptions } from './types.ts';

/**
 * Runs a node in the process of somebody else: it handles no signals, never ends the process, writes nothing to stdout,
 * and leaves nothing open when it has stopped.
 */
export async function runInside(options: NodeOptions, lookEveryMs?: number): Promise<EmbeddedNode> {
  const settings = settingsOf(options);
  if (options.dataDir !== undefined) return runOn(resolve(options.dataDir), settings, options, lookEveryMs);
  const folder = createTempDir(join(tmpdir(), 'xcron-embedded-'));
  try {
    const node = await runOn(folder.path, settings, options);
    let stopped: Promise<void> | null = null;
    const stop = (): Promise<void> => {
      stopped ??= node.stop().finally(folder.remove);
      return stopped;
    };
    return { ...node, stop };
  } catch (error) {
    folder.remove();
    throw error;
  }
}

async function runOn(
  dataDir: string,
  settings: NodeSettings,
  options: NodeOptions,
  lookEveryMs?: number,
): Promise<EmbeddedNode> {
  const values = { ...settings.values, dataDir };
  const log = logOf(options, settings);
  const inside = options.clock === undefined ? undefined : insideOf(options.clock);
  let assembled: ComposedNode | null = null;
  let stopping: Promise<void> | null = null;
  /** The latest start. It never rejects. */
  let starting: Promise<unknown> = Promise.resolve();
  const closing = new AbortController();
  const stop = (): Promise<void> => {
    closing.abort(new XcronError('this node was stopped, and its client with it', { code: 'node_stopped' }));
    if (assembled !== null) inside?.nodes.delete(assembled.node);
    stopping ??= starting.then(() => assembled?.stop());
    return stopping;
  };
  let failure: Error | null = null;
  const broken = (error: Error): void => {
    if (failure !== null) return;
    failure = error;
    log.error({ error: error.message, stack: error.stack ?? '' }, 'this node noticed a bug in itself and stops');
    // The code that has found it must end first.
    setImmediate(() => {
      void stop().finally(() => options.onFailed?.(error));
    });
  };
  const open = async (httpPort: number): Promise<ComposedNode> => {
    const opened = await composeNode({
      values: { ...values, httpPort },
      peering: settings.peering,
      certificate: settings.certificate,
      log,
      manifest: readPackageManifest(),
      environment: settings.secrets,
      onInvariantViolation: broken,
      restartHooks: {
        onDiskFull: (mayRestart) =>
          void waitForDiskSpace(dataDir, log, mayRestart, lookEveryMs).then((restarts) => restarts && startAnew()),
        onFenced: startAnew,
      },
      ...(inside === undefined ? {} : { clock: inside.clock }),
    });
    if (!opened.ok) throw new Error(describeListenError(opened.error, values.httpHost, httpPort));
    await receiveInside(opened.value.receivers, options.receivers ?? {}, options.namespace);
    return opened.value;
  };
  /** The program keeps its client, so the node has to come back at the same port. */
  const startAnew = (): void => {
    starting = starting
      .then(async () => {
        const before = assembled;
        if (before === null || stopping !== null) return;
        inside?.nodes.delete(before.node);
        await before.stop();
        assembled = await open(before.bound.port);
        // The program may have stopped the node meanwhile.
        if (stopping === null) inside?.nodes.add(assembled.node);
      })
      .catch((error) => {
        failure ??= error instanceof Error ? error : new Error(String(error));
        log.error({ error: String(error) }, 'the node could not start again');
      });
  };
  /** The node may have started anew since the first time. */
  const latest = (): SchedulerNode | undefined => assembled?.node;
  const first = whenFree(() => open(values.httpPort), settings.waitMs, log).then((opened) => {
    assembled = opened;
    return opened;
  });
  starting = first.catch(() => undefined);
  const { node, bound } = await first.catch((error: unknown) => {
    const trouble = diagnoseStorageError(error, dataDir);
    if (trouble === null) throw error;
    const remedy = trouble.remedy.replace(/--data-dir(?=\.)/, 'dataDir');
    throw new Error(`${trouble.message}. ${remedy}`, { cause: error });
  });
  for (;;) {
    const { ready, state, reason } = (latest() ?? node).health();
    if (failure !== null || state === 'storageFailed' || state === 'halted') {
      await stop();
      throw failure ?? new Error(reason ?? state);
    }
    // A member of a cluster may have to wait for others, which the same program starts next.
    if (ready || settings.peering !== null) break;
    await pause(READY_LOOK_MS);
  }
  inside?.nodes.add(latest() ?? node);
  const url = `${localClientUrl(bound, certificateFilesOf(values) !== null)}${values.httpBasePath}`;
  const { namespace } = options;
  const token = values.apiToken ?? undefined;
  return { url, client: connect({ url, token, namespace, closing: closing.signal }), stop };
}

const READY_LOOK_MS = 2;
const FREE_LOOK_MS = 100;

/** Tries again while another process uses the data directory. */
async function whenFree<T>(open: () => Promise<T>, waitMs: number, log: Logger): Promise<T> {
  const untilMs = performance.now() + waitMs;
  for (let tries = 0; ; tries += 1) {
    try {
      return await open();
    } catch (error) {
      const isInUse = error instanceof Error && 'code' in error && error.code === 'locked';
      if (!isInUse || performance.now() >= untilMs) throw error;
      if (tries === 0) log.info({}, 'another process uses the data directory: waiting until it has ended');
      await pause(FREE_LOOK_MS);
    }
  }
}

function logOf({ log }: NodeOptions, { values }: NodeSettings): Logger {
  const write = (line: string): void => {
    if (log === undefined) process.stderr.write(`xcron: ${prettyPrintLogLine(line)}\n`);
    else log(entryOf(line));
  };
  const timestamp = (): string => `,"time":"${new Date().toISOString()}"`;
  const formatters = { level: (level: string) => ({ level }) };
  return pino({ level: values.logLevel, base: null, timestamp, formatters }, { write });
}

function entryOf(line: string): LogEntry {
  const { level, msg, time: _, ...details } = JSON.parse(line);
  return { level, message: String(msg ?? ''), details };
}
