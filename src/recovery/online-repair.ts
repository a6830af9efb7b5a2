import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, waitForNextTurn } from '../clock.ts';
import type { NodeDeps, RepairContext, StateRepairer } from '../node/dependencies.ts';
import type { RaftCore } from '../raft/core.ts';
import { allMemberIds, configurationAt } from '../raft/membership.ts';
import type { SnapshotMetadata } from '../raft/messages.ts';
import type { LogIndex, MemberId } from '../raft/types.ts';
import type { RpcMessage, StateChunkRequest, StateChunkResponse } from '../rpc/messages.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import { isCorruptionError, type LogStore } from '../store/log/log-store.ts';
import { createPartialSnapshot, type PartialSnapshot } from '../store/snapshots/file-snapshot-store.ts';
import type { SnapshotStore } from '../store/snapshots/snapshot-store.ts';
import type { Projection } from '../store/state/projection.ts';
import { enableWalInHeader } from '../store/state/projection-copy.ts';
import {
  findRebuildSource,
  quarantineStateFile,
  readLostTasks,
  recordLostTasks,
  snapshotPath,
} from '../store/state/projection-repair.ts';
import { verifyInBackground } from '../store/state/projection-verify.ts';
import { openProjection } from '../store/state/sqlite-projection.ts';
import { type GroupPaths, groupPaths } from '../store/store-layout.ts';
import { withTempDir } from '../store/temp-dir.ts';
import {
  STATE_CHUNK_BYTES,
  STATE_COPY_RETRY_MS,
  STATE_REPAIR_POLL_INTERVAL_MS,
  STATE_TRANSFER_RETRY_MS,
  STATE_TRANSFER_TIMEOUT_MS,
} from './limits.ts';
import { replayLog } from './replay-log.ts';

/**
 * Online repair of a running node's state. Any operation that hits corruption in the state blocks until the repair is
 * complete.
 */
export interface StateRepairOptions
  extends Omit<RepairContext, 'fetch'>,
    Pick<NodeDeps, 'projection' | 'stateRepairer' | 'snapshots' | 'clock' | 'events'> {
  readonly scheduler: Pick<Scheduler, 'onStateRepaired'>;
  readonly send: (to: MemberId, message: RpcMessage) => void;
  readonly failed: (error: Error) => void;
}

const LISTED_TASKS_MAX = 10;

export class StateRepair {
  readonly #options: StateRepairOptions;
  readonly #fetcher: StateFetcher;
  readonly #provider: StateProvider;
  #corruption: Error | null = null;
  #lacksState = false;

