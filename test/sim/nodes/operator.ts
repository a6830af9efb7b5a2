import type { OperationOutcome } from '../../../src/node/rpc/outcomes.ts';
import { memberIdOf } from '../../../src/raft/quorum.ts';
import { SENDER_NODE } from '../../../src/raft/types.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { ClusterOperation } from '../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';
import type { OperationKind, PlannedOperation } from './operations.ts';
import { upgradeHost } from './versions.ts';

/**
 * Simulates an operator who restarts nodes, transfers leadership, removes and adds members, and pauses all scheduling
 * for a while.
 */

const RETRY_DELAY_MS = 1_000;
/** After this time, a request has either been decided or never will be. It is longer than any response timeout. */
const TIMEOUT_MS = 15_000;

export class SimulatedOperator {
  readonly executed: number[] = [];
  readonly executedByKind = new Map<OperationKind, number>();
  readonly #world: NodeWorld;
  /** Used only to choose the node that receives a request. Everything else is planned in advance. */
  readonly #random: Random;
  readonly #drained = new Set<number>();
  #hasPaused = false;
  #isPaused = false;
  /** Counts resumes, so that a pause response that arrives after its resume can be ignored. */
  #pauses = 0;
  #undoing = 0;
  /** The responses that the operator received, by request id. */
  readonly responses = new Map<CommandId, OperationOutcome>();
  #requestCount = 0;
  #pendingCount = 0;
  #isStopped = false;

