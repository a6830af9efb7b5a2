import type { Durations } from './durations.ts';
import type { Suite } from './tiers.ts';

/** Test files that share a process, because loading the modules costs each process seconds of CPU time. */
export type Shard = readonly string[];

/** Each process needs up to a gigabyte, and more of them would mostly load the same modules. */
const PROCESSES_MAX = 6;
/** The assumed duration of a file that is too new or too quick to be recorded. */
const UNRECORDED_SECONDS = 0.2;
/**
 * Node's runner keeps the hooks of a finished test, and with them its nodes and buffers. In a longer shard, the heap
 * grows past a gigabyte, and each full garbage collection takes seconds.
 */
const SHARD_SECONDS_MAX = 400;

/**
 * The slow tests run real nodes, and wait for about half of their time, so two processes fill a core. More would starve
 * those nodes. The quick tier hardly waits, and each further process would load the modules again.
 */
export const countProcesses = (cores: number, suite: Suite): number =>
  Math.min(suite === 'quick' ? cores + 1 : 2 * cores, PROCESSES_MAX);

/** Gives each file, longest first, to the shard that has the least work so far. `processes` shards run at a time. */
export function planShards(files: readonly string[], durations: Durations, processes: number): readonly Shard[] {
  const secondsOf = (file: string): number => durations.get(file) ?? UNRECORDED_SECONDS;
  const seconds = files.reduce((sum, file) => sum + secondsOf(file), 0);
  const rounds = Math.ceil(seconds / (processes * SHARD_SECONDS_MAX));
  const shards = Array.from({ length: rounds * processes }, () => ({ seconds: 0, files: [] as string[] }));
  for (const file of files.toSorted((a, b) => secondsOf(b) - secondsOf(a))) {
    const shard = shards.reduce((least, one) => (one.seconds < least.seconds ? one : least));
    shard.seconds += secondsOf(file);
    shard.files.push(file);
  }
  return shards.map((shard) => shard.files.sort()).filter((shard) => shard.length > 0);
}
