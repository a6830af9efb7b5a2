import { closeSync, existsSync, fdatasyncSync, fsyncSync, openSync, readFileSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import type { LogIndex, MemberId, Term } from '../../raft/types.ts';
import { isNonNegativeInteger, parseChecksummedJson, toChecksummedJson } from '../checksummed-json.ts';
import { syncDirectory } from '../durable-file.ts';

/**
 * The guard file is a high-water mark that records the minimum that the log must contain. It is needed because SQLite
 * silently truncates a corrupt log: after one flipped bit, 28 of 100 commits remained. Invariant: the guard is never
 * ahead of the log. It is written after each commit, and is lowered and fsynced before a commit that replaces entries.
 *
 * A rolled-back directory is detected in only three cases: its log is older than the guard or the state, the leader has
 * not changed since, or the peers have seen more starts of the node than it records. The node then catches up before
 * voting or refuses to start. On a full or failing disk it does not restart, and its directory must be emptied.
 */
export interface GuardRecord {
  readonly term: Term;
  readonly votedFor: MemberId | null;
  readonly lastIndex: LogIndex;
  /** The checksum of the entry at `lastIndex`. */
  readonly checksum: number;
}

export type GuardReadResult =
  | { readonly kind: 'absent' }
  | { readonly kind: 'read'; readonly record: GuardRecord; readonly sequence: number; readonly slot: 0 | 1 }
  | { readonly kind: 'damaged' };

/** The two slots are in separate file system pages, so that a torn write can corrupt only one of them. */
const SLOT_STRIDE_BYTES = 4096;
const SLOT_BYTES = 512;

export function readGuard(path: string): GuardReadResult {
  if (!existsSync(path)) return { kind: 'absent' };
  const content = readFileSync(path);
  const first = parseSlot(content, 0);
  const second = parseSlot(content, 1);
  if (first === undefined || second === undefined) return first ?? second ?? { kind: 'damaged' };
  return first.sequence > second.sequence ? first : second;
}

/** Whether both slots are intact. If one is corrupt, it may have held the newer record. */
export function areBothSlotsIntact(path: string): boolean {
  const content = existsSync(path) ? readFileSync(path) : Buffer.alloc(0);
  return parseSlot(content, 0) !== undefined && parseSlot(content, 1) !== undefined;
}

function parseSlot(content: Buffer, slot: 0 | 1): (GuardReadResult & { kind: 'read' }) | undefined {
  const start = slot * SLOT_STRIDE_BYTES;
  const fields = parseChecksummedJson(content.toString('utf8', start, start + SLOT_BYTES));
  if (fields === undefined) return undefined;
  const { sequence, term, votedFor, lastIndex, checksum } = fields;
  if (
    !isNonNegativeInteger(sequence) ||
    !isNonNegativeInteger(term) ||
    !isNonNegativeInteger(lastIndex) ||
    !isNonNegativeInteger(checksum)
  )
    return undefined;
  if (votedFor !== null && typeof votedFor !== 'string') return undefined;
  return { kind: 'read', record: { term, votedFor: votedFor as MemberId | null, lastIndex, checksum }, sequence, slot };
}

export interface GuardFile {
  /** Writes without fsync: the record survives a process crash, but not a power failure. */
  write(record: GuardRecord): void;
  writeSynced(record: GuardRecord): void;
  /** Fsyncs the last write, unless it is already durable. */
  sync(): void;
  close(): void;
}

/** Opens the file, or creates it, and writes `record` durably to both slots. */
export function openGuardFile(path: string, record: GuardRecord): GuardFile {
  const before = readGuard(path);
  const isNew = before.kind === 'absent';
  const handle = openSync(path, isNew ? 'w+' : 'r+', 0o600);
  let sequence = before.kind === 'read' ? before.sequence : 0;
  // Writes never go to the most recently fsynced slot, so one slot is always intact, even after a power failure.
  let syncedSlot: 0 | 1 = before.kind === 'read' ? before.slot : 1;
  let dirty = false;
  const slot = Buffer.alloc(SLOT_BYTES, '\n');

  const write = (next: GuardRecord): void => {
    sequence += 1;
    const text = toChecksummedJson({ sequence, ...next });
    if (Buffer.byteLength(text) >= SLOT_BYTES)
      throw new RangeError(`the guard record exceeds ${SLOT_BYTES} bytes: ${text}`);
    const textBytes = slot.write(text);
    slot.fill(' ', textBytes, SLOT_BYTES - 1);
    const start = (1 - syncedSlot) * SLOT_STRIDE_BYTES;
    if (writeSync(handle, slot, 0, SLOT_BYTES, start) !== SLOT_BYTES) throw new Error('short write to the guard file');
    dirty = true;
  };
  const sync = (): void => {
    if (!dirty) return;
    fdatasyncSync(handle);
    syncedSlot = syncedSlot === 0 ? 1 : 0;
    dirty = false;
  };
  const writeSynced = (next: GuardRecord): void => {
    write(next);
    sync();
  };

  writeSynced(record);
  writeSynced(record);
  if (isNew) {
    fsyncSync(handle);
    syncDirectory(dirname(path));
  }
  return { write, writeSynced, sync, close: () => closeSync(handle) };
}
