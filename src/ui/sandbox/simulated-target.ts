import type { Host } from '../../sim/host.ts';
import type { World } from '../../sim/world.ts';
import type { AttemptOutcome } from '../../tasks/runs/outcome.ts';

const LATENCY_MS = 4;
const PROCESSING_MS = 10;
const TIMEOUT_MS = 200;

export interface CallbackRequest {
  readonly task: string;
  /** The `webhook-id` header: the execution id, which is the same for all attempts of a run. */
  readonly webhookId: string;
  readonly attempt: number;
  readonly sender: string;
}

/** The requests that the target has received with one `webhook-id`. */
export interface Delivery extends Pick<CallbackRequest, 'task' | 'webhookId'> {
  readonly count: number;
}

/** Simulates the HTTP server that receives the callbacks, and the network between it and the nodes. */
export class SimulatedTarget {
  readonly #world: World;
  readonly #deliveries = new Map<string, Delivery>();

  constructor(world: World) {
    this.#world = world;
  }

  get deliveries(): readonly Delivery[] {
    return [...this.#deliveries.values()];
  }

  /** Sends a request from a node. `onOutcome` is not called if the node's process exits first. */
  send(host: Host, request: CallbackRequest, onOutcome: (outcome: AttemptOutcome) => void): void {
    const world = this.#world;
    const startedAtMs = Math.floor(world.queue.nowMs);
    const isLost = world.isCutOff(host);
    const timeOut = (): void => {
      world.note(host, 'callback timed out', 0, 0, () => request);
      const endedAtMs = Math.floor(world.queue.nowMs);
      onOutcome({ kind: 'error', error: 'timeout', detail: 'no response', sent: true, startedAtMs, endedAtMs });
    };
    world.note(host, 'callback sent', 0, 0, () => request);
    // A request that has left its sender arrives even if the sender stops.
    if (!isLost) world.queue.after(LATENCY_MS, () => this.#receive(request));
    const roundTripMs = 2 * LATENCY_MS + PROCESSING_MS;
    host.schedule(roundTripMs, () => {
      if (isLost || world.isCutOff(host)) {
        host.schedule(TIMEOUT_MS - roundTripMs, timeOut);
        return;
      }
      world.note(host, 'response received', 0, 0, () => request);
      const endedAtMs = Math.floor(world.queue.nowMs);
      onOutcome({ kind: 'response', status: 200, retryAfterMs: null, excerpt: null, startedAtMs, endedAtMs });
    });
  }

  #receive(request: CallbackRequest): void {
    const { task, webhookId } = request;
    const count = (this.#deliveries.get(webhookId)?.count ?? 0) + 1;
    this.#deliveries.set(webhookId, { task, webhookId, count });
    this.#world.note(null, 'callback received', 0, 0, () => ({ ...request, count }));
  }
}
