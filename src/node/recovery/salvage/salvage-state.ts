import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, systemClock } from '../../../lib/base/clock.ts';
import { type LogStore, StorageRefused } from '../../../store/log/log-store.ts';
import { openProjection } from '../../../store/state/sqlite-projection.ts';
import { REPLAY_READ_BYTES } from '../../replication/limits.ts';
import { createSalvageReplay, type SalvageResult, type TaskIdAndName } from './replay.ts';
import { openSalvagedState, type SalvagedState } from './state-reader.ts';

/**
 * The last resort of a single node when no copy of its state is intact and its log does not go back to the first entry.
 * Builds a state in the data directory `into` from every task that is intact in one of `files`, which must all belong
 * to the same log. Resolves to descriptions of the losses. Throws `StorageRefused` if no file records a usable index,
 * because the new state would be empty.
 */
export async function salvageState(
  into: string,
  log: LogStore,
  files: readonly string[],
  clock: Clock = systemClock,
): Promise<readonly string[]> {
  const opened: SalvagedState[] = [];
  try {
    for (const [number, file] of files.entries()) {
      const copy = existsSync(file) ? await openSalvagedState(file, join(into, `rows-${number}`)) : null;
      if (copy !== null) opened.push(copy);
    }
    const copies = opened
      .filter(({ index }) => index >= log.base.index && index <= log.lastIndex)
      .toSorted((a, b) => a.index - b.index);
    if (copies.length === 0)
      throw new StorageRefused(
        'damaged',
        `no copy of the state matches the log, which begins after entry ${log.base.index}`,
        'Restore the whole data directory from a backup.',
      );
    const projection = await openProjection({ directory: into, clock });
    projection.attachLog(log);
    const replay = createSalvageReplay(projection);
    try {
      const intact = copies.findLast(({ isIntact }) => isIntact);
      // All rows are intact. Only derived data, such as an index, is corrupt.
      if (intact !== undefined) await replay.start(intact);
      else await overlayCopies(copies, log, replay);
      return describeLosses(await replay.finish());
    } finally {
      await projection.close();
    }
  } finally {
    for (const copy of opened) copy.close();
  }
}

/**
 * Applies the oldest copy, then the log up to the next copy, and so on. A row that is corrupt in only one copy
 * therefore keeps all its changes.
 */
async function overlayCopies(
  copies: readonly SalvagedState[],
  log: LogStore,
  replay: ReturnType<typeof createSalvageReplay>,
): Promise<void> {
  let index = copies[0]?.index ?? log.base.index;
  await replay.applyFinding({ kind: 'missing', from: 1, through: index });
  for (const copy of copies) {
    while (index < copy.index) {
      for (const entry of log.read(index + 1, REPLAY_READ_BYTES)) {
        if (entry.index <= copy.index) await replay.applyFinding({ kind: 'whole', entry });
        index = Math.min(entry.index, copy.index);
      }
    }
    await replay.overlay(copy);
  }
}

function describeLosses({ missing, missingAtMost, doubtful }: SalvageResult): readonly string[] {
  const formatTask = ({ taskId, name }: TaskIdAndName): string =>
    name === null ? taskId : `${taskId} ${JSON.stringify(name)}`;
  const more = missingAtMost === null ? null : missingAtMost - missing.length;
  return [
    ...missing.map(formatTask),
    ...doubtful.map((task) => `${formatTask(task)} (an older version is left, and paused)`),
    ...(more === 0
      ? []
      : [more === null ? 'possibly more unidentified tasks' : `up to ${more} more unidentified tasks`]),
  ];
}
