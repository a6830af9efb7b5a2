import { crc32 } from 'node:zlib';
import type { Entry, LogIndex } from '../../src/raft/types.ts';
import { openDataDirectory, readIdentity } from '../../src/store/data-directory.ts';
import { openLogStore } from '../../src/store/log/sqlite-log-store.ts';

/**
 * Checks that all nodes applied the same entries (State Machine Safety, paper §5.4.3). Comparing each state with its
 * own log cannot reveal that two logs differ, and nodes that are stopped in sequence rarely stop at the same entry.
 */
export interface LogAgreement {
  /** Adds the entries that a node applied, in log order, and reports the first one that differs from another node's. */
  add(nodeId: string, entries: Iterable<Entry>): void;
  /** The number of entries that are identical on two or more nodes. */
  readonly shared: number;
}

export function createLogAgreement(onViolation: (what: string) => void): LogAgreement {
  const known = new Map<LogIndex, { readonly nodeId: string; readonly fingerprint: string; isShared: boolean }>();
  return {
    add(nodeId, entries) {
      for (const { index, term, kind, data } of entries) {
        const fingerprint = `${kind} of term ${term}, ${data.length} characters, ${crc32(data).toString(16)}`;
        const other = known.get(index);
        if (other === undefined) known.set(index, { nodeId, fingerprint, isShared: false });
        else if (other.fingerprint === fingerprint) other.isShared = true;
        else {
          onViolation(`entry ${index} is ${other.fingerprint} on ${other.nodeId}, and ${fingerprint} on ${nodeId}`);
          return;
        }
      }
    },
    get shared() {
      return [...known.values()].filter(({ isShared }) => isShared).length;
    },
  };
}

const READ_BYTES = 1_024 * 1_024;

/** Reads the log of a stopped node up to and including `throughIndex`. */
export function* entriesThrough(dataDirectory: string, throughIndex: LogIndex): Generator<Entry> {
  const identity = readIdentity(dataDirectory);
  if (identity === undefined) throw new Error(`${dataDirectory} is no data directory`);
  const directory = openDataDirectory(dataDirectory, identity.nodeId);
  try {
    const log = openLogStore(directory);
    try {
      for (let next = log.base.index + 1; next <= throughIndex;) {
        const entries = log.read(next, READ_BYTES);
        if (entries.length === 0) return;
        for (const entry of entries) if (entry.index <= throughIndex) yield entry;
        next += entries.length;
      }
    } finally {
      log.close();
    }
  } finally {
    directory.close();
  }
}
