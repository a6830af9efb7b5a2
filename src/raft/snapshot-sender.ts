import type { LeaderState } from './core.ts';
import type { StepEffects } from './effects.ts';
import { SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNKS_IN_FLIGHT, SNAPSHOT_RETRY_MS } from './limits.ts';
import { configurationAt } from './membership.ts';
import type { MessageOf } from './messages.ts';
import type { InputOf } from './ports.ts';
import { becomeProbe, recordContact, type SnapshotProgress } from './progress.ts';
import type { MemberId } from './types.ts';

/**
 * The leader's side of InstallSnapshot (paper §7). It sends a few chunks at a time, resuming from the receiver's
 * offset.
 */

export function onSnapshotCreated(ctx: StepEffects, leading: LeaderState, { head }: InputOf<'snapshot-made'>): void {
  const placed = head === null ? undefined : configurationAt(ctx.core.configurations, head.index);
  if (head === null || placed === undefined) {
    leading.snapshotRetryAtMs = ctx.nowMs + SNAPSHOT_RETRY_MS;
    return;
  }
  leading.snapshotRetryAtMs = 0;
  leading.snapshot = { ...head, configuration: placed.configuration };
}

/** Requests the next chunks from disk through the driver. */
export function sendSnapshot(ctx: StepEffects, to: MemberId, progress: SnapshotProgress): void {
  const { snapshotId, bytes } = progress.head;
  while (progress.chunksInFlight < SNAPSHOT_CHUNKS_IN_FLIGHT && progress.requestedOffset < bytes) {
    const offset = progress.requestedOffset;
    const maxBytes = Math.min(SNAPSHOT_CHUNK_BYTES, bytes - offset);
    progress.requestedOffset += maxBytes;
    progress.chunksInFlight += 1;
    ctx.emit({ type: 'read-snapshot', to, snapshotId, offset, maxBytes });
  }
}

export function onSnapshotRead(ctx: StepEffects, leading: LeaderState, input: InputOf<'snapshot-read'>): void {
  const { to, snapshotId, offset, piece } = input;
  const progress = leading.peers.get(to);
  const head = progress?.snapshot?.head;
  if (progress === undefined || head?.snapshotId !== snapshotId) return;
  if (piece === null) {
    if (leading.snapshot?.snapshotId === snapshotId) leading.snapshot = null;
    becomeProbe(progress, progress.matchIndex + 1);
    return;
  }
  ctx.send(to, { type: 'snapshot-chunk', head, offset, ...piece });
  progress.waitingSinceMs ??= ctx.nowMs;
}

export function onSnapshotReceived(
  ctx: StepEffects,
  leading: LeaderState,
  message: MessageOf<'snapshot-received'>,
): void {
  const progress = leading.peers.get(message.from);
  if (progress === undefined) return;
  recordContact(progress, ctx.nowMs);
  const { snapshot } = progress;
  if (snapshot?.head.snapshotId !== message.snapshotId || message.offset > snapshot.head.bytes) return;
  if (message.refused === true) {
    // Either the snapshot or the receiver's disk is corrupt. Other peers finish their current transfer. A new snapshot
    // is created only after a delay, so that a receiver with a bad disk cannot trigger snapshots continuously.
    if (leading.snapshot?.snapshotId === message.snapshotId) {
      leading.snapshot = null;
      leading.snapshotRetryAtMs = Math.max(leading.snapshotRetryAtMs, ctx.nowMs + SNAPSHOT_RETRY_MS);
    }
    becomeProbe(progress, progress.matchIndex + 1);
    return;
  }
  snapshot.chunksInFlight = Math.max(0, snapshot.chunksInFlight - 1);
  if (message.offset === snapshot.ackedOffset) return;
  if (message.offset < snapshot.ackedOffset) {
    // The receiver's offset decreased because it restarted. If this is merely a late response, a few chunks are sent
    // twice.
    snapshot.ackedOffset = message.offset;
    resendSnapshot(snapshot);
    return;
  }
  snapshot.ackedOffset = message.offset;
  // Skip chunks that the receiver already had from an earlier transfer.
  snapshot.requestedOffset = Math.max(snapshot.requestedOffset, message.offset);
  // The final response comes only after the snapshot is installed, which takes time.
  progress.waitingSinceMs = ctx.nowMs;
}

/** Presumes the in-flight chunks lost, and resumes from the last offset that the receiver acknowledged. */
export function resendSnapshot(snapshot: SnapshotProgress): void {
  snapshot.chunksInFlight = 0;
  snapshot.requestedOffset = Math.min(snapshot.ackedOffset, snapshot.head.bytes - 1);
}
