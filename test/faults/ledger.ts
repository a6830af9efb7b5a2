import type { HistoryOperation } from '../sim/checks/linearizability.ts';
import type { TaskModelCall, TaskModelState } from '../sim/checks/task-model.ts';

/** The ledger records the clients' requests and the responses, per task. It contains no other data from the nodes. */

/** The kinds of tasks that the workload creates. */
export type TaskKind =
  /** Fires every second. */
  | 'cron'
  | 'once'
  | 'once-at-most'
  /** Scheduled so far ahead that it never fires. Used for the linearizability histories. */
  | 'register';

export interface LedgerEntry {
  readonly serial: number;
  readonly kind: TaskKind;
  readonly key: string;
  /** The IDs that were returned for this task. More than one means that an idempotency key created two tasks. */
  readonly taskIds: Set<string>;
  /** When the client requested the task. No run can be due earlier. */
  readonly requestedAtMs: number;
  /** The first due time at which a callback must arrive, or null until the creation is confirmed. */
  firstDueMs: number | null;
  /** The periods whose due times may be missing, because the task was being changed around them. */
  readonly excused: TimeSpan[];
  /** The periods in which no callback may arrive, because a change takes effect as soon as it is acknowledged. */
  readonly quietPeriods: QuietPeriod[];
  readonly history: HistoryOperation<TaskModelCall, TaskModelState>[];
}

export interface TimeSpan {
  readonly fromMs: number;
  untilMs: number;
}

export interface QuietPeriod extends TimeSpan {
  readonly why: 'cancelled' | 'paused' | 'scheduling paused';
}

export interface Ledger {
  readonly tasks: readonly LedgerEntry[];
  open(kind: TaskKind): LedgerEntry;
  /** The number of calls, by method and outcome. */
  readonly outcomes: ReadonlyMap<string, number>;
  count(outcome: string): void;
}

export function createLedger(seed: number): Ledger {
  const tasks: LedgerEntry[] = [];
  const outcomes = new Map<string, number>();
  return {
    tasks,
    outcomes,
    open(kind) {
      const serial = tasks.length;
      const entry: LedgerEntry = {
        serial,
        kind,
        key: `faults-${seed}-${serial}`,
        taskIds: new Set(),
        requestedAtMs: Date.now(),
        firstDueMs: null,
        excused: [],
        quietPeriods: [],
        history: [],
      };
      tasks.push(entry);
      return entry;
    },
    count(outcome) {
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
    },
  };
}

export const taskIdOf = ({ taskIds }: LedgerEntry): string | null => [...taskIds][0] ?? null;
