import { createHostedActor, type MachineHost, runToCompletion, trackSteps } from '../../../machines/host.ts';
import { stateTransferMachine } from '../../../machines/state-transfer.ts';
import { type Clock, sleep } from '../../lib/base/clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import { allMemberIds, configurationAt } from '../../raft/membership.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { LogIndex, MemberId } from '../../raft/types.ts';
import { createPartialSnapshot, type PartialSnapshot } from '../../store/snapshots/file-snapshot-store.ts';
import type { SnapshotStore } from '../../store/snapshots/snapshot-store.ts';
import { verifyInBackground } from '../../store/state/projection-verify.ts';
import type { GroupPaths } from '../../store/store-layout.ts';
import type { NodeContext } from '../replication/node-context.ts';
import { RPC_KINDS, type RpcMessage, type StateChunkRequest, type StateChunkResponse } from '../rpc/messages.ts';
import {
  STATE_CHUNK_BYTES,
  STATE_COPY_RETRY_MS,
  STATE_TRANSFER_FIRST_TRIES,
  STATE_TRANSFER_LATER_TRIES,
  STATE_TRANSFER_RETRY_MS,
  STATE_TRANSFER_RETRY_MS_MAX,
} from './limits.ts';

interface StateFetcherOptions {
  readonly others: () => readonly MemberId[];
  readonly send: (to: MemberId, message: RpcMessage) => void;
  readonly clock: Clock;
  readonly machineHost: MachineHost;
}

/**
 * State transfer, receiving side. A member whose state and last snapshot are both corrupt fetches the state from a
 * peer. It keeps its membership, because its log and its vote are intact. Any member can provide the state, not only
 * the leader: if two of three members remain, they may need this one to elect a leader.
 */
export class StateFetcher {
  readonly #options: StateFetcherOptions;
  #onResponse: ((from: MemberId, response: StateChunkResponse) => void) | null = null;

  constructor(options: StateFetcherOptions) {
    this.#options = options;
  }

  handleResponse(from: MemberId, response: StateChunkResponse): void {
    this.#onResponse?.(from, response);
  }

  /**
   * Resolves when `paths.partial` holds an intact state at `fromIndex` or later (`machines/state-transfer.ts`). Resolves
   * to null if `stopSignal` aborts first.
   */
  async fetch(paths: GroupPaths, fromIndex: LogIndex, stopSignal: AbortSignal): Promise<SnapshotMetadata | null> {
    const { others, clock, machineHost } = this.#options;
    const partial = createPartialSnapshot(paths);
    let attempts = 0;
    let head: SnapshotMetadata | null = null;
    const { step, settled } = trackSteps();
    const machine = stateTransferMachine.provide({
      actors: {
        downloadFromNextPeer: step(async (signal) => {
          const members = others();
          const from = members[attempts++ % members.length];
          if (from === undefined) await sleep(clock, STATE_TRANSFER_RETRY_MS, signal);
          head = from === undefined ? null : await this.#download(from, partial, fromIndex, signal);
          return head !== null;
        }),
        verifyDownload: step(async () => head !== null && isSnapshotIntact(paths.partial, head.index)),
      },
      actions: { discardDownload: () => partial.discard() },
    });
    const transfer = createHostedActor(machine, machineHost);
    await runToCompletion(transfer, stopSignal);
    await settled();
    return transfer.getSnapshot().matches('complete') ? head : null;
  }

