import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, nextTurnOf } from '../../clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import { allMemberIds, configurationAt } from '../../raft/membership.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { LogIndex, MemberId } from '../../raft/types.ts';
import { isCorruptionError, type LogStore } from '../../store/log/log-store.ts';
import { withTempDir } from '../../store/own-folder.ts';
import { createPartialSnapshot, type PartialSnapshot } from '../../store/snapshots/file-snapshot-store.ts';
import type { SnapshotStore } from '../../store/snapshots/snapshot-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import { enableWalInHeader } from '../../store/state/projection-copy.ts';
import {
  findRebuildSource,
  quarantineStateFile,
  readLostTasks,
  recordLostTasks,
  snapshotPath,
} from '../../store/state/projection-repair.ts';
import { verifyInBackground } from '../../store/state/projection-verify.ts';
import { openProjection } from '../../store/state/sqlite-projection.ts';
import { type GroupPaths, groupPaths } from '../../store/store-layout.ts';
import type { Scheduler } from '../due/scheduler.ts';
import {
  STATE_ASKED_AGAIN_MS,
  STATE_COPY_AGAIN_MS,
  STATE_LOOKED_AT_MS,
  STATE_PIECE_BYTES,
  STATE_SILENT_MS_MAX,
} from '../limits.ts';
import type { PeerNote, StateAsked, StateTold } from '../log/peer-notes.ts';
import type { NodeParts, StateInUse, StateMender } from '../node-parts.ts';
import { replay } from './replay-log.ts';

/** Repairs the state of a running node. Whatever finds damage in the state waits here until the repair is done. */
export interface NodeMendingOptions
  extends Omit<StateInUse, 'fetch'>,
    Pick<NodeParts, 'projection' | 'stateMender' | 'snapshots' | 'clock' | 'events'> {
  readonly scheduler: Pick<Scheduler, 'stateMended'>;
  readonly send: (to: MemberId, note: PeerNote) => void;
  readonly failed: (error: Error) => void;
}

const NAMED_MAX = 10;

export class Mending {
  readonly #options: NodeMendingOptions;
  readonly #fetching: FetchingState;
  readonly #lending: LendingState;
  #damage: Error | null = null;
  #lacksState = false;

