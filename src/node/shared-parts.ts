import type { RaftCore } from '../raft/core.ts';
import type { CommandId } from '../tasks/command.ts';
import type { StateMeta } from '../tasks/entities.ts';
import type { TaskId } from '../tasks/task.ts';
import type { DecideEnd, WithNotices } from './deciding-ends.ts';
import type { TargetHealth } from './due/target-health.ts';
import type { Leadership } from './log/leadership.ts';
import type { Replica } from './log/replica.ts';
import type { Tracing } from './log/tracing.ts';
import type { NodeParts } from './node-parts.ts';
import type { ClusterTime } from './time/cluster-time.ts';

/** The objects that all parts of one node share. */
export interface SharedParts extends Omit<NodeParts, 'clock'> {
  readonly core: RaftCore;
  /** Shows cluster time. */
  readonly clock: ClusterTime;
  readonly tracing: Tracing;
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly meta: () => StateMeta;
  /** Returns the id of a new task. */
  readonly taskIdAt: (nowMs: number) => TaskId;
  readonly decideEnd: DecideEnd;
  readonly withNotices: WithNotices;
  readonly health: TargetHealth;
  /** Whether this node is its cluster: it is the only voter, and there are no other members. */
  readonly isAlone: () => boolean;
  /** Returns an id that no other question of any node has. */
  readonly nextAskId: () => CommandId;
  /** Called when something fails that the node depends on. The node stops working then. */
  readonly failed: (error: Error) => void;
}
