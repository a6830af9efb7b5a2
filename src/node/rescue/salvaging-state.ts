import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, systemClock } from '../../clock.ts';
import { type LogStore, StorageRefused } from '../../store/log/log-store.ts';
import { openProjection } from '../../store/state/sqlite-projection.ts';
import { REPLAY_READ_BYTES } from '../limits.ts';
import { createRescueFold, type Folded, type NamedTask } from './rescue-fold.ts';
import { openRescuedState, type RescuedState } from './rescued-state.ts';

/**
 * The last resort of a single node, when no copy of its state is whole and its log does not reach back to the first
 * entry. Builds a state in the data directory `into`, with every task that is intact in one of `files`. All of them
 * must belong to the same log. Resolves to what is lost, in words. Throws `StorageRefused` if no file tells which entry
 * it is at, because the new state would be empty.
 */
export async function salvageState(
  into: string,
  log: LogStore,
  files: readonly string[],
  clock: Clock = systemClock,
): Promise<readonly string[]> {
  const opened: RescuedState[] = [];
  try {
    for (const [number, file] of files.entries()) {
      const copy = existsSync(file) ? await openRescuedState(file, join(into, `rows-${number}`)) : null;
      if (copy !== null) opened.push(copy);
    }
    const copies = opened
      .filter(({ index }) => index >= log.base.index && index <= log.lastIndex)
      .toSorted((a, b) => a.index - b.index);
    if (copies.length === 0)
      throw new StorageRefused(
        'damaged',
        `no copy of the state fits the log, which begins after entry ${log.base.index}`,
        'Put back the whole data directory from a backup.',
      );
    const projection = await openProjection({ directory: into, clock });
    projection.attachLog(log);
    const rescue = createRescueFold(projection);
    try {
      const whole = copies.findLast(({ isWhole }) => isWhole);
      // All rows are intact. Only something that is derived from them is damaged, such as an index.
      if (whole !== undefined) await rescue.begin(whole);
      else await layOver(copies, log, rescue);
      return lossInWords(await rescue.finish());
    } finally {
      await projection.close();
    }
  } finally {
    for (const copy of opened) copy.close();
  }
}

/**
 * Applies the oldest copy first, then the log up to the next copy, and so on. So a row that is damaged in only one copy
 * still has all of its changes.
 */
async function layOver(
  copies: readonly RescuedState[],
  log: LogStore,
  rescue: ReturnType<typeof createRescueFold>,
): Promise<void> {
  let index = copies[0]?.index ?? log.base.index;
  await rescue.take({ kind: 'missing', from: 1, through: index });
  for (const copy of copies) {
    while (index < copy.index) {
      for (const entry of log.read(index + 1, REPLAY_READ_BYTES)) {
        if (entry.index <= copy.index) await rescue.take({ kind: 'whole', entry });
        index = Math.min(entry.index, copy.index);
      }
    }
    await rescue.layOver(copy);
  }
}

function lossInWords({ missing, missingAtMost, doubtful }: Folded): readonly string[] {
  const named = ({ taskId, name }: NamedTask): string => (name === null ? taskId : `${taskId} ${JSON.stringify(name)}`);
  const more = missingAtMost === null ? null : missingAtMost - missing.length;
  return [
    ...missing.map(named),
    ...doubtful.map((task) => `${named(task)} (an older version is left, and paused)`),
    ...(more === 0 ? [] : [more === null ? 'perhaps more that nobody knows' : `up to ${more} more that nobody knows`]),
  ];
}
