import type { MachineHost } from '../../../machines/host.ts';
import type { Clock } from '../../lib/base/clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { NodeIdentity } from '../../store/data-directory.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { CommandId } from '../../tasks/decide/command.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { SchedulePlanner } from '../../tasks/occurrences/due-times.ts';
import type { Transport } from '../../transport/transport.ts';
import type { LeadershipTracker } from './leadership.ts';
import type { Replica } from './replica.ts';

/** The dependencies that most subsystems of a running node share. Each class picks the ones that it uses. */
export interface NodeContext {
  readonly identity: NodeIdentity;
  readonly core: RaftCore;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly meta: () => StateMeta;
  readonly replica: Replica;
  readonly leadership: LeadershipTracker;
  readonly transport: Transport;
  readonly planner: SchedulePlanner;
  /** The cluster clock. */
  readonly clock: Clock;
  readonly machineHost: MachineHost;
  /** Aborted when the node starts to shut down. */
  readonly stopSignal: AbortSignal;
  readonly isSingleNode: () => boolean;
  /** Returns an id that is unique across the cluster. */
  readonly nextRpcId: () => CommandId;
  /** Stops the node after a storage failure or a violated invariant. */
  readonly failed: (error: Error) => void;
}