  constructor(options: NodeMendingOptions) {
    this.#options = options;
    const { core } = options.replica;
    const others = (): readonly MemberId[] => allMemberIds(core.configuration).filter((one) => one !== core.self);
    this.#fetching = new FetchingState({ ...options, others });
    this.#lending = new LendingState({ ...options, core });
    options.projection.setRepairHandler((damage) => this.#mend(damage));
  }

  async #mend(damage: Error): Promise<void> {
    const { stateMender, events, scheduler, failed, isStopping } = this.#options;
    if (stateMender === undefined || isStopping()) throw damage;
    this.#damage = damage;
    events.mending(damage);
    try {
      await stateMender.mend({ ...this.#options, fetch: this.#fetch });
    } catch (error) {
      if (!isStopping()) failed(error instanceof Error ? error : new Error(String(error)));
      throw error;
    }
    this.#damage = null;
    this.#lacksState = false;
    scheduler.stateMended();
    events.mending(null, this.#lost);
  }

  #fetch: StateInUse['fetch'] = async (paths, fromIndex, why) => {
    this.#options.events.fetchingState(why);
    this.#lacksState = true;
    return this.#fetching.fetch(paths, fromIndex);
  };

  /** Whether this node still waits for the state of another member. */
  get lacksState(): boolean {
    return this.#lacksState;
  }

  noted(from: MemberId, note: StateAsked | StateTold): void {
    if (note.kind === 'state-told') this.#fetching.told(from, note);
    // Lend nothing while this state is damaged: two members that wait for each other would never ask a third.
    else if (this.#damage === null) void this.#lending.asked(from, note);
  }

  /** Warnings for the operator. */
  get warnings(): readonly string[] {
    const how = this.#lacksState ? 'is being fetched from another member' : 'is being rebuilt';
    const damage = this.#damage === null ? null : `its state is damaged and ${how}: ${this.#damage.message}`;
    return [damage, this.#lost].filter((one) => one !== null);
  }

  get lostTasks(): readonly string[] {
    return this.#options.stateMender?.lostTasks().tasks ?? [];
  }

  get #lost(): string | null {
    const { tasks, file } = this.#options.stateMender?.lostTasks() ?? { tasks: [], file: '' };
    const more = tasks.length > NAMED_MAX ? ` and ${tasks.length - NAMED_MAX} more` : '';
    return tasks.length === 0
      ? null
      : `these tasks are lost, because every copy of them was damaged: ${tasks.slice(0, NAMED_MAX).join(', ')}${more}. Create them again, then delete ${file}`;
  }
}

interface MendingOptions {
  readonly dataDirectory: string;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly clock: Clock;
}

/**
 * A damaged state is not patched. Instead, a new one is built beside it from the last copy and the log, while the node
 * continues to work. When the new state has caught up, applying entries stops for a moment, and the new state replaces
 * the old one at exactly the same entry. So all damage is gone, whether it was in the file, a row, an index or a page.
 *
 * If the last copy is damaged as well, a single node saves what is intact in both. In a cluster, another member has the
 * whole state. A copy from there may be at a later entry than this node has applied, and replaces the old state as a
 * snapshot would.
 */
export function createStateMender({ dataDirectory, log, projection, clock }: MendingOptions): StateMender {
  /**
   * A copy of the damaged state. It is kept as long as there are lost tasks that somebody may still be able to read in
   * it.
   */
  const asItWasIn = (aside: string): string => join(aside, 'damaged.db');

  async function begin(aside: string, { isAlone, fetch }: StateInUse): Promise<void> {
    const { state, partial } = groupPaths(aside);
    try {
      const source = await findRebuildSource(dataDirectory, log.base.index);
      if (source !== null) await copyFile(source, state);
    } catch (error) {
      if (!isCorruptionError(error)) throw error;
      if (!isAlone()) {
        if ((await fetch(groupPaths(aside), log.base.index, error)) === null) throw stopping();
        enableWalInHeader(partial);
        renameSync(partial, state);
        return;
      }
      const asItWas = asItWasIn(aside);
      await projection.copyTo(asItWas, 'unverified');
      const { salvageState } = await import('../rescue/salvaging-state.ts');
      const lost = await salvageState(aside, log, [snapshotPath(dataDirectory), asItWas], clock);
      recordLostTasks(dataDirectory, lost);
      if (lost.length === 0) rmSync(asItWas);
    }
  }

  async function mendIn(aside: string, inUse: StateInUse): Promise<void> {
    const { replica, isStopping } = inUse;
    const { directory, state } = groupPaths(aside);
    mkdirSync(directory);
    await begin(aside, inUse);
    const another = await openProjection({ directory: aside, clock });
    const goOn = (): void => {
      if (isStopping()) throw stopping();
    };
    const catchUp = (): Promise<void> => replay(log, another, replica.appliedIndex, goOn);
    try {
      while (!mayStandAt(replica, another.appliedIndex)) {
        goOn();
        await new Promise<void>((looked) => clock.setTimer(STATE_LOOKED_AT_MS, looked));
      }
      another.attachLog(log);
      await catchUp();
      await replica.whileStill(async () => {
        // A leader can apply an entry that the others have on disk a moment before it is in the leader's own log.
        while (log.lastIndex < replica.appliedIndex) await nextTurnOf(clock);
        await catchUp();
        // Unlike `close`, `flush` reports an error if the state could not be written.
        await another.flush();
        await another.close();
        if (existsSync(asItWasIn(aside))) quarantineStateFile(groupPaths(dataDirectory).state, asItWasIn(aside));
        await projection.replaceWith(state);
        return projection.appliedIndex;
      });
    } finally {
      await another.close({ flush: false });
    }
  }

  const mendOnce = (inUse: StateInUse): Promise<void> =>
    withTempDir(groupPaths(dataDirectory).repairDirPrefix, (aside) => mendIn(aside, inUse));

  return {
    mend: (inUse) =>
      mendOnce(inUse).catch((error: unknown) => {
        if (inUse.isStopping()) throw error;
        // The log may have been compacted past the copy that the first try began with. By now there is a newer copy.
        return mendOnce(inUse);
      }),
    lostTasks: () => readLostTasks(dataDirectory),
  };
}

const stopping = (): Error => new Error('the node is stopping: its next start mends the state');

/**
 * Whether this node may continue with a state of that entry. If the entry is later than those applied here, it must be
 * known to be committed. And if this node leads, the entry must be from before its term, because a leader bases its
 * decisions on what it has applied itself. Otherwise the node has to hand over leadership first.
 */
function mayStandAt({ appliedIndex, core }: StateInUse['replica'], index: LogIndex): boolean {
  if (index <= appliedIndex) return true;
  return index <= core.reportedCommitIndex && (core.leading === null || core.leading.termStartIndex > index);
}

interface FetchingOptions {
  readonly others: () => readonly MemberId[];
  readonly send: (to: MemberId, note: PeerNote) => void;
  readonly clock: Clock;
  readonly isStopping: () => boolean;
}

/**
 * If the state of a member is damaged, and its last copy too, it fetches the whole state from another member. It stays
 * the same member, because its log and its vote are intact. Any member can provide the state, not only a leader: if two
 * of three members are left, they may need this one to elect a leader.
 */
export class FetchingState {
  readonly #options: FetchingOptions;
  #heard: ((from: MemberId, told: StateTold) => void) | null = null;

  constructor(options: FetchingOptions) {
    this.#options = options;
  }

  told(from: MemberId, told: StateTold): void {
    this.#heard?.(from, told);
  }

  /**
   * Resolves when a whole state that is at least as new as `fromIndex` is in `paths.partial`, or to null when the node
   * stops.
   */
  async fetch(paths: GroupPaths, fromIndex: LogIndex): Promise<SnapshotMetadata | null> {
    const { others, isStopping } = this.#options;
    const partial = createPartialSnapshot(paths);
    for (let tries = 0; !isStopping(); tries += 1) {
      const members = others();
      const from = members[tries % members.length];
      const head = from === undefined ? null : await this.#fetchFrom(from, partial, fromIndex);
      if (head !== null && (await isWhole(paths.partial, head.index))) return head;
      if (head !== null) partial.discard();
      if (from === undefined) await this.#rest();
    }
    return null;
  }

  /** Resolves to null if that member does not answer for too long. */
  async #fetchFrom(from: MemberId, partial: PartialSnapshot, fromIndex: LogIndex): Promise<SnapshotMetadata | null> {
    const { clock, isStopping } = this.#options;
    let snapshotId: string | null = null;
    let offset = 0;
    let heardAtMs = clock.monotonicMs();
    while (!isStopping() && clock.monotonicMs() - heardAtMs < STATE_SILENT_MS_MAX) {
      const told = await this.#ask(from, { kind: 'state-asked', snapshotId, offset, fromIndex });
      if (told === null) continue;
      heardAtMs = clock.monotonicMs();
      if (told.piece === null) {
        await this.#rest();
        continue;
      }
      const { head, data, checksum } = told.piece;
      snapshotId = head.snapshotId;
      offset = await partial.write(head, told.piece.offset, { data: Buffer.from(data, 'base64'), checksum });
      if (offset === head.bytes) return head;
    }
    return null;
  }

  #rest(): Promise<void> {
    return new Promise((rested) => this.#options.clock.setTimer(STATE_ASKED_AGAIN_MS, rested));
  }

  /** Resolves to null if no answer comes soon. */
  #ask(member: MemberId, note: PeerNote): Promise<StateTold | null> {
    const { send, clock } = this.#options;
    return new Promise((resolve) => {
      const timer = clock.setTimer(STATE_ASKED_AGAIN_MS, () => settle(null));
      const settle = (told: StateTold | null): void => {
        timer.cancel();
        this.#heard = null;
        resolve(told);
      };
      this.#heard = (from, told) => {
        if (from === member) settle(told);
      };
      send(member, note);
    });
  }
}

