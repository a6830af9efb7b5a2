import type { LogIndex } from '../../../raft/types.ts';
import type { ChangeCommand, Command, CommandId, CreateTask, TaskDraft } from '../../../tasks/decide/command.ts';
import type { DecisionContext } from '../../../tasks/decide/decide.ts';
import type { Execution } from '../../../tasks/execution.ts';
import type { LogDecision, Precondition } from '../../../tasks/log/entry.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import type { LinkGraph } from '../../../tasks/upstream/link-graph.ts';
import type { NodeContext } from '../../replication/node-context.ts';
import type { LeadershipLossPolicy, ProposalCallback } from '../../replication/proposal-queue.ts';
import type { PutTaskResult, SubmitOutcome } from '../../rpc/outcomes.ts';
import type { DiskReserveGuard } from '../disk-reserve.ts';
import type { QuotaReservation, TaskQuotaGuard } from '../task-quota.ts';

/** The parts of the leader that writes use. */
export interface Leader extends Pick<NodeContext, 'projection' | 'replica' | 'leadership' | 'clock'> {
  readonly group: number;
  readonly taskIdAt: (nowMs: number) => TaskId;
  readonly quotas: TaskQuotaGuard;
  readonly diskReserve: DiskReserveGuard;
  readonly contextOf: (by: string) => DecisionContext;
  /**
   * Resolves to true when no node can still send the task as it was before the change at `index` (I6), or to false if
   * this node can no longer determine that. With a null task id, it waits for all claims.
   */
  readonly waitForSenders: (index: LogIndex, taskId: TaskId | null) => Promise<boolean>;
  readonly recallPreclaim: (execution: Execution) => boolean;
  readonly isFollowUp: (draft: TaskDraft, task: Task | undefined) => Promise<boolean>;
  /** Resolves to null if this node no longer leads. */
  readonly readLinks: () => Promise<LinkGraph | null>;
}

export interface Submission {
  readonly command: Command;
  readonly by: string;
  /** The id under which the result is stored. Null if no node or client retries the command. */
  readonly commandId: CommandId | null;
}

/** What distinguishes one kind of write from the others. `CommandHandler` does the rest. */
export interface Write {
  /** Writes with the same lock key are decided one after another. */
  readonly lockKey: string | null;
  /** Without a barrier, a deposed leader might refuse the write because of a task that no longer exists. */
  readonly readBarrier: 'never' | 'first-attempt' | 'every-attempt';
  /** Loads the state and chooses the effect. A write that reads nothing has a fixed plan. Attempts count from 1. */
  readonly plan: Plan | ((attempt: number) => Promise<Plan>);
}

/** A creation or a change becomes a step when it is decided. */
export type Plan = Creation | Change | Step;
export type Step = Reply | Retry | Proposal;

interface Reply {
  readonly kind: 'reply';
  readonly outcome: SubmitOutcome | Promise<SubmitOutcome>;
}

interface Retry {
  readonly kind: 'retry';
  /** A decision that must be applied before the next attempt. */
  readonly after?: LogDecision;
}

export interface Creation {
  readonly kind: 'create';
  readonly command: CreateTask;
  readonly context: DecisionContext;
  /** The finished task that last had the key. */
  readonly former?: TaskId | undefined;
  /** The number of scheduled runs of a purged task with the same key and schedule. */
  readonly scheduledRuns?: number | undefined;
  readonly reservation?: QuotaReservation;
  readonly put?: PutTaskResult;
}

export interface Change {
  readonly kind: 'change';
  readonly command: ChangeCommand;
  readonly task: Task | undefined;
  readonly put?: PutTaskResult;
}

export interface Proposal {
  readonly kind: 'propose';
  readonly decision: LogDecision;
  readonly taskId: TaskId;
  readonly deposedPolicy?: LeadershipLossPolicy;
  /**
   * Runs before the next entry is applied, whereas a promise resolves only after all entries of the turn. It does not
   * run at the deadline, because the decision can still be applied after that.
   */
  readonly onSettled?: ProposalCallback | undefined;
  /** Returns the outcome of the applied decision. */
  readOutcome(): SubmitOutcome | Promise<SubmitOutcome>;
  /** Returns the outcome if the failed precondition ends the write. With null, the write is decided again. */
  resolveConflict?(failed: Precondition): Promise<SubmitOutcome | null>;
}

export const reply = (outcome: Reply['outcome']): Reply => ({ kind: 'reply', outcome });
export const RETRY: Retry = { kind: 'retry' };
