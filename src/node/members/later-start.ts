import type { Clock, Timer } from '../../clock.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { Transport } from '../../transport/transport.ts';
import { OTHER_PROCESS_LOOK_MS } from '../limits.ts';
import type { NodeEvents, NodeParts } from '../node-parts.ts';

/**
 * Notices that another process has run as this very member, with later messages: on a copy of the data directory, or
 * before an older copy of it was put back. The others take the messages of this process for late ones, and ignore them.
 * So the node has to start anew, once the other process has ended.
 */
export interface LaterStartOptions {
  readonly identity: NodeParts['identity'];
  readonly meta: () => StateMeta;
  readonly transport: Pick<Transport, 'detectDuplicateProcess'>;
  readonly clock: Clock;
  /**
   * Called once. From now on this process must promise nothing, and the next start needs a number above this one (I8).
   * Returns false if the node could not persist that its next start must not vote.
   */
  readonly outrun: (incarnation: number) => boolean;
  readonly events: Pick<NodeEvents, 'otherProcess' | 'fencingFailed'>;
}

export class LaterStart {
  readonly #options: LaterStartOptions;
  /** Whether the other process still runs. Null if there was none. */
  #isRunning: boolean | null = null;
  #isStopped = false;
  #timer: Timer | null = null;

  constructor(options: LaterStartOptions) {
    this.#options = options;
  }

  /** Null if there is nothing to say. */
  get inWords(): string | null {
    if (this.#isRunning === null) return null;
    return `another process ${this.#isRunning ? 'runs' : 'has run'} as this node, and the others listen to that one`;
  }

  /** Called after each turn. The state has the number of each node's last start. */
  turned(): void {
    const { identity, meta } = this.#options;
    const known = meta().nodes[identity.nodeId];
    if (known?.instance === identity.instance && known.incarnation > identity.incarnation)
      this.heard(known.incarnation);
  }

  /** Others have heard this start of the other process. */
  heard(incarnation: number): void {
    if (this.#isRunning !== null) return;
    this.#isRunning = false;
    if (this.#options.outrun(incarnation)) void this.#look();
    else this.#options.events.fencingFailed();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #look(): Promise<void> {
    const { transport, clock, events } = this.#options;
    const isRunning = await transport.detectDuplicateProcess();
    if (this.#isStopped) return;
    if (!isRunning || !this.#isRunning) events.otherProcess(isRunning);
    this.#isRunning = isRunning;
    if (isRunning) this.#timer = clock.setTimer(OTHER_PROCESS_LOOK_MS, () => void this.#look());
  }
}
