import type { StepEffects } from './effects.ts';
import { commitTo, finishRecovery } from './follower.ts';
import type { MessageOf, SnapshotMetadata } from './messages.ts';
import type { InputOf } from './ports.ts';
import { resetTo, termAt } from './raft-log.ts';
import type { MemberId } from './types.ts';

/**
 * The follower's side of InstallSnapshot (paper §7). Chunks are written as they arrive, but only the complete snapshot
 * takes effect.
 */

export function onSnapshotChunk(ctx: StepEffects, message: MessageOf<'snapshot-chunk'>): void {
  const { core } = ctx;
  const { head, offset, data, checksum, from } = message;
  if (core.receiving?.installing === true || skipIfAlreadyInLog(ctx, head, from)) return;
  if (core.receiving?.head.snapshotId !== head.snapshotId) {
    core.receiving = { head, from, writtenOffset: 0, acceptedOffset: 0, pendingWrites: 0, installing: false };
  }
  const { receiving } = core;
  if (receiving === null) return;
  receiving.from = from;
  if (offset !== receiving.acceptedOffset || offset + data.length > head.bytes) {
    ctx.send(from, { type: 'snapshot-received', snapshotId: head.snapshotId, offset: receiving.writtenOffset });
    return;
  }
  receiving.acceptedOffset += data.length;
  receiving.pendingWrites += 1;
  ctx.emit({ type: 'write-snapshot', head, offset, data, checksum });
}

/**
 * If the log already has the snapshot's last entry, it has all earlier entries too (Log Matching). In that case,
 * commits through that entry, acknowledges it and returns true, so that the snapshot is skipped.
 */
function skipIfAlreadyInLog(ctx: StepEffects, head: SnapshotMetadata, from: MemberId): boolean {
  const { core } = ctx;
  if (head.index > core.commitIndex && termAt(core.log, head.index) !== head.term) return false;
  core.receiving = null;
  if (head.index > core.commitIndex) commitTo(ctx, head.index);
  ctx.sendWhenDurable(from, { type: 'appended', matchIndex: core.commitIndex });
  return true;
}

export function onSnapshotWritten(ctx: StepEffects, { snapshotId, offset }: InputOf<'snapshot-written'>): void {
  const { receiving } = ctx.core;
  if (receiving?.head.snapshotId !== snapshotId || receiving.installing) return;
  receiving.pendingWrites = Math.max(0, receiving.pendingWrites - 1);
  // The disk may have rejected a chunk, or still have chunks from before a restart. Its offset therefore counts once all
  // writes have completed. Otherwise the next chunk would never be accepted.
  if (receiving.pendingWrites === 0) receiving.acceptedOffset = offset;
  else receiving.acceptedOffset = Math.max(receiving.acceptedOffset, offset);
  receiving.writtenOffset = offset;
  if (offset < receiving.head.bytes) {
    ctx.send(receiving.from, { type: 'snapshot-received', snapshotId, offset });
    return;
  }
  // Appends from another leader may have passed the snapshot in the meantime. The snapshot must not replace entries
  // that this node has since acknowledged.
  if (skipIfAlreadyInLog(ctx, receiving.head, receiving.from)) return;
  receiving.installing = true;
  ctx.emit({ type: 'install-snapshot', head: receiving.head });
}

/** Resets the log to start at the installed snapshot. The discarded entries were either older or never committed. */
export function onSnapshotInstalled(ctx: StepEffects, { snapshotId }: InputOf<'snapshot-installed'>): void {
  const { core } = ctx;
  const { receiving } = core;
  if (receiving?.head.snapshotId !== snapshotId) return;
  core.receiving = null;
  const { index, term, configuration } = receiving.head;
  resetTo(core.log, { index, term });
  core.durableIndex = index;
  for (const persist of core.pendingWrites) persist.lastIndex = index;
  core.commitIndex = index;
  core.reportedCommitIndex = index;
  core.appliedIndex = index;
  ctx.adoptFromSnapshot(index, configuration);
  core.matched = { term: ctx.term, index };
  finishRecovery(ctx);
  if (ctx.leader !== null) ctx.sendWhenDurable(ctx.leader, { type: 'appended', matchIndex: index });
}

/**
 * Reports a corrupt snapshot to the leader. If the report is lost, the leader finds out when it resends the last chunk,
 * because this node no longer has any chunks.
 */
export function onSnapshotRejected(ctx: StepEffects, { snapshotId }: InputOf<'snapshot-refused'>): void {
  const { core } = ctx;
  const { receiving } = core;
  if (receiving?.head.snapshotId !== snapshotId) return;
  core.receiving = null;
  ctx.send(receiving.from, { type: 'snapshot-received', snapshotId, offset: 0, refused: true });
}
