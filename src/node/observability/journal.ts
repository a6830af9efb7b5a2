import type { StepRecord, TransitionRecord } from '../../trace/format.ts';
import { stripEntryData } from '../../trace/sanitize-line.ts';
import { changesRoleState } from '../../trace/step-kinds.ts';

/** The journal is the part of the trace history that survives a restart: elections and lifecycle transitions. */

export type JournalRecord = StepRecord | TransitionRecord;

export interface JournalContent {
  /** Oldest first. */
  readonly records: readonly JournalRecord[];
  /** Whether records may be missing because the file is corrupt or unreadable. */
  readonly isCorrupt: boolean;
}

/** No method throws, because a node must run without its journal. */
export interface JournalStore {
  /** What earlier processes have recorded. */
  readonly restored: JournalContent;
  /** Replaces the content soon. `collect` is called later, outside the current turn. */
  scheduleWrite(collect: () => readonly JournalRecord[]): void;
  /** Writes synchronously. Only for a process that is about to exit. */
  flushSync(crashedAtMs: number | null): void;
  close(): Promise<void>;
}

/** Each category has its own limit, so that frequent records cannot evict rare ones. */
export const JOURNAL_BYTES_BY_CATEGORY = {
  process: 64 * 1_024,
  lifecycle: 64 * 1_024,
  term: 128 * 1_024,
  contact: 64 * 1_024,
  message: 192 * 1_024,
} as const;

export function categorizeRecord(record: JournalRecord): keyof typeof JOURNAL_BYTES_BY_CATEGORY {
  if (record.what === 'move') {
    const isReadiness = record.event === 'READY' || record.event === 'LEADER_LOST';
    return record.machine === 'shutdown' || (record.machine === 'node' && !isReadiness) ? 'process' : 'lifecycle';
  }
  if (!changesRoleState(record)) return 'message';
  const { before, role, term, vote } = record;
  // On an unreliable link, a follower loses and finds the same leader over and over.
  return before?.term === term && before.vote === vote && before.role !== 'leader' && role !== 'leader'
    ? 'contact'
    : 'term';
}

/** Removes everything that can hold users' data: the content of entries, and the preconditions that failed (I11). */
export function stripUserData(record: JournalRecord): JournalRecord {
  if (record.what === 'move') return record;
  const { refused: _, wrote, ...step } = record;
  if (wrote === undefined) return step;
  return { ...step, wrote: wrote.map((entry) => (entry.kind === 'configuration' ? entry : stripEntryData(entry))) };
}

/** Explains how the last recorded process ended. A killed process records nothing, so that is inferred. */
export function explainPreviousExit({ records, isCorrupt }: JournalContent): string | undefined {
  if (isCorrupt) return 'its journal was corrupt or unreadable, so earlier events may be missing';
  const transitions = records.filter((record) => record.what === 'move').filter(({ machine }) => machine === 'node');
  const last = transitions.at(-1);
  if (last === undefined) return undefined;
  const startIndex = transitions.findLastIndex(({ event }) => event === 'xstate.init');
  const reason = transitions.slice(startIndex + 1).findLast((record) => record.reason !== undefined)?.reason;
  const cause = reason === undefined ? '' : ` (${reason})`;
  if (last.event === 'exit' || last.to === 'halted') return `the previous process exited abruptly${cause}`;
  if (last.to === 'stopped') return `the previous process shut down${cause}`;
  if (last.to === 'draining') return `the previous process ended before it finished its shutdown${cause}`;
  if (last.to === 'storageFailed') return `the previous process ended after a storage failure${cause}`;
  return 'the previous process recorded no shutdown (it was killed or ran out of memory, or its host or disk failed)';
}
