import type { NotificationAppender, OutcomeDecider } from '../delivery/outcome-deciders.ts';
import type { Tracer } from '../observability/tracer.ts';
import type { RaftCore } from '../raft/core.ts';
import type { ClusterClock } from '../replication/cluster-clock.ts';
import type { Leadership } from '../replication/leadership.ts';
import type { Replica } from '../replication/replica.ts';
import type { TargetHealth } from '../scheduler/breaker/target-health.ts';
import type { CommandId } from '../tasks/command.ts';
import type { StateMeta } from '../tasks/entities.ts';
import type { TaskId } from '../tasks/task.ts';
import type { NodeDeps } from './dependencies.ts';

/** The dependencies that all subsystems of one node share. */
export interface SharedDeps extends Omit<NodeDeps, 'clock'> {
  readonly core: RaftCore;
  /** The cluster clock. */
  readonly clock: ClusterClock;
  readonly tracer: Tracer;
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly meta: () => StateMeta;
  /** Returns the id of a new task. */
  readonly taskIdAt: (nowMs: number) => TaskId;
  readonly decideResult: OutcomeDecider;
  readonly appendNotifications: NotificationAppender;
  readonly health: TargetHealth;
  /** Whether this is a single-node cluster: this node is the only voter and the only member. */
  readonly isSingleNode: () => boolean;
  /** Returns an RPC id that is unique across the cluster. */
  readonly nextRpcId: () => CommandId;
  /** Called when a dependency of the node fails. The node then stops working. */
  readonly failed: (error: Error) => void;
}
