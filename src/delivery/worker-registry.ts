import type { Clock } from '../base/clock.ts';
import type { WorkerPoll } from '../rpc/poll-messages.ts';
import type { HeldLease, WorkerProcess } from '../rpc/worker-status.ts';
import type { AttemptRef } from '../tasks/evolve/event.ts';
import { BUSY_WORKER_PRESENCE_MS, IDLE_WORKER_PRESENCE_MS } from './limits.ts';

/** How long a process without leases stays listed after it has disconnected. */
const DISCONNECTED_LISTED_MS = 300_000;
/** Past these limits, the entries that were silent longest are forgotten. Their next poll adds them again. */
const PROCESSES_MAX = 10_000;
const DECLARED_JOBS_MAX = 500_000;
const LEASES_MAX = 50_000;

interface Registration {
  process: Omit<WorkerProcess, 'isConnected' | 'leases'>;
  openPolls: number;
  /** Monotonic. */
  presentUntilMs: number;
}

const isRecent = ({ openPolls, presentUntilMs }: Registration, nowMs: number): boolean =>
  openPolls > 0 || nowMs < presentUntilMs + DISCONNECTED_LISTED_MS;

/** The worker processes that have polled this leader, and their leases. Only reads depend on it. */
export class WorkerRegistry {
  readonly #clock: Clock;
  readonly #processes = new Map<string, Registration>();
  readonly #leases = new Map<string, HeldLease & { readonly holder: Registration }>();
  #declaredJobs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a poll that takes jobs or renews leases. Call `end` with the number of jobs that the worker then has. */
  recordPoll({ receiver, worker, concurrency, take, ...poll }: WorkerPoll) {
    const key = `${receiver} ${worker}`;
    const known = this.#processes.get(key);
    const identity = poll.identity ?? known?.process.identity ?? {};
    // A poll that takes nothing need not declare its job types.
    const jobs = poll.jobs ?? (take === 0 ? known?.process.jobs : null) ?? null;
    const process = { receiver, worker, concurrency, identity, jobs, heartbeatAtMs: this.#clock.nowMs() };
    const holder = known ?? { process, openPolls: 0, presentUntilMs: 0 };
    this.#forget(key);
    holder.process = process;
    holder.openPolls += 1;
    this.#processes.set(key, holder);
    this.#declaredJobs += jobs?.length ?? 0;
    while (this.#processes.size > PROCESSES_MAX || this.#declaredJobs > DECLARED_JOBS_MAX)
      this.#forget(this.#processes.keys().next().value ?? key);
    return {
      hold: (lease: string, attempt: AttemptRef): void => {
        this.#leases.delete(lease);
        this.#leases.set(lease, { attempt, heartbeatAtMs: this.#clock.nowMs(), holder });
        if (this.#leases.size > LEASES_MAX) this.forgetLeases(this.#leases.keys().take(1));
      },
      end: (running: number): void => {
        holder.openPolls -= 1;
        holder.presentUntilMs =
          this.#clock.monotonicMs() + (running > 0 ? BUSY_WORKER_PRESENCE_MS : IDLE_WORKER_PRESENCE_MS);
      },
    };
  }

  #forget(key: string): void {
    const holder = this.#processes.get(key);
    if (holder === undefined) return;
    this.#processes.delete(key);
    this.#declaredJobs -= holder.process.jobs?.length ?? 0;
    // Its leases still refer to it.
    holder.process = { ...holder.process, jobs: null };
  }

  forgetLeases(leases: Iterable<string>): void {
    for (const lease of leases) this.#leases.delete(lease);
  }

  /** A dead process reports nothing, so only the state shows when its leases stop keeping it in the list. */
  async forgetAbandonedLeases(isValid: (attempt: AttemptRef) => Promise<boolean>): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const abandoned = [...this.#leases].filter(([, { holder }]) => !isRecent(holder, nowMs));
    for (const [lease, { attempt }] of abandoned) if (!(await isValid(attempt))) this.#leases.delete(lease);
  }

  /** Leases that have ended without a report are included, so check them against the state. */
  list(): readonly WorkerProcess[] {
    const nowMs = this.#clock.monotonicMs();
    const leasesByHolder = Map.groupBy(this.#leases.values(), ({ holder }) => holder);
    return [...this.#processes.values()]
      .filter((holder) => isRecent(holder, nowMs) || leasesByHolder.has(holder))
      .map((holder) => ({
        ...holder.process,
        isConnected: holder.openPolls > 0 || nowMs < holder.presentUntilMs,
        leases: (leasesByHolder.get(holder) ?? []).map(({ attempt, heartbeatAtMs }) => ({ attempt, heartbeatAtMs })),
      }));
  }
}
