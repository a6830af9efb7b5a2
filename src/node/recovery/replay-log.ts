import { createPeriodicYield } from '../../lib/base/clock.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import { NewerDataError } from '../../store/store-format.ts';
import { applyEntry, collectEntityRefs, findRejectedIndexes } from '../../tasks/log/entry.ts';
import { decodeEntry } from '../../tasks/log/entry-codec.ts';
import { APPLY_TIME_SLICE_MS, REPLAY_READ_BYTES } from '../replication/limits.ts';

/**
 * Applies log entries to a separate state. Yields to the event loop regularly, because a node may be running in the
 * same process.
 */
export async function replayLog(
  log: LogStore,
  projection: Projection,
  through: LogIndex,
  progress: (text: string) => void,
): Promise<void> {
  const yieldIfNeeded = createPeriodicYield(APPLY_TIME_SLICE_MS);
  while (projection.appliedIndex < through) {
    for (const entry of log.read(projection.appliedIndex + 1, REPLAY_READ_BYTES)) {
      if (entry.index > through) break;
      if (entry.kind === 'events') {
        const decoded = decodeEntry(entry.data);
        if (!decoded.ok) throw new NewerDataError(`entry ${entry.index} is ${decoded.error}`);
        const needs = collectEntityRefs(decoded.value);
        while (projection.findMissing(needs).length > 0) await projection.load(projection.findMissing(needs));
        projection.rejectedDecisions.add(
          entry.index,
          findRejectedIndexes(applyEntry(projection.entities, decoded.value)),
        );
      }
      projection.markApplied(entry.index, entry.data);
      await yieldIfNeeded();
    }
    await projection.waitForCapacity();
    progress(`${projection.appliedIndex} of ${through} entries replayed`);
  }
}
