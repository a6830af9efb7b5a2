import type { Clock } from '../clock.ts';
import type { LocalWorkers } from '../dispatch/receivers.ts';
import type { Secrets } from '../dispatch/secrets.ts';
import type { Sender } from '../dispatch/sender.ts';
import type { JoinIntent } from '../raft/forming.ts';
import type { SnapshotMetadata } from '../raft/messages.ts';
import type { RaftRole } from '../raft/role.ts';
import type {
  ClusterId,
  Configuration,
  Incarnation,
  IndexedConfiguration,
  InstanceId,
  LogIndex,
  Member,
  MemberId,
  NodeId,
} from '../raft/types.ts';
import type { ReinterpretedSchedule } from '../schedule/misread.ts';
import type { LogStore } from '../store/log/log-store.ts';
import type { SnapshotStore } from '../store/snapshots/snapshot-store.ts';
import type { Projection } from '../store/state/projection.ts';
import type { LostTasks } from '../store/state/projection-repair.ts';
import type { GroupPaths } from '../store/store-layout.ts';
import type { SchedulePlanner } from '../tasks/due-times.ts';
import type { ClockJump } from '../tasks/entities.ts';
import type { NotificationFormat } from '../tasks/fields/choices.ts';
import type { AdminOperationOutcome, ClusterOperation } from '../tasks/operation.ts';
import type { TargetChanges } from '../tasks/outage.ts';
import type { TaskId } from '../tasks/task.ts';
import type { Transport } from '../transport/transport.ts';
import type { NodeHealth } from './api.ts';
import type { QueueStats } from './due/queue-stats.ts';
import type { QueueLimits } from './limits.ts';
import type { LogWriter } from './log/disk-work.ts';
import type { Replica } from './log/replica.ts';
import type { Compact } from './state/housekeeping.ts';
import type { BackUp } from './state/online-backup.ts';

/**
 * The parts that a node needs from outside. Everything that touches the world is passed in, so that the simulator can
 * run the same code.
 */
export interface NodeParts {
  readonly identity: {
    readonly clusterId: ClusterId;
    readonly nodeId: NodeId;
    readonly instance: InstanceId;
    readonly incarnation: Incarnation;
    /** The first start of this node as the only member of a cluster that continues with the state of another. */
    readonly aloneFrom?: Incarnation;
  };
  /** The configurations in the log, oldest first. The first one is that which was in force where the log begins. */
  readonly configurations: readonly IndexedConfiguration[];
  /** The kind of member that this node wants to become, if it is none yet. */
  readonly wants: JoinIntent;
  /** The version of entries that this node says it can read. If it is left out, that is the newest one it knows. */
  readonly featureLevel?: number;
  /**
   * How long before its due time this node claims a task, when it leads. If it is left out, tasks are claimed when they
   * are due.
   */
  readonly lookAheadMs?: number;
  /** The simulator passes tiny limits, so that every overflow path is taken. */
  readonly queueLimits?: QueueLimits;
  /** This node's limit of requests in flight. `sender` must have the same limit. Absent: BASE_IN_FLIGHT. */
  readonly maxInFlight?: number;
  /** How long a stop waits for callbacks in flight. */
  readonly stopTimeoutMs?: number;
  /** The secrets that tasks may name. */
  readonly secrets?: Secrets | undefined;
  /** The secret that signs the callbacks of tasks without a `signature`. */
  readonly signature?: string | null;
  /** The URL to call when an execution has failed for good and its task has no `on_failure`. */
  readonly onFailureUrl?: string | null;
  /** The URL to call when a target is down or back. */
  readonly onTargetUrl?: string | null;
  /** The URL to call each minute while callbacks can be sent. */
  readonly heartbeatUrl?: string | null;
  /** The format of the calls of `onFailureUrl` and `onTargetUrl`. */
  readonly noticeFormat?: NotificationFormat;
  readonly log: LogStore;
  readonly write: LogWriter;
  readonly projection: Projection;
  readonly snapshots: SnapshotStore;
  readonly transport: Transport;
  readonly sender: Sender;
  /** Programs that have opened connections to this node. */
  readonly receivers?: LocalWorkers | undefined;
  readonly planner: SchedulePlanner;
  readonly clock: Clock;
  readonly random: () => number;
  /** Makes a secret for the state. If it is left out, that is a random one. */
  readonly newKey?: () => string;
  /**
   * Returns the URL that other nodes are told, or null if there is none yet. A node without HTTP has no such function.
   */
  readonly httpUrl: (() => string | null) | null;
  readonly events: NodeEvents;
  /** Makes the log shorter. It is called now and then while the node works. */
  readonly compact: Compact;
  /** How long after the start the housekeeping begins. If it is left out, that is its usual interval. */
  readonly firstHousekeepingMs?: number;
  readonly backUp: BackUp;
  /** Left out if the state cannot be damaged, as in memory. */
  readonly stateMender?: StateMender;
  readonly group: number;
  /** Writes down that the next start has to have a number above this one. */
  readonly startAbove: (incarnation: number) => void;
  /** Called when log and state are closed. */
  readonly closed: () => void;
}

