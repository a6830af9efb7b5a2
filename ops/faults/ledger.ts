import type { HistoryOperation } from '../../test/sim/checks/linearizability.ts';
import type { TaskModelCall, TaskModelState } from '../../test/sim/checks/task-model.ts';

/** What the clients asked for and how it was answered, task by task. Nothing else in here comes from the nodes. */
export type TaskKind =
  /** Fires every second. */
  | 'cron'
  | 'once'
  | 'once-at-most'
  /** So far in the future that it never fires. Used for the histories. */
  | 'register';

export interface TaskEntry {
  readonly serial: number;
  readonly kind: TaskKind;
  readonly key: string;
  /** More than one id means that one idempotency key created two tasks. */
  readonly taskIds: Set<string>;
  /** When the client asked for the task. Nothing can be due before. */
  readonly askedAtMs: number;
  /** The first due time at which a callback must come. Null until the creation is known. */
  firstDueMs: number | null;
  /** Due times that may be missing, because the task was being changed around them. */
  readonly excused: Span[];
  /** Times in which nothing may be received, because a change holds as soon as it is acknowledged. */
  readonly silent: Silence[];
  readonly history: HistoryOperation<TaskModelCall, TaskModelState>[];
}

export interface Span {
  readonly fromMs: number;
  untilMs: number;
}

export interface Silence extends Span {
  readonly why: 'cancelled' | 'paused' | 'scheduling paused';
}

export interface Ledger {
  readonly tasks: readonly TaskEntry[];
  open(kind: TaskKind): TaskEntry;
  /** How many calls ended in which way, by method and outcome. */
  readonly outcomes: ReadonlyMap<string, number>;
  count(outcome: string): void;
}

export function createLedger(seed: number): Ledger {
  const tasks: TaskEntry[] = [];
  const outcomes = new Map<string, number>();
  return {
    tasks,
    outcomes,
    open(kind) {
      const serial = tasks.length;
      const entry: TaskEntry = {
        serial,
        kind,
        key: `faults-${seed}-${serial}`,
        taskIds: new Set(),
        askedAtMs: Date.now(),
        firstDueMs: null,
        excused: [],
        silent: [],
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

export const taskIdOf = ({ taskIds }: TaskEntry): string | null => [...taskIds][0] ?? null;
