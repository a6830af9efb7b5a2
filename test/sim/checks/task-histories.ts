import type { LogIndex } from '../../../src/raft/types.ts';
import { checkLinearizable, type HistoryOperation, type OperationOutcome } from './linearizability.ts';
import { assertRule } from './rule.ts';
import { applyTaskCall, type TaskModelCall, type TaskModelState, taskModel } from './task-model.ts';

/** Records each task's client calls and responses, and checks them for linearizability. */
export class TaskHistories {
  readonly #histories = new Map<string, RecordedCall[]>();
  /** The state of each task after each entry that affects it, oldest first. */
  readonly #states = new Map<string, { readonly index: LogIndex; readonly seen: TaskModelState }[]>();
  #foldedThrough: LogIndex = 0;
  /** A logical clock that orders invocations and responses. */
  #clock = 0;

  /** Records an invocation. Its outcome is unknown until a response is recorded. */
  recordCall(task: string, call: TaskModelCall): RecordedCall {
    this.#clock += 1;
    const recorded: RecordedCall = { call, invokedAt: this.#clock, outcome: { kind: 'unknown' } };
    const history = this.#histories.get(task);
    if (history === undefined) this.#histories.set(task, [recorded]);
    else history.push(recorded);
    return recorded;
  }

  recordRejection(recorded: RecordedCall): void {
    recorded.outcome = { kind: 'refused' };
  }

  /** Records a response that shows the task's state at `index`. */
  recordResponse(recorded: RecordedCall, task: string, index: LogIndex): void {
    this.#clock += 1;
    const result = this.#states.get(task)?.findLast((state) => state.index <= index)?.seen ?? taskModel.initial;
    recorded.outcome = { kind: 'ok', result, returnedAt: this.#clock };
  }

  /**
   * Records an applied entry. All nodes apply the same entries (State Machine Safety), so only the first application
   * counts.
   */
  recordApplied(index: LogIndex, data: string): void {
    if (index !== this.#foldedThrough + 1) return;
    this.#foldedThrough = index;
    const command = parseCommand(data);
    if (command === null) return;
    const { task, call } = command;
    const states = this.#states.get(task) ?? [];
    this.#states.set(task, states);
    states.push({ index, seen: applyTaskCall(states.at(-1)?.seen ?? taskModel.initial, call) });
  }

  /** Checks every history, and returns the number of tasks checked. */
  check(): number {
    for (const [task, history] of this.#histories) {
      const verdict = checkLinearizable(history, taskModel);
      assertRule(
        verdict.kind === 'linearizable',
        'Linearizable Histories',
        () =>
          `${task} is ${verdict.kind}: ${verdict.kind === 'contradiction' ? verdict.part.map(formatOperation).join('; ') : ''}`,
      );
    }
    return this.#histories.size;
  }
}

/** A recorded call. Its outcome is mutable until no more responses can arrive. */
export interface RecordedCall {
  readonly call: TaskModelCall;
  readonly invokedAt: number;
  outcome: OperationOutcome<TaskModelState>;
}

/** Formats a command as entry data. `number` makes it unique. */
export const formatCommand = (task: string, call: TaskModelCall, number: number): string =>
  `${call} ${task} c${number}`;

function parseCommand(data: string): { readonly task: string; readonly call: TaskModelCall } | null {
  const [call, task] = data.split(' ', 2);
  return task !== undefined && (call === 'create' || call === 'cancel') ? { task, call } : null;
}

function formatOperation({ call, invokedAt, outcome }: HistoryOperation<TaskModelCall, TaskModelState>): string {
  return outcome.kind === 'ok'
    ? `${call} ${invokedAt}–${outcome.returnedAt} → ${outcome.result}`
    : `${call} ${invokedAt}– ${outcome.kind}`;
}
