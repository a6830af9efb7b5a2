import type { Actor } from 'xstate';
import { createHostedActor, runToCompletion, trackSteps } from '../../../machines/host.ts';
import { stateRepairMachine } from '../../../machines/state-repair.ts';
import { allMemberIds } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';
import type { SnapshotStore } from '../../store/snapshots/snapshot-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { NodeContext } from '../replication/node-context.ts';
import { RPC_KINDS, type RpcMessage, type StateChunkRequest, type StateChunkResponse } from '../rpc/messages.ts';
import type { RecoveryEvents } from './events.ts';
import type { StateRepairer } from './repair-workspace.ts';
import { StateFetcher, StateProvider } from './state-transfer.ts';

export interface StateRepairOptions
  extends Pick<NodeContext, 'replica' | 'clock' | 'machineHost' | 'stopSignal' | 'isSingleNode' | 'failed'> {
  readonly projection: Pick<Projection, 'setRepairHandler'>;
  readonly stateRepairer: StateRepairer | undefined;
  readonly snapshots: Pick<SnapshotStore, 'make' | 'read'>;
  readonly events: Pick<RecoveryEvents, 'stateRepair' | 'fetchingState'>;
  readonly send: (to: MemberId, message: RpcMessage) => void;
}

const LISTED_TASKS_MAX = 10;

/**
 * Online repair of a running node's state (`machines/state-repair.ts`). Any operation that hits corruption in the state
 * blocks until the repair is complete.
 */
export class StateRepair {
  readonly #options: StateRepairOptions;
  readonly #fetcher: StateFetcher;
  readonly #provider: StateProvider;
  /** The latest attempt, with the corruption that caused it. Null while the state is intact. */
  #repair: {
    readonly corruption: Error;
    readonly followsFetch: boolean;
    readonly actor: Actor<typeof stateRepairMachine>;
  } | null = null;

  constructor(options: StateRepairOptions) {
    const { replica, snapshots, clock, machineHost, send } = options;
    const { core } = replica;
    const others = (): readonly MemberId[] => allMemberIds(core.configuration).filter((one) => one !== core.self);
    this.#options = options;
    this.#fetcher = new StateFetcher({ others, send, clock, machineHost });
    this.#provider = new StateProvider({ core, snapshots, clock, send });
  }

  /** Starts to handle corruption. */
  start(onRepaired: () => void): void {
    const { projection, stateRepairer, events, stopSignal, failed } = this.#options;
    projection.setRepairHandler(async (corruption) => {
      if (stateRepairer === undefined || stopSignal.aborted) throw corruption;
      try {
        const first = this.#attempt(stateRepairer, corruption);
        events.stateRepair(corruption);
        await first.catch((error: unknown) => {
          if (stopSignal.aborted) throw error;
          // The log may have been compacted past the snapshot that the first attempt used. A newer one exists by now.
          return this.#attempt(stateRepairer, corruption);
        });
      } catch (error) {
        if (!stopSignal.aborted) failed(error instanceof Error ? error : new Error(String(error)));
        throw error;
      }
      this.#repair = null;
      onRepaired();
      events.stateRepair(null, this.#lostTasksWarning);
    });
  }

  #attempt(repairer: StateRepairer, corruption: Error): Promise<void> {
    const { replica, machineHost, events, isSingleNode, stopSignal } = this.#options;
    return repairer.withWorkspace(replica, async (workspace) => {
      let snapshotError = corruption;
      const { step: diskStep, settled } = trackSteps();
      const machine = stateRepairMachine.provide({
        guards: { isSingleNode },
        actors: {
          restoreSnapshot: diskStep(async () => {
            const error = await workspace.restoreSnapshot();
            snapshotError = error ?? corruption;
            return error === null;
          }),
          salvageState: diskStep(workspace.salvage),
          fetchState: diskStep((signal) => {
            events.fetchingState(snapshotError);
            return workspace.fetch((paths, fromIndex) => this.#fetcher.fetch(paths, fromIndex, signal));
          }),
          replayLog: diskStep(workspace.replay),
          installState: diskStep(() => workspace.install(stopSignal)),
        },
      });
      const actor = createHostedActor(machine, machineHost);
      this.#repair = { corruption, followsFetch: this.lacksState, actor };
      await runToCompletion(actor, stopSignal);
      // A cancelled step may still use the work directory.
      await settled();
      if (!actor.getSnapshot().matches('repaired'))
        throw new Error('the node is stopping: its next start repairs the state');
    });
  }

  /** Whether this node's state comes from another member and is not installed yet. */
  get lacksState(): boolean {
    return (
      this.#repair !== null && (this.#repair.followsFetch || this.#repair.actor.getSnapshot().context.source === 'peer')
    );
  }

  handleMessage(from: MemberId, message: StateChunkRequest | StateChunkResponse): void {
    if (message.kind === RPC_KINDS.stateChunkResponse) this.#fetcher.handleResponse(from, message);
    // Do not serve requests while this state is corrupt: two members that wait for each other would never try a third.
    else if (this.#repair === null) void this.#provider.handleRequest(from, message);
  }

  /** Warnings for the operator. */
  get warnings(): readonly string[] {
    const how = this.lacksState ? 'is being fetched from another member' : 'is being rebuilt';
    const corruption =
      this.#repair === null ? null : `its state is corrupt and ${how}: ${this.#repair.corruption.message}`;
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
