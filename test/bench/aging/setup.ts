/** The types that all workloads share, and the order in which they measure the two versions. */

export const ROW_NAMES = ['disk', 'check', 'idle', 'sizing', 'import', 'wal', 'search', 'create', 'due'] as const;
export type RowName = (typeof ROW_NAMES)[number];

export type Version = 'current' | 'release';
export type ByVersion<T> = Readonly<Record<Version, T>>;

export interface Setup {
  readonly rows: ReadonlySet<RowName>;
  readonly agedTasks: number;
  readonly runsPerTask: number;
  readonly newTasks: number;
  readonly rounds: number;
  readonly releaseRoot: string;
  /** The entry point of each version's command line. */
  readonly programs: ByVersion<string>;
}

/** `value` refers to the value of the working tree, and `ratio` to that value divided by the release's. */
export type Goal = readonly [subject: 'value' | 'ratio', comparison: '≤' | '≥', limit: number];

export interface TableLine {
  readonly row: RowName;
  readonly label: string;
  /** One element per round. `release` is missing if the release has no such value. */
  readonly values: readonly { readonly current: number; readonly release?: number }[];
  readonly goal?: Goal;
}

export type Workload = (setup: Setup) => AsyncIterable<TableLine>;

/** Runs `action` for both versions at the same time. Rejects only after both have ended, so that cleanup is complete. */
export async function runConcurrently<T>(action: (version: Version) => Promise<T>): Promise<ByVersion<T>> {
  const current = action('current');
  const release = action('release');
  await Promise.allSettled([current, release]);
  return { current: await current, release: await release };
}

/** Measures one version after the other. The order changes each round, so that a drift in load affects both alike. */
export async function runInterleaved<T>(
  rounds: number,
  measure: (version: Version, round: number) => Promise<T>,
): Promise<readonly ByVersion<T>[]> {
  const results: ByVersion<T>[] = [];
  for (let round = 0; round < rounds; round += 1) {
    results.push(
      round % 2 === 0
        ? { release: await measure('release', round), current: await measure('current', round) }
        : { current: await measure('current', round), release: await measure('release', round) },
    );
  }
  return results;
}

/** Returns a function that builds a table line from one figure of each result. */
export const createLineBuilder =
  <T>(row: RowName, results: readonly ByVersion<T>[]) =>
  (label: string, select: (result: T, round: number) => number, goal?: Goal): TableLine => ({
    row,
    label,
    values: results.map(({ current, release }, round) => ({
      current: select(current, round),
      release: select(release, round),
    })),
    ...(goal === undefined ? {} : { goal }),
  });
