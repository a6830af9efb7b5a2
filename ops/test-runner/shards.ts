import type { Durations } from './durations.ts';

/** Test files that share a process, because loading the modules costs each process seconds of CPU time. */
export interface Shard {
  /**
   * Files that only compute run at a low priority. They use the time that the others spend waiting, and do not delay
   * the timers of real nodes.
   */
  readonly lane: Lane;
  readonly files: readonly string[];
}

export type Lane = 'waits' | 'computes';

/** The number of processes in each lane, which all run at once. Chosen for two cores. */
const PROCESSES: Readonly<Record<Lane, number>> = { waits: 4, computes: 3 };
/** A file that waits for less than this share of its duration only computes. */
const WAITING_SHARE_MAX = 0.02;
/** The assumed duration of a file that is too new or too quick to be recorded. */
const UNRECORDED = { busySeconds: 0.1, waitingSeconds: 0.1 };

/** Gives each file, longest first, to the process of its lane that has the least work so far. */
export function planShards(files: readonly string[], durations: Durations): readonly Shard[] {
  const shards = (['waits', 'computes'] as const).flatMap((lane) =>
    Array.from({ length: PROCESSES[lane] }, () => ({ lane, seconds: 0, files: [] as string[] })),
  );
  const estimates = files.map((file) => {
    const { busySeconds, waitingSeconds } = durations.get(file) ?? UNRECORDED;
    const seconds = busySeconds + waitingSeconds;
    return { file, seconds, lane: waitingSeconds < seconds * WAITING_SHARE_MAX ? 'computes' : 'waits' };
  });
  for (const { file, seconds, lane } of estimates.sort((a, b) => b.seconds - a.seconds)) {
    const shard = shards
      .filter((one) => one.lane === lane)
      .reduce((least, one) => (one.seconds < least.seconds ? one : least));
    shard.seconds += seconds;
    shard.files.push(file);
  }
  return shards.filter((shard) => shard.files.length > 0).map(({ lane, files: own }) => ({ lane, files: own }));
}
