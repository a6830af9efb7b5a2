import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import { groupPaths, identityPaths } from '../../../src/store/store-layout.ts';
import { pickUsedOffset } from '../disk-corruption.ts';
import { COMPACTION_PHASES, type CompactionPhase } from './baseline.ts';
import { GROUP_SIZES, type GroupSize } from './node-group.ts';

/** Where a round corrupts one byte. The round number determines the site, so any round can be reproduced. */
export interface CorruptionSite {
  readonly size: GroupSize;
  readonly moment: CompactionPhase;
  readonly file: DataFile;
  /** How the nodes ended. Only killed nodes leave a WAL. */
  readonly nodesWere: 'stopped' | 'killed';
  readonly random: Random;
}

export type DataFile = keyof typeof FILES;

/** All files that hold data, keyed by their label in the result table. */
const FILES = {
  state: (directory: string) => [groupPaths(directory).state],
  log: (directory: string) => [groupPaths(directory).log],
  'WAL of the log': (directory: string) => [groupPaths(directory).wal],
  guard: (directory: string) => [groupPaths(directory).guard],
  'last copy': (directory: string) => [groupPaths(directory).snapshot],
  'state of a killed node': (directory: string) => {
    const { state } = groupPaths(directory);
    return [state, `${state}-wal`];
  },
  'identity and its copy': identityPaths,
} satisfies Record<string, (directory: string) => readonly string[]>;

const DATA_FILES = Object.keys(FILES) as readonly DataFile[];

/** The number of rounds that covers every file in every configuration. */
export const CORRUPTION_SITE_COUNT = DATA_FILES.length * GROUP_SIZES.length * COMPACTION_PHASES.length;

/**
 * Returns a round's site. Each file is corrupted on a single node and in a cluster, before and after a log compaction.
 */
export function corruptionSiteOf(round: number): CorruptionSite {
  const index = round - 1;
  const size = GROUP_SIZES[index % 2] ?? 'alone';
  const moment = COMPACTION_PHASES[Math.floor(index / 2) % 2] ?? 'before';
  const file = DATA_FILES[Math.floor(index / 4) % DATA_FILES.length] ?? 'state';
  const nodesWere = file === 'WAL of the log' || file === 'state of a killed node' ? 'killed' : 'stopped';
  return { size, moment, file, nodesWere, random: createRandom(round, 'damaged-places') };
}

/** Corrupts one byte in a data directory, and returns a description of the change. */
export function corruptSite(directory: string, { file, random }: CorruptionSite): string {
  const path = random.pick(FILES[file](directory).filter((one) => statSync(one).size > 0));
  const bytes = readFileSync(path);
  const at = pickUsedOffset(bytes, random);
  const was = bytes[at] ?? 0;
  const is = was ^ (1 + random.below(255));
  bytes[at] = is;
  writeFileSync(path, bytes);
  return `byte ${at} of ${basename(path)} from ${was} to ${is}`;
}
