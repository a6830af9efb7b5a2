import type { Clock } from '../base/clock.ts';
import type { LocalWorkers } from '../delivery/http/receivers.ts';
import type { SecretStore } from '../delivery/http/secrets.ts';
import type { Sender } from '../delivery/http/sender.ts';
import type { TraceContextMode } from '../delivery/trace-context.ts';
import type { JoinIntent } from '../raft/bootstrap.ts';
import type { RaftRole } from '../raft/role.ts';
import type {
  ClusterId,
  Configuration,
  Incarnation,
  IndexedConfiguration,
  InstanceId,
  Member,
  MemberId,
  NodeId,
} from '../raft/types.ts';
import type { OnlineBackup } from '../recovery/online-backup.ts';
import type { StateRepairer } from '../recovery/repair-workspace.ts';
import type { BackupStager } from '../recovery/staged-backup.ts';
import type { LogCompactor } from '../replication/log-compaction.ts';
import type { LogWriter } from '../replication/write-queue.ts';
import type { QueueStats } from '../rpc/target-status.ts';
import type { ReinterpretedSchedule } from '../schedule/legacy-parse.ts';
import type { QueueLimits } from '../scheduler/limits.ts';
import type { LogStore } from '../store/log/log-store.ts';
import type { SnapshotStore } from '../store/snapshots/snapshot-store.ts';
import type { Projection } from '../store/state/projection.ts';
import type { AdminOperationOutcome, ClusterOperation } from '../tasks/cluster/operation.ts';
import type { ClockJump } from '../tasks/entities.ts';
import type { NotificationFormat } from '../tasks/fields/choices.ts';
import type { SchedulePlanner } from '../tasks/occurrences/due-times.ts';
import type { TargetChanges } from '../tasks/retries/outage.ts';
import type { TaskId } from '../tasks/task.ts';
import type { Transport } from '../transport/transport.ts';
import type { NodeHealth } from './health.ts';

/** The external dependencies of a node. All I/O is injected, so that the simulator can run the same code. */
export interface NodeDeps {
  readonly identity: {
    readonly clusterId: ClusterId;
    readonly nodeId: NodeId;
    readonly instance: InstanceId;
    readonly incarnation: Incarnation;
    /**
     * The incarnation in which this node became the only member of a new cluster that was created from another
     * cluster's state.
     */
    readonly aloneFrom?: Incarnation;
  };
  /** The configurations in the log, oldest first. The first is the one in effect at the start of the log. */
  readonly configurations: readonly IndexedConfiguration[];
  /** How this node wants to join a cluster, if it is not a member yet. */
  readonly wants: JoinIntent;
  /** The highest entry version that this node advertises. Defaults to the newest version that it supports. */
  readonly featureLevel?: number;
  /**
   * How long before their due time this node claims runs when it is the leader. By default, runs are claimed when they
   * are due.
   */
  readonly lookAheadMs?: number;
  /** The simulator passes tiny limits, so that every overflow path is taken. */
  readonly queueLimits?: QueueLimits;
  /** This node's limit of requests in flight. `sender` must have the same limit. Absent: FALLBACK_MAX_IN_FLIGHT. */
  readonly maxInFlight?: number;
  /** How long a shutdown waits for callbacks in flight. */
  readonly stopTimeoutMs?: number;
  /** Whether the node shares its process with an application, which a callback can crash. */
  readonly isEmbedded?: boolean | undefined;
  /** The secrets that tasks may reference. */
  readonly secrets?: SecretStore | undefined;
  /** The secret that signs the callbacks of tasks without a `signature`. */
  readonly signature?: string | null;
  /** Whether a run without a parent starts a trace. Absent: `always`. */
  readonly traceContext?: TraceContextMode | undefined;
  /** The URL to call when an execution has failed permanently and its task has no `on_failure`. */
  readonly onFailureUrl?: string | null;
  /** The URL to call when a target goes down or recovers. */
  readonly onTargetUrl?: string | null;
  /** The watchdog URL, which is pinged every minute while callbacks can be sent. */
  readonly heartbeatUrl?: string | null;
  /** The format of the notifications sent to `onFailureUrl` and `onTargetUrl`. */
  readonly notificationFormat?: NotificationFormat;
  readonly log: LogStore;
  readonly write: LogWriter;
  readonly projection: Projection;
  readonly snapshots: SnapshotStore;
  readonly transport: Transport;
  readonly sender: Sender;
  /** The `User-Agent` of the jobs that workers poll, and the clock of their `webhook-timestamp`, as for `sender`. */
  readonly userAgent?: string;
  readonly timestampMs?: (() => number) | undefined;
  /** The receivers that are connected to this node. */
  readonly receivers?: LocalWorkers | undefined;
  readonly planner: SchedulePlanner;
  readonly clock: Clock;
  readonly random: () => number;
  /** Generates a secret key for the replicated state. Defaults to a random key. */
  readonly generateKey?: () => string;
  /**
   * Returns the URL that this node advertises to its peers, or null if it has none yet. The field is null on a node
   * without HTTP.
   */
  readonly httpUrl: (() => string | null) | null;
  readonly events: NodeEvents;
  /** Compacts the log. Called periodically while the node runs. */
  readonly compact: LogCompactor;
  /** The delay before the first log compaction, and before the first retention pass of a term. Defaults to the housekeeping interval. */
  readonly firstHousekeepingMs?: number;
  readonly backUp: OnlineBackup;
  /** Omitted if the state is in memory. */
  readonly stageBackup?: BackupStager;
  /** Omitted if the state cannot become corrupt, as with an in-memory state. */
  readonly stateRepairer?: StateRepairer;
  readonly group: number;
  /** Persists that the next incarnation must be higher than this one. */
  readonly setIncarnationFloor: (incarnation: number) => void;
  /** Called after the log and the state have been closed. */
  readonly onClosed: () => void;
}