  constructor(options: StateRepairOptions) {
    this.#options = options;
    const { core } = options.replica;
    const others = (): readonly MemberId[] => allMemberIds(core.configuration).filter((one) => one !== core.self);
    this.#fetcher = new StateFetcher({ ...options, others });
    this.#provider = new StateProvider({ ...options, core });
    options.projection.setRepairHandler((corruption) => this.#repair(corruption));
  }

  async #repair(corruption: Error): Promise<void> {
    const { stateRepairer, events, scheduler, failed, isStopping } = this.#options;
    if (stateRepairer === undefined || isStopping()) throw corruption;
    this.#corruption = corruption;
    events.stateRepair(corruption);
    try {
      await stateRepairer.repair({ ...this.#options, fetch: this.#fetch });
    } catch (error) {
      if (!isStopping()) failed(error instanceof Error ? error : new Error(String(error)));
      throw error;
    }
    this.#corruption = null;
    this.#lacksState = false;
    scheduler.onStateRepaired();
    events.stateRepair(null, this.#lostTasksWarning);
  }

  #fetch: RepairContext['fetch'] = async (paths, fromIndex, why) => {
    this.#options.events.fetchingState(why);
    this.#lacksState = true;
    return this.#fetcher.fetch(paths, fromIndex);
  };

  /** Whether this node is still waiting for another member's state. */
  get lacksState(): boolean {
    return this.#lacksState;
  }

  handleMessage(from: MemberId, message: StateChunkRequest | StateChunkResponse): void {
    if (message.kind === 'state-told') this.#fetcher.handleResponse(from, message);
    // Do not serve requests while this state is corrupt: two members that wait for each other would never try a third.
    else if (this.#corruption === null) void this.#provider.handleRequest(from, message);
  }

  /** Warnings for the operator. */
  get warnings(): readonly string[] {
    const how = this.#lacksState ? 'is being fetched from another member' : 'is being rebuilt';
    const corruption =
      this.#corruption === null ? null : `its state is corrupt and ${how}: ${this.#corruption.message}`;
    return [corruption, this.#lostTasksWarning].filter((one) => one !== null);
  }

  get lostTasks(): readonly string[] {
    return this.#options.stateRepairer?.lostTasks().tasks ?? [];
  }

  get #lostTasksWarning(): string | null {
    const { tasks, file } = this.#options.stateRepairer?.lostTasks() ?? { tasks: [], file: '' };
    const more = tasks.length > LISTED_TASKS_MAX ? ` and ${tasks.length - LISTED_TASKS_MAX} more` : '';
    return tasks.length === 0
      ? null
      : `these tasks are lost, because every copy of them was corrupt: ${tasks.slice(0, LISTED_TASKS_MAX).join(', ')}${more}. Create them again, then delete ${file}`;
  }
}

interface StateRepairerOptions {
  readonly dataDirectory: string;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly clock: Clock;
}

/**
 * Repairs a corrupt state by rebuilding it, never by patching. A new state is built next to it from the last snapshot
 * and the log while the node keeps working. Once the new state has caught up, applying pauses briefly, and the new
 * state replaces the old at exactly the same entry. This removes all corruption, whether in the file, a row, an index
 * or a page.
 *
 * If the last snapshot is corrupt too, a single node salvages what is intact in either. A cluster member fetches an
 * intact state from a peer. That state may be ahead of this node's applied index, and replaces the old one as a Raft
 * snapshot would.
 */
export function createStateRepairer({ dataDirectory, log, projection, clock }: StateRepairerOptions): StateRepairer {
  /**
   * The path of a copy of the corrupt state. It is retained if tasks were lost, because an operator may still recover
   * them from it.
   */
  const corruptCopyPath = (workDir: string): string => join(workDir, 'damaged.db');

  async function prepareBaseState(workDir: string, { isSingleNode, fetch }: RepairContext): Promise<void> {
    const { state, partial } = groupPaths(workDir);
    try {
      const source = await findRebuildSource(dataDirectory, log.base.index);
      if (source !== null) await copyFile(source, state);
    } catch (error) {
      if (!isCorruptionError(error)) throw error;
      if (!isSingleNode()) {
        if ((await fetch(groupPaths(workDir), log.base.index, error)) === null) throw stoppingError();
        enableWalInHeader(partial);
        renameSync(partial, state);
        return;
      }
      const corruptCopy = corruptCopyPath(workDir);
      await projection.copyTo(corruptCopy, 'unverified');
      const { salvageState } = await import('./salvage/salvage-state.ts');
      const lost = await salvageState(workDir, log, [snapshotPath(dataDirectory), corruptCopy], clock);
      recordLostTasks(dataDirectory, lost);
      if (lost.length === 0) rmSync(corruptCopy);
    }
  }

  async function repairIn(workDir: string, context: RepairContext): Promise<void> {
    const { replica, isStopping } = context;
    const { directory, state } = groupPaths(workDir);
    mkdirSync(directory);
    await prepareBaseState(workDir, context);
    const rebuilt = await openProjection({ directory: workDir, clock });
    const throwIfStopping = (): void => {
      if (isStopping()) throw stoppingError();
    };
    const catchUp = (): Promise<void> => replayLog(log, rebuilt, replica.appliedIndex, throwIfStopping);
    try {
      while (!canResumeAt(replica, rebuilt.appliedIndex)) {
        throwIfStopping();
        await new Promise<void>((resolve) => clock.setTimer(STATE_REPAIR_POLL_INTERVAL_MS, resolve));
      }
      rebuilt.attachLog(log);
      await catchUp();
      await replica.pauseApplyingWhile(async () => {
        // A leader can apply an entry that its followers have persisted shortly before it is in the leader's own log.
        while (log.lastIndex < replica.appliedIndex) await waitForNextTurn(clock);
        await catchUp();
        // Unlike `close`, `flush` reports an error if the state could not be written.
        await rebuilt.flush();
        await rebuilt.close();
        if (existsSync(corruptCopyPath(workDir)))
          quarantineStateFile(groupPaths(dataDirectory).state, corruptCopyPath(workDir));
        await projection.replaceWith(state);
        return projection.appliedIndex;
      });
    } finally {
      await rebuilt.close({ flush: false });
    }
  }

  const repairOnce = (context: RepairContext): Promise<void> =>
    withTempDir(groupPaths(dataDirectory).repairDirPrefix, (workDir) => repairIn(workDir, context));

  return {
    repair: (context) =>
      repairOnce(context).catch((error: unknown) => {
        if (context.isStopping()) throw error;
        // The log may have been compacted past the snapshot that the first attempt used. A newer snapshot exists by
        // now.
        return repairOnce(context);
      }),
    lostTasks: () => readLostTasks(dataDirectory),
  };
}

const stoppingError = (): Error => new Error('the node is stopping: its next start repairs the state');

/**
 * Whether this node may continue with a state at `index`. An index beyond the applied one must be known to be
 * committed. On a leader it must also precede the current term, because a leader decides based on what it has applied
 * itself. Otherwise the node must transfer leadership first.
 */
function canResumeAt({ appliedIndex, core }: RepairContext['replica'], index: LogIndex): boolean {
  if (index <= appliedIndex) return true;
  return index <= core.reportedCommitIndex && (core.leading === null || core.leading.termStartIndex > index);
}

interface StateFetcherOptions {
  readonly others: () => readonly MemberId[];
  readonly send: (to: MemberId, message: RpcMessage) => void;
  readonly clock: Clock;
  readonly isStopping: () => boolean;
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

  handleResponse(from: MemberId, handleResponse: StateChunkResponse): void {
    this.#onResponse?.(from, handleResponse);
  }

  /**
   * Resolves when `paths.partial` holds an intact state at `fromIndex` or later. Resolves to null if the node stops
   * first.
   */
  async fetch(paths: GroupPaths, fromIndex: LogIndex): Promise<SnapshotMetadata | null> {
    const { others, isStopping } = this.#options;
    const partial = createPartialSnapshot(paths);
    for (let attempts = 0; !isStopping(); attempts += 1) {
      const members = others();
      const from = members[attempts % members.length];
      const head = from === undefined ? null : await this.#fetchFrom(from, partial, fromIndex);
      if (head !== null && (await isSnapshotIntact(paths.partial, head.index))) return head;
      if (head !== null) partial.discard();
      if (from === undefined) await this.#sleep();
    }
    return null;
  }

  /** Fetches the state from one member. Resolves to null if that member stops responding. */
  async #fetchFrom(from: MemberId, partial: PartialSnapshot, fromIndex: LogIndex): Promise<SnapshotMetadata | null> {
    const { clock, isStopping } = this.#options;
    let snapshotId: string | null = null;
    let offset = 0;
    let lastResponseAtMs = clock.monotonicMs();
    while (!isStopping() && clock.monotonicMs() - lastResponseAtMs < STATE_TRANSFER_TIMEOUT_MS) {
      const response = await this.#request(from, { kind: 'state-asked', snapshotId, offset, fromIndex });
      if (response === null) continue;
      lastResponseAtMs = clock.monotonicMs();
      if (response.piece === null) {
        await this.#sleep();
        continue;
      }
      const { head, data, checksum } = response.piece;
      snapshotId = head.snapshotId;
      offset = await partial.write(head, response.piece.offset, { data: Buffer.from(data, 'base64'), checksum });
      if (offset === head.bytes) return head;
    }
    return null;
  }

  #sleep(): Promise<void> {
    return new Promise((resolve) => this.#options.clock.setTimer(STATE_TRANSFER_RETRY_MS, resolve));
  }

  /** Sends one request. Resolves to null on timeout. */
  #request(member: MemberId, message: RpcMessage): Promise<StateChunkResponse | null> {
    const { send, clock } = this.#options;
    return new Promise((resolve) => {
      const timer = clock.setTimer(STATE_TRANSFER_RETRY_MS, () => settle(null));
      const settle = (response: StateChunkResponse | null): void => {
        timer.cancel();
        this.#onResponse = null;
        resolve(response);
      };
      this.#onResponse = (from, response) => {
        if (from === member) settle(response);
      };
      send(member, message);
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

interface StateProviderOptions {
  readonly core: RaftCore;
  readonly snapshots: Pick<SnapshotStore, 'make' | 'read'>;
  readonly clock: Clock;
  readonly send: (to: MemberId, message: RpcMessage) => void;
}

/**
 * State transfer, sending side. Serves a snapshot of this node's state in chunks to a member that has no intact state.
 */
class StateProvider {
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
        send(from, { kind: 'state-told', piece: { head, offset: at, data, checksum: piece.checksum } });
        return;
      }
    }
    if (!this.#isSnapshotting && clock.monotonicMs() < this.#notBeforeMs) return;
    send(from, { kind: 'state-told', piece: null });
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
