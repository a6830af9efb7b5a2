import type { Actor } from 'xstate';
import { createHostedActor, type MachineHost } from '../../machines/host.ts';
import { nodeMachine } from '../../machines/node.ts';
import { isBug } from '../lib/base/invariant.ts';
import { StorageRefused } from '../store/log/log-store.ts';
import type { NodeEvents } from './dependencies.ts';
import type { NodeHealth } from './health.ts';
import type { Tracer } from './observability/tracer.ts';

interface LifecycleOptions {
  readonly machineHost: MachineHost;
  readonly tracer: Pick<Tracer, 'setReason'>;
  readonly events: Pick<NodeEvents, 'failed'>;
}

/**
 * The node's lifecycle (`machines/node.ts`). It is created before the subsystems, so that each of them can report a
 * failure and observe a shutdown.
 */
export class Lifecycle {
  readonly #options: LifecycleOptions;
  readonly #actor: Actor<typeof nodeMachine>;
  readonly #stopping = new AbortController();
  #listener: { halt(): void; onHealthChanged(): void } | null = null;

  constructor(options: LifecycleOptions) {
    this.#options = options;
    this.#actor = createHostedActor(nodeMachine, options.machineHost);
  }

  start(listener: { halt(): void; onHealthChanged(): void }): void {
    this.#listener = listener;
    this.#actor.subscribe(listener.onHealthChanged);
    this.#actor.start();
    this.#actor.send({ type: 'OPENED' });
  }

  get state(): NodeHealth['state'] {
    return this.#actor.getSnapshot().value;
  }

  /** The cause of the failure, if the node has failed. */
  get failure(): string | null {
    return this.#actor.getSnapshot().context.reason;
  }

  get hasFailed(): boolean {
    return this.state === 'storageFailed' || this.state === 'halted';
  }

  /** Aborts when a shutdown begins. */
  get stopSignal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Sends an event, unless the current state ignores it. */
  send(type: 'READY' | 'LEADER_LOST' | 'STOP' | 'DRAINED'): void {
    if (type === 'STOP') this.#stopping.abort();
    if (this.#actor.getSnapshot().can({ type })) this.#actor.send({ type });
  }

  /** Reports a change of the node's health that is not a transition. */
  notifyHealthChanged(): void {
    this.#listener?.onHealthChanged();
  }

  /** Stops all writing and deciding. Reads may continue. */
  halt(): void {
    this.#listener?.halt();
  }

  /** Halts the node after one of its dependencies has failed. */
  readonly fail = (error: Error): void => {
    if (this.hasFailed) return;
    this.halt();
    const reason = error instanceof StorageRefused ? `${error.message}. ${error.remedy}` : error.message;
    // Other messages, such as a parser's, can quote a body.
    const isStorageError = error instanceof StorageRefused || 'code' in error;
    this.#options.tracer.setReason('STORAGE_FAILED', isStorageError ? error.message : 'see the process log');
    this.#actor.send({ type: isBug(error) ? 'INVARIANT_BROKEN' : 'STORAGE_FAILED', reason });
    this.#options.events.failed(isBug(error) ? 'invariant' : 'storage', error);
  };
}