/** Makes a damaged state anew while the node works. */
export interface StateMender {
  /** Resolves when the new state is in place. */
  mend(inUse: StateInUse): Promise<void>;
  lostTasks(): LostTasks;
}

export interface StateInUse {
  readonly replica: Pick<Replica, 'appliedIndex' | 'core' | 'whileStill'>;
  readonly isStopping: () => boolean;
  /** Whether nobody else has what is lost here. */
  readonly isAlone: () => boolean;
  /** Fetches a whole state from another member into `paths.partial`. Resolves to null when the node stops. */
  readonly fetch: (paths: GroupPaths, fromIndex: LogIndex, why: Error) => Promise<SnapshotMetadata | null>;
}

/** The due times of this many tasks have changed. */
export interface Replanned {
  readonly tasks: number;
  readonly because: 'clock' | 'tzdata';
  /** So many tasks have schedules that an earlier version understood in another way. They keep their due times. */
  readonly misread: number;
  /** At most MISREAD_TOLD_MAX of them. */
  readonly misreadFirst: readonly (ReinterpretedSchedule & { readonly taskId: TaskId })[];
}

export interface NodeEvents {
  /** The state of the node has changed. */
  lifeChanged(health: NodeHealth): void;
  roleChanged(role: RaftRole, term: number): void;
  settled(count: number): void;
  /** The oldest run of a queue is `ageMs` overdue. The leader reports at most one queue a minute. */
  queueBehind(queue: QueueStats, ageMs: number): void;
  /** The leader has told which targets do not answer, and which answer again. */
  targetsChanged(changes: TargetChanges, nowMs: number): void;
  /** The monitor that is called each minute does not answer, or answers again (null). */
  heartbeat(problem: string | null): void;
  /**
   * The leader has noticed that the clock of the cluster was wrong. `wasSeen` tells whether it jumped while this node
   * was running. If not, it may have been wrong before.
   */
  clockJumped(jump: ClockJump, wasSeen: boolean): void;
  /**
   * This node is alone, and its clock shows a time that cannot be. It is called again with null when the clock shows a
   * possible time, or when this node is not alone any more.
   */
  clockImpossible(shownMs: number | null): void;
  /** The leader has looked through all tasks and corrected wrong due times. */
  replanned(told: Replanned): void;
  /** The log could not be made shorter, because no copy of the state could be made. */
  compactionPostponed(error: Error): void;
  /**
   * The state is damaged and is being made anew while the node works. It is called again with null when that is done.
   * `lost` names tasks that could not be saved.
   */
  mending(damage: Error | null, lost?: string | null): void;
  /**
   * There is no whole copy of the state here, so it is fetched from another member. `mending` is called when that is
   * done.
   */
  fetchingState(why: Error): void;
  /**
   * The log was damaged, but everything in it was found. It was written anew, and the damaged files are in the folder
   * `damagedCopy`.
   */
  logRegained(damage: Error, damagedCopy: string): void;
  /** The leader has written an operation to the audit and is carrying it out. */
  operating(asked: { readonly operation: ClusterOperation; readonly by: string }): void;
  /** This node has carried out an operation, as the leader or because it concerns this node. */
  operated(done: {
    readonly operation: ClusterOperation;
    readonly by: string;
    readonly end: AdminOperationOutcome;
  }): void;
  /** The leader reports that the members have changed for good. */
  membersChanged(configuration: Configuration): void;
  /** The leader has made a node with an empty data directory a member. */
  takenIn(member: Member): void;
  /** A node with an empty data directory has called, but cannot become a member now. */
  notTakenIn(nodeId: string, reason: string): void;
  /**
   * Another process has run as this very member, on a copy of its data directory, and the others ignore this one. If
   * the other one still runs, this one waits until it has ended. Then the node has to start anew.
   */
  otherProcess(isRunning: boolean): void;
  /**
   * Replaces `otherProcess` if the disk has failed, so that the node could not mark its log as stale. The node must not
   * restart on this data directory, because it would vote.
   */
  fencingFailed(): void;
  /** Another node has sent something impossible. It was ignored. */
  dropped(from: MemberId, cause: string): void;
  /** With `storage`, reads still work. With `invariant`, the process must end (exit code 70). */
  failed(kind: 'storage' | 'invariant', error: Error): void;
}
