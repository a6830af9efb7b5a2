import { type Actor, fromCallback } from 'xstate';
import { fencingMachine } from '../../../machines/fencing.ts';
import { createHostedActor, runToCompletion, step } from '../../../machines/host.ts';
import { sleep } from '../../lib/base/clock.ts';
import type { Transport } from '../../transport/transport.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { ClusterEvents } from './events.ts';
import { DUPLICATE_PROCESS_POLL_INTERVAL_MS } from './limits.ts';

export interface DuplicateProcessMonitorOptions
  extends Pick<NodeContext, 'identity' | 'meta' | 'clock' | 'machineHost' | 'stopSignal' | 'failed'> {
  readonly transport: Pick<Transport, 'detectDuplicateProcess'>;
  /**
   * Called once. From now on this process must make no promises, and the next incarnation must exceed this one (I8).
   * Returns false if the node could not persist that its next incarnation must not vote.
   */
  readonly fence: (incarnation: number) => boolean;
  readonly events: Pick<ClusterEvents, 'duplicateProcessDetected' | 'fencingFailed'>;
}

/**
 * Detects a duplicate process, for fencing: another process has run as this member and sent later messages, either on a
 * copy of the data directory or before an older copy was restored. The peers discard this process's messages as stale,
 * so the node must restart once the duplicate has exited.
 */
export class DuplicateProcessMonitor {
  readonly #options: DuplicateProcessMonitorOptions;
  /** Null until a duplicate process is detected. */
  #fencing: Actor<typeof fencingMachine> | null = null;

  constructor(options: DuplicateProcessMonitorOptions) {
    this.#options = options;
  }

  get isFenced(): boolean {
    return this.#fencing !== null;
  }

  /** Describes the duplicate process for the health report. Null if none was detected. */
  get description(): string | null {
    if (this.#fencing === null) return null;
    return `another process ${this.#fencing.getSnapshot().matches('waiting') ? 'is running' : 'has run'} as this node, so the other nodes ignore this process`;
  }

  /** Checks whether the state records a later incarnation of this node. */
  afterTurn(): void {
    const { identity, meta } = this.#options;
    const known = meta().nodes[identity.nodeId];
    if (known?.instance === identity.instance && known.incarnation > identity.incarnation)
      this.handleDuplicate(known.incarnation);
  }

  /** Called when the peers have seen this incarnation of a duplicate process. */
  handleDuplicate(incarnation: number): void {
    if (this.#fencing !== null) return;
    const { transport, clock, machineHost, stopSignal, fence, events, failed } = this.#options;
    const machine = fencingMachine.provide({
      actors: {
        fence: fromCallback(({ sendBack }) => {
          const mayRestart = fence(incarnation);
          // Reported here, because a shutdown that the failure started may end the machine first.
          if (!mayRestart) events.fencingFailed();
          sendBack({ type: mayRestart ? 'FENCED' : 'FENCING_FAILED' });
        }),
        probeDuplicate: step(() => transport.detectDuplicateProcess()),
        awaitDuplicateExit: step(async (signal) => {
          do await sleep(clock, DUPLICATE_PROCESS_POLL_INTERVAL_MS, signal);
          while (!signal.aborted && (await transport.detectDuplicateProcess()));
        }),
      },
      actions: {
        reportWaiting: () => events.duplicateProcessDetected(true),
        requestRestart: () => events.duplicateProcessDetected(false),
      },
    });
    this.#fencing = createHostedActor(machine, machineHost);
    runToCompletion(this.#fencing, stopSignal).catch(failed);
  }
}