  /**
   * `enabled` lists the indexes of the operations to run, or is null for all. `from` is the index of the first planned
   * one.
   */
  constructor(
    world: NodeWorld,
    seed: number,
    planned: readonly PlannedOperation[],
    from: number,
    enabled: readonly number[] | null,
  ) {
    this.#world = world;
    this.#random = createRandom(seed, 'operator');
    for (const [at, operation] of planned.entries()) {
      const number = from + at;
      if (enabled === null || enabled.includes(number))
        world.queue.after(operation.atMs, () => this.#start(number, operation));
    }
  }

  #start(number: number, operation: PlannedOperation): void {
    if (this.#isStopped || !this.#execute(operation)) return;
    this.executed.push(number);
    this.executedByKind.set(operation.kind, (this.executedByKind.get(operation.kind) ?? 0) + 1);
    this.#world.note(null, `operation ${operation.kind}`, 0, 0, () => operation);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Reverts all of the operator's changes, retrying until that succeeds. Call it when all nodes are serving and no
   * request is pending.
   */
  restore(): void {
    for (const number of this.#drained) this.#undrain(number);
    if (this.#hasPaused) this.#resumeScheduling();
  }

  /** True while requests are pending. They may still be executed, even after later ones. */
  get hasPendingRequests(): boolean {
    return this.#pendingCount > 0;
  }

  get isBusy(): boolean {
    return this.#undoing > 0;
  }

  #later(delayMs: number, run: () => void): void {
    this.#world.queue.after(delayMs, () => {
      if (!this.#isStopped) run();
    });
  }

  #execute(operation: PlannedOperation): boolean {
    const world = this.#world;
    if (operation.kind === 'pause-scheduling') return this.#pauseScheduling(operation.forMs);
    const host = world.hosts[operation.target];
    if (host === undefined) return false;
    switch (operation.kind) {
      case 'restart':
        return world.stopGracefully(host, operation.forMs);
      case 'transfer':
        return this.#submit({ type: 'transfer-leadership', to: host.nodeId }, () => {});
      case 'remove':
        return this.#remove(host, operation.forMs, operation.emptied);
      case 'drain': {
        const { nodeId } = host;
        this.#drained.add(host.number);
        this.#later(operation.forMs, () => this.#undrain(host.number));
        return this.#submit({ type: 'drain-node', nodeId, acceptNoSender: false }, () => {});
      }
      case 'state-disk-full': {
        const { state } = host.disk;
        state.failure = new Error('ENOSPC: no space left on the simulated device');
        this.#later(operation.forMs, () => {
          state.failure = null;
        });
        return true;
      }
    }
  }

  #pauseScheduling(forMs: number): boolean {
    if (this.#isPaused) return false;
    this.#isPaused = true;
    this.#hasPaused = true;
    const { deliveries } = this.#world;
    this.#later(forMs, () => this.#resumeScheduling());
    const pause = this.#pauses;
    return this.#submit({ type: 'pause-scheduling' }, ({ outcome }) => {
      // If the operator requested a resume before this response arrived, tasks may fire again.
      if (outcome === 'done' && pause === this.#pauses) deliveries.forbidAll('paused for all');
    });
  }

  #resumeScheduling(): void {
    this.#pauses += 1;
    this.#world.deliveries.allowAll();
    this.#undo({ type: 'resume-scheduling' }, () => {
      this.#isPaused = false;
    });
  }

  #undrain(number: number): void {
    const { nodeId = '' } = this.#world.hosts[number] ?? {};
    this.#undo({ type: 'undrain-node', nodeId }, () => {});
  }

  /** Retries an operation until it succeeds. */
  #undo(operation: ClusterOperation, done: () => void): void {
    this.#undoing += 1;
    const retry = (): void => {
      this.#undoing -= 1;
      this.#undo(operation, done);
    };
    const isSubmitted = this.#submit(operation, (outcome) => {
      // Nothing can be reverted for a member while it is removed. `restore` retries later.
      const isGone = outcome.outcome === 'refused' && outcome.code === 'member_not_found';
      if (outcome.outcome !== 'done' && !isGone) this.#world.queue.after(RETRY_DELAY_MS, retry);
      else {
        this.#undoing -= 1;
        done();
      }
    });
    if (!isSubmitted) this.#world.queue.after(RETRY_DELAY_MS, retry);
  }

  #remove(host: NodeHost, forMs: number, emptied: boolean): boolean {
    const world = this.#world;
    if (!mayRemove(world, host)) return false;
    // Any leader may execute this, even if the node that received the request crashes.
    const removing = { host: { incarnation: host.incarnation }, incarnation: host.incarnation };
    world.removing = removing;
    const clearRemoving = (): void => {
      if (world.removing === removing) world.removing = null;
    };
    world.queue.after(TIMEOUT_MS, clearRemoving);
    return this.#submit({ type: 'remove-member', nodeId: host.nodeId, acceptLostMajority: false }, ({ outcome }) => {
      if (outcome !== 'done') return;
      clearRemoving();
      world.counts.removed += 1;
      this.#later(forMs, () => {
        const isOut = world.nonMembers().includes(host);
        world.stop(host);
        // A re-added node is upgraded first, because the other nodes may by now write entries that the old version
        // cannot read.
        upgradeHost(host);
        // The node may already have rejoined on its own, and may even be one of only two voters.
        if (emptied && isOut) world.wipe(host);
        world.start(host);
      });
    });
  }

  #submit(operation: ClusterOperation, onDone: (outcome: OperationOutcome) => void): boolean {
    const world = this.#world;
    const running = world.hosts.filter(({ process, isPaused }) => process !== null && !isPaused);
    if (running.length === 0) return false;
    const host = this.#random.pick(running);
    const { incarnation } = host;
    this.#requestCount += 1;
    this.#pendingCount += 1;
    const requestId = `operator/${this.#requestCount}` as CommandId;
    let isDone = false;
    const finish = (outcome: OperationOutcome): void => {
      if (isDone) return;
      isDone = true;
      this.#pendingCount -= 1;
      this.responses.set(requestId, outcome);
      world.note(host, `${operation.type} ${outcome.outcome}`, 0, 0, () => ({ operation, outcome }));
      world.check(() => onDone(outcome));
    };
    host.process?.node.operate(operation, { by: 'operator' }, requestId).then(
      (outcome) => {
        if (incarnation === host.incarnation) finish(outcome);
      },
      (error) =>
        world.check(() => {
          throw error;
        }),
    );
    // No response by then means that the node has crashed.
    world.queue.after(TIMEOUT_MS, () => finish({ outcome: 'unknown' }));
    return true;
  }
}

/**
 * Whether an operator would remove this member: the remaining members must still have a quorum without those that have
 * lost data.
 */
function mayRemove(world: NodeWorld, { nodeId }: NodeHost): boolean {
  if (world.removing !== null) return false;
  const intact = new Set(world.hosts.filter(({ impaired }) => !impaired).map(({ member }) => member as string));
  return [...world.configurations()].every(({ members, outgoing = [] }) =>
    [members, outgoing].every((side) => {
      const remaining = side
        .filter((member) => member.kind !== SENDER_NODE && member.nodeId !== nodeId)
        .map(memberIdOf);
      return (
        side.length === 0 ||
        (remaining.length >= 2 && remaining.filter((id) => !intact.has(id)).length * 2 < remaining.length)
      );
    }),
  );
}
