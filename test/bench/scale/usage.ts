import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import type { NodeProcess } from '../../harness/node-process.ts';
import { readCpuSeconds } from '../aging/observed-node.ts';

/** What a node uses, read from /proc, because a scrape of its metrics would add to it. */

/** Measures one situation at `share` of its full size, and returns what happened as lines of text. */
export type ScaleScenario = (cleanup: AsyncDisposableStack, share: number) => Promise<readonly string[]>;

/** The bytes of all read calls, from files and sockets. */
export const readReadBytes = ({ pid }: NodeProcess): number =>
  Number(/^rchar: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);

/** Includes the listening socket, the connection to NATS and the pipes to this process. */
export function countSockets({ pid }: NodeProcess): number {
  return readdirSync(`/proc/${pid}/fd`).filter((name) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${name}`).startsWith('socket:');
    } catch {
      // The descriptor was closed.
      return false;
    }
  }).length;
}

export const formatMb = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

/** Returns a function that describes what the node has used since this call. */
export function measureUsage(node: NodeProcess): () => string {
  const cpuSeconds = readCpuSeconds(node);
  const readBytes = readReadBytes(node);
  return () =>
    `${(readCpuSeconds(node) - cpuSeconds).toFixed(2)} s of CPU time, ${formatMb(readReadBytes(node) - readBytes)} read, ${countSockets(node)} sockets`;
}
