import type { LogIndex } from '../../raft/types.ts';
import { isNonNegativeInteger } from '../checksummed-json.ts';

/**
 * Records which decisions of a log entry had no effect because their precondition failed (invariant I5). The log does
 * not contain this information, but readers of events must skip those decisions. The record is stored next to the state
 * and is not part of the state or its hash. It may therefore cover fewer entries than the state, for example after a
 * snapshot or a run of an older xcron version.
 */
export interface RejectedDecisions {
  /** The record is complete for all entries after this one. */
  readonly knownAfter: LogIndex;
  /**
   * Returns the indexes of the rejected decisions within an entry. Only valid for applied entries after `knownAfter`.
   */
  at(index: LogIndex): readonly number[];
  add(index: LogIndex, indexes: readonly number[]): void;
  /** Serializes the record for storage next to a state whose applied index is `through`. */
  serialize(through: LogIndex): string;
}

/**
 * The maximum number of recorded rejections, which are rare. Above it, the oldest are evicted and `knownAfter` advances
 * (invariant I10).
 */
export const REJECTED_DECISIONS_MAX = 4_096;

const NONE: readonly number[] = [];

interface StoredRejections {
  /**
   * The applied index at which the record was written. An older xcron may have advanced the state without updating the
   * record.
   */
  readonly through: LogIndex;
  readonly knownAfter: LogIndex;
  readonly entries: readonly (readonly [index: LogIndex, places: readonly number[]])[];
}

/** Loads the record from its serialized form. `index` is the applied index of the state. */
export function createRejectedDecisions(text: string | null, index: LogIndex): RejectedDecisions {
  const stored = parse(text, index);
  const entries = new Map(stored.entries);
  let knownAfter = stored.knownAfter;
  let count = stored.entries.reduce((sum, [, indexes]) => sum + indexes.length, 0);

  return {
    get knownAfter() {
      return knownAfter;
    },
    at: (entryIndex) => entries.get(entryIndex) ?? NONE,
    add(at, indexes) {
      if (indexes.length === 0) return;
      entries.set(at, indexes);
      count += indexes.length;
      for (const [oldest, evicted] of entries) {
        if (count <= REJECTED_DECISIONS_MAX) return;
        entries.delete(oldest);
        count -= evicted.length;
        knownAfter = oldest;
      }
    },
    serialize: (through) => JSON.stringify({ through, knownAfter, entries: [...entries] } satisfies StoredRejections),
  };
}

/** Parses the stored record. If it is missing or does not match the state, the result covers no earlier entries. */
function parse(text: string | null, index: LogIndex): StoredRejections {
  const unknown: StoredRejections = { through: index, knownAfter: index, entries: [] };
  if (text === null) return unknown;
  try {
    const { through, knownAfter, entries } = JSON.parse(text) as StoredRejections;
    const isValid =
      through === index &&
      isNonNegativeInteger(knownAfter) &&
      knownAfter <= index &&
      entries.every(
        ([at, indexes]) =>
          isNonNegativeInteger(at) && at > knownAfter && at <= index && indexes.every(isNonNegativeInteger),
      );
    return isValid ? { through, knownAfter, entries } : unknown;
  } catch {
    return unknown;
  }
}