  /** Downloads the state from one member. Resolves to null if that member stops responding. */
  async #download(
    from: MemberId,
    partial: PartialSnapshot,
    fromIndex: LogIndex,
    signal: AbortSignal,
  ): Promise<SnapshotMetadata | null> {
    const { clock } = this.#options;
    let snapshotId: string | null = null;
    let offset = 0;
    let timeoutMs = STATE_TRANSFER_RETRY_MS;
    let triesLeft = STATE_TRANSFER_FIRST_TRIES;
    while (!signal.aborted && triesLeft > 0) {
      const request: StateChunkRequest = { kind: RPC_KINDS.stateChunkRequest, snapshotId, offset, fromIndex };
      const sentAtMs = clock.monotonicMs();
      const response = await this.#request(from, request, Math.min(timeoutMs, STATE_TRANSFER_RETRY_MS_MAX), signal);
      if (response === null || signal.aborted) {
        triesLeft -= 1;
        timeoutMs *= 2;
        continue;
      }
      // The response to a repeated request does not show the round-trip time (Karn's algorithm).
      if (triesLeft === STATE_TRANSFER_LATER_TRIES)
        timeoutMs = Math.max(STATE_TRANSFER_RETRY_MS, 2 * (clock.monotonicMs() - sentAtMs));
      triesLeft = STATE_TRANSFER_LATER_TRIES;
      if (response.piece === null) {
        await sleep(clock, STATE_TRANSFER_RETRY_MS, signal);
        continue;
      }
      const { head, data, checksum } = response.piece;
      snapshotId = head.snapshotId;
      offset = await partial.write(head, response.piece.offset, { data: Buffer.from(data, 'base64'), checksum });
      if (offset === head.bytes) return head;
    }
    return null;
  }

  /** Sends one request. Resolves to null on timeout or abort. */
  #request(
    member: MemberId,
    request: StateChunkRequest,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<StateChunkResponse | null> {
    const { send, clock } = this.#options;
    return new Promise((resolve) => {
      const giveUp = (): void => settle(null);
      const timer = clock.setTimer(timeoutMs, giveUp);
      signal.addEventListener('abort', giveUp);
      const settle = (response: StateChunkResponse | null): void => {
        timer.cancel();
        signal.removeEventListener('abort', giveUp);
        this.#onResponse = null;
        resolve(response);
      };
      this.#onResponse = (from, response) => {
        // If a late duplicate caused another request, every further chunk would be sent twice.
        const { piece } = response;
        const isDuplicate = piece?.head.snapshotId === request.snapshotId && piece.offset !== request.offset;
        if (from === member && !isDuplicate) settle(response);
      };
      send(member, request);
    });
  }
}

async function isSnapshotIntact(file: string, index: LogIndex): Promise<boolean> {
  try {
    const checked = await verifyInBackground(file, undefined, true);
    return checked.isIntact && checked.appliedIndex === index;
  } catch {
    return false;
  }
}

interface StateProviderOptions extends Pick<NodeContext, 'core' | 'clock'> {
  readonly snapshots: Pick<SnapshotStore, 'make' | 'read'>;
  readonly send: (to: MemberId, message: RpcMessage) => void;
}

/**
 * State transfer, sending side. Serves a snapshot of this node's state in chunks to a member that has no intact state.
 */
export class StateProvider {
  readonly #options: StateProviderOptions;
  #snapshot: SnapshotMetadata | null = null;
  #isSnapshotting = false;
  #notBeforeMs = 0;

  constructor(options: StateProviderOptions) {
    this.#options = options;
  }

  async handleRequest(from: MemberId, { snapshotId, offset, fromIndex }: StateChunkRequest): Promise<void> {
    const { core, snapshots, clock, send } = this.#options;
    // Do not respond. The requester then tries another member.
    if (!allMemberIds(core.configuration).includes(from) || core.appliedIndex < fromIndex) return;
    const head = this.#snapshot;
    if (head !== null && head.index >= fromIndex) {
      const at = head.snapshotId === snapshotId ? offset : 0;
      const piece = await snapshots.read(head.snapshotId, at, STATE_CHUNK_BYTES).catch(() => null);
      if (piece !== null) {
        const data = Buffer.from(piece.data).toString('base64');
        send(from, { kind: RPC_KINDS.stateChunkResponse, piece: { head, offset: at, data, checksum: piece.checksum } });
        return;
      }
    }
    if (!this.#isSnapshotting && clock.monotonicMs() < this.#notBeforeMs) return;
    send(from, { kind: RPC_KINDS.stateChunkResponse, piece: null });
    if (!this.#isSnapshotting) await this.#takeSnapshot();
  }

  async #takeSnapshot(): Promise<void> {
    const { core, snapshots, clock } = this.#options;
    this.#isSnapshotting = true;
    try {
      const snapshot = await snapshots.make();
      this.#snapshot = { ...snapshot, configuration: configurationOf(core, snapshot.index) };
    } catch {
      // Most likely the disk is full, or this state is also corrupt and being repaired.
      this.#notBeforeMs = clock.monotonicMs() + STATE_COPY_RETRY_MS;
    } finally {
      this.#isSnapshotting = false;
    }
  }
}

function configurationOf({ configurations }: RaftCore, index: LogIndex): SnapshotMetadata['configuration'] {
  const found = configurationAt(configurations, index);
  if (found === undefined) throw new Error(`the log was compacted past the snapshot at entry ${index}`);
  return found.configuration;
}
