import { readFileSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type GroupPaths, groupPaths } from '../../../src/store/store-layout.ts';
import type { NodeProcess } from '../../harness/node-process.ts';
import { readMetric } from '../measuring.ts';
import { startNodeIn } from '../own-servers.ts';
import { NODE_FLAGS } from './fixture.ts';

/** Observes a node from outside, through /proc and its files, because a scrape of its metrics uses processor time. */

export interface ObservedNode extends NodeProcess {
  readonly paths: GroupPaths;
  /** Resolves when the node has copied and verified its state, which replaces snapshot.db. */
  waitForStartCheck(): Promise<void>;
}

/** The unit of the times in /proc/PID/stat (USER_HZ). */
const TICKS_PER_SECOND = 100;
const POLL_INTERVAL_MS = 100;
const TIMEOUT_MS = 3_600_000;
const CALLBACKS_TIMEOUT_MS = 180_000;

/** Returns the user and system time of all threads, including those that have ended. */
export function readCpuSeconds({ pid }: NodeProcess): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The fields after the command name start at number 3. utime and stime are numbers 14 and 15 (proc_pid_stat(5)).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/**
 * Returns the bytes of all write calls of the process. `write_bytes` would depend on the kernel, which may count a
 * whole large folio for each page.
 */
export const readWrittenBytes = ({ pid }: NodeProcess): number =>
  Number(/^wchar: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);

export const readPeakMemoryBytes = ({ pid }: NodeProcess): number =>
  Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1_024;

export const readFileBytes = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

/** Polls `isDone`. Rejects if the node exits or logs an error, such as a failed check. */
export async function waitUntil(node: NodeProcess, event: string, isDone: () => boolean | Promise<boolean>) {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    const hasExited = statSync(`/proc/${node.pid}`, { throwIfNoEntry: false }) === undefined;
    if (hasExited || /"level":"(error|fatal)"/.test(node.output()))
      throw new Error(`the node failed before ${event}:\n${node.output()}`);
    if (await isDone()) return;
    if (performance.now() > deadlineMs) throw new Error(`timeout before ${event}:\n${node.output()}`);
    await sleep(POLL_INTERVAL_MS);
  }
}

export async function startObservedNode(
  cleanup: AsyncDisposableStack,
  program: string,
  dataDirectory: string,
  environment?: NodeJS.ProcessEnv,
): Promise<ObservedNode> {
  const paths = groupPaths(dataDirectory);
  const readSnapshotTime = () => statSync(paths.snapshot, { throwIfNoEntry: false })?.mtimeMs;
  const before = readSnapshotTime();
  const node = await startNodeIn(cleanup, dataDirectory, NODE_FLAGS, program, environment);
  const isReplaced = (): boolean => ![before, undefined].includes(readSnapshotTime());
  return { ...node, paths, waitForStartCheck: () => waitUntil(node, 'the end of its start check', isReplaced) };
}

/** The gauge can lag behind the responses until the node has flushed its state. */
export async function assertTaskCount(node: NodeProcess, expected: number): Promise<void> {
  let actual = 0;
  for (let attempt = 0; attempt < 300; attempt += 1) {
    actual = await readMetric(node.port, 'xcron_tasks\\{state="scheduled"\\}');
    if (actual === expected) return;
    await sleep(POLL_INTERVAL_MS);
  }
  throw new Error(`the node has ${actual} scheduled tasks instead of ${expected}`);
}

export async function getJson<Body>(node: NodeProcess, path: string, signal?: AbortSignal): Promise<Body> {
  const response = await fetch(`http://127.0.0.1:${node.port}${path}`, { signal: signal ?? null });
  if (!response.ok) throw new Error(`GET ${path} returned ${response.status}: ${await response.text()}`);
  return (await response.json()) as Body;
}

/** Rejects if callbacks are lost, where the target would wait for them forever. */
export function withCallbackTimeout<T>(work: Promise<T>): Promise<T> {
  const timeout = sleep(CALLBACKS_TIMEOUT_MS, null, { ref: false }).then(() => {
    throw new Error(`the callbacks did not arrive within ${CALLBACKS_TIMEOUT_MS} ms`);
  });
  return Promise.race([work, timeout]);
}