/** The result of replanning: `tasks` is the number of tasks whose due times changed. */
export interface ReplanReport {
  readonly tasks: number;
  readonly because: 'clock' | 'tzdata';
  /** The number of tasks whose schedules an earlier version parsed differently. These tasks keep their due times. */
  readonly misparsed: number;
  /** The first REINTERPRETED_SCHEDULES_REPORTED_MAX of those tasks. */
  readonly misparsedSample: readonly (ReinterpretedSchedule & { readonly taskId: TaskId })[];
}

export interface NodeEvents {
  /** The node's lifecycle state or health has changed. */
  healthChanged(health: NodeHealth): void;
  roleChanged(role: RaftRole, term: number): void;
  claimsReclaimed(count: number): void;
  /** The oldest run of a queue is `ageMs` overdue. The leader reports at most one queue a minute. */
  queueBehind(queue: QueueStats, ageMs: number): void;
  /** The leader has recorded which targets went down and which recovered. */
  targetsChanged(changes: TargetChanges, nowMs: number): void;
  /** The watchdog ping has started to fail, or succeeds again (`problem` is null). */
  watchdogPingChanged(problem: string | null): void;
  /**
   * The leader has detected that the cluster clock was wrong. `wasObserved` is true if the clock jumped while this node
   * was running; otherwise it may have been wrong earlier.
   */
  clockJumped(jump: ClockJump, wasObserved: boolean): void;
  /**
   * The clock of a single-node cluster shows an implausible time. Called again with null when the time is plausible or
   * another member has joined.
   */
  clockImplausible(clockMs: number | null): void;
  /** The leader has scanned all tasks and corrected wrong due times. */
  replanned(report: ReplanReport): void;
  /** Log compaction was postponed because the state snapshot failed. */
  compactionPostponed(error: Error): void;
  /**
   * The state is corrupt, and an online repair has started. Called again with null when the repair is complete. `lost`
   * names the tasks that could not be salvaged.
   */
  stateRepair(corruption: Error | null, lost?: string | null): void;
  /**
   * This node has no intact copy of the state and is fetching one from another member. `stateRepair` is called on
   * completion.
   */
  fetchingState(why: Error): void;
  /**
   * The log was corrupt, but all its entries were salvaged and rewritten. The corrupt files are in `corruptFilesDir`.
   */
  logSalvaged(corruption: Error, corruptFilesDir: string): void;
  /** The leader has recorded an admin operation in the audit log and is executing it. */
  operationStarted(request: { readonly operation: ClusterOperation; readonly by: string }): void;
  /** This node has executed an admin operation, either as the leader or because the operation is local to it. */
  operationFinished(done: {
    readonly operation: ClusterOperation;
    readonly by: string;
    readonly end: AdminOperationOutcome;
  }): void;
  /** A membership change has been committed. Called only on the leader. */
  membersChanged(configuration: Configuration): void;
  /** The leader has admitted a node with an empty data directory as a member. */
  memberAdmitted(member: Member): void;
  /** A node with an empty data directory has requested to join, but cannot be admitted now. */
  joinRejected(nodeId: string, reason: string): void;
  /**
   * Another process has run as this member on a copy of its data directory, so the peers ignore this process. If the
   * duplicate is still running, this process waits for it to exit. The node must then restart.
   */
  duplicateProcessDetected(isRunning: boolean): void;
  /**
   * Replaces `duplicateProcessDetected` if the disk has failed, so that the node could not mark its log as stale. The
   * node must not restart on this data directory, because it would vote.
   */
  fencingFailed(): void;
  /** An invalid message from another node was dropped. */
  messageDropped(from: MemberId, cause: string): void;
  /**
   * The node has failed. After a `storage` failure, reads still work. After an `invariant` failure, the process must
   * exit (code 70).
   */
  failed(kind: 'storage' | 'invariant', error: Error): void;
}