async function isWhole(file: string, index: LogIndex): Promise<boolean> {
  try {
    const checked = await verifyInBackground(file, undefined, true);
    return checked.isIntact && checked.appliedIndex === index;
  } catch {
    return false;
  }
}

interface LendingOptions {
  readonly core: RaftCore;
  readonly snapshots: Pick<SnapshotStore, 'make' | 'read'>;
  readonly clock: Clock;
  readonly send: (to: MemberId, note: PeerNote) => void;
}

/** Gives a copy of this node's state, one piece at a time, to a member that has no whole one left. */
class LendingState {
  readonly #options: LendingOptions;
  #copy: SnapshotMetadata | null = null;
  #isMaking = false;
  #notBeforeMs = 0;

  constructor(options: LendingOptions) {
    this.#options = options;
  }

  async asked(from: MemberId, { snapshotId, offset, fromIndex }: StateAsked): Promise<void> {
    const { core, snapshots, clock, send } = this.#options;
    // Do not answer. The other member then asks somebody else.
    if (!allMemberIds(core.configuration).includes(from) || core.appliedIndex < fromIndex) return;
    const head = this.#copy;
    if (head !== null && head.index >= fromIndex) {
      const at = head.snapshotId === snapshotId ? offset : 0;
      const piece = await snapshots.read(head.snapshotId, at, STATE_PIECE_BYTES).catch(() => null);
      if (piece !== null) {
        const data = Buffer.from(piece.data).toString('base64');
        send(from, { kind: 'state-told', piece: { head, offset: at, data, checksum: piece.checksum } });
        return;
      }
    }
    if (!this.#isMaking && clock.monotonicMs() < this.#notBeforeMs) return;
    send(from, { kind: 'state-told', piece: null });
    if (!this.#isMaking) await this.#make();
  }

  async #make(): Promise<void> {
    const { core, snapshots, clock } = this.#options;
    this.#isMaking = true;
    try {
      const copy = await snapshots.make();
      this.#copy = { ...copy, configuration: configurationOf(core, copy.index) };
    } catch {
      // Most likely there is no space. Or this state is damaged too, and is being repaired.
      this.#notBeforeMs = clock.monotonicMs() + STATE_COPY_AGAIN_MS;
    } finally {
      this.#isMaking = false;
    }
  }
}

function configurationOf({ configurations }: RaftCore, index: LogIndex): SnapshotMetadata['configuration'] {
  const placed = configurationAt(configurations, index);
  if (placed === undefined) throw new Error(`the log was compacted past the copy of entry ${index}`);
  return placed.configuration;
}
