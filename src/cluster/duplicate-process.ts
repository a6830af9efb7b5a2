import type { Clock, Timer } from '../clock.ts';
import type { NodeDeps, NodeEvents } from '../node/dependencies.ts';
import type { StateMeta } from '../tasks/entities.ts';
import type { Transport } from '../transport/transport.ts';
import { DUPLICATE_PROCESS_POLL_INTERVAL_MS } from './limits.ts';

/**
 * Detects a duplicate process, for fencing: another process has run as this member and sent later messages, either on a
 * copy of the data directory or before an older copy was restored. The peers discard this process's messages as stale,
 * so the node must restart once the duplicate has exited.
 */
export interface DuplicateProcessMonitorOptions {
  readonly identity: NodeDeps['identity'];
  readonly meta: () => StateMeta;
  readonly transport: Pick<Transport, 'detectDuplicateProcess'>;
  readonly clock: Clock;
  /**
   * Called once. From now on this process must make no promises, and the next incarnation must exceed this one (I8).
   * Returns false if the node could not persist that its next incarnation must not vote.
   */
  readonly fence: (incarnation: number) => boolean;
  readonly events: Pick<NodeEvents, 'duplicateProcessDetected' | 'fencingFailed'>;
}

export class DuplicateProcessMonitor {
  readonly #options: DuplicateProcessMonitorOptions;
  /** Whether the duplicate process is still running. Null if none was detected. */
  #isRunning: boolean | null = null;
  #isStopped = false;
  #timer: Timer | null = null;

  constructor(options: DuplicateProcessMonitorOptions) {
    this.#options = options;
  }

  /** Describes the duplicate process for the health report. Null if none was detected. */
  get description(): string | null {
    if (this.#isRunning === null) return null;
    return `another process ${this.#isRunning ? 'is running' : 'has run'} as this node, so the other nodes ignore this process`;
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
    if (this.#isRunning !== null) return;
    this.#isRunning = false;
    if (this.#options.fence(incarnation)) void this.#poll();
    else this.#options.events.fencingFailed();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #poll(): Promise<void> {
    const { transport, clock, events } = this.#options;
    const isRunning = await transport.detectDuplicateProcess();
    if (this.#isStopped) return;
    if (!isRunning || !this.#isRunning) events.duplicateProcessDetected(isRunning);
    this.#isRunning = isRunning;
    if (isRunning) this.#timer = clock.setTimer(DUPLICATE_PROCESS_POLL_INTERVAL_MS, () => void this.#poll());
  }
}
