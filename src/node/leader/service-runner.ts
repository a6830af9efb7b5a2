/** A background service that runs only on the leader. */
export interface LeaderService {
  readonly name: string;
  /** The delay between the end of one run and the start of the next. Infinity if only `isDue` starts a run. */
  readonly intervalMs: number;
  /** The delay before the first run of a term. By default, the service runs after the first turn. */
  readonly firstDelayMs?: number;
  /** Resets the state that belongs to one term. */
  onTermStarted?(signal: AbortSignal): void;
  /** Whether to run before the interval has elapsed. Called after every turn, so it must be cheap. */
  isDue?(): boolean;
  /** `signal` aborts when the term ends. A returned number replaces `intervalMs` once. */
  run(signal: AbortSignal): NextDelayMs | Promise<NextDelayMs>;
}

// biome-ignore lint/suspicious/noConfusingVoidType: most services return nothing
export type NextDelayMs = number | void;

interface ServiceRunnerOptions {
  readonly services: readonly LeaderService[];
  readonly monotonicMs: () => number;
  readonly failed: (error: Error) => void;
}

interface Slot {
  readonly service: LeaderService;
  readonly signal: AbortSignal;
  nextRunAtMs: number;
  running: Promise<void> | null;
}

/**
 * Runs the leader's background services for one term at a time. The leader has at least one turn per heartbeat, so the
 * runner needs no timer that would wake an idle node. Invariants:
 * - Within a term, the runs of one service never overlap.
 * - No run starts after the term's signal has aborted.
 * - A failure stops the node, unless the term has ended: during a shutdown, the store may already be closed.
 */
export class ServiceRunner {
  readonly #options: ServiceRunnerOptions;
  #slots: readonly Slot[] = [];

  constructor(options: ServiceRunnerOptions) {
    this.#options = options;
  }

  /** Runs the services until `signal` aborts. */
  start(signal: AbortSignal): void {
    const { services, monotonicMs } = this.#options;
    this.#slots = services.map((service) => {
      service.onTermStarted?.(signal);
      return { service, signal, nextRunAtMs: monotonicMs() + (service.firstDelayMs ?? 0), running: null };
    });
    signal.addEventListener('abort', () => {
      this.#slots = [];
    });
  }

  afterTurn(): void {
    const nowMs = this.#options.monotonicMs();
    for (const slot of this.#slots)
      if (slot.running === null && (nowMs >= slot.nextRunAtMs || slot.service.isDue?.() === true)) this.#run(slot);
  }

  /** Runs a service unless it is running already, and resolves when that run has ended. */
  async runNow(name: string): Promise<void> {
    const slot = this.#find(name);
    if (slot?.running === null) this.#run(slot);
    await slot?.running;
  }

  isRunning(name: string): boolean {
    return (this.#find(name)?.running ?? null) !== null;
  }

  /** Returns the time until a service's interval has elapsed. Infinity outside a term. */
  msUntilRun(name: string): number {
    return (this.#find(name)?.nextRunAtMs ?? Number.POSITIVE_INFINITY) - this.#options.monotonicMs();
  }

  #find(name: string): Slot | undefined {
    return this.#slots.find(({ service }) => service.name === name);
  }

  #run(slot: Slot): void {
    const { service, signal } = slot;
    if (signal.aborted) return;
    const reschedule = (delayMs: NextDelayMs): void => {
      slot.running = null;
      slot.nextRunAtMs = this.#options.monotonicMs() + (delayMs ?? service.intervalMs);
    };
    const result = service.run(signal);
    if (!(result instanceof Promise)) reschedule(result);
    else
      slot.running = result.then(reschedule, (error: Error) => {
        if (!signal.aborted) this.#options.failed(error);
      });
  }
}
