import type { Presence } from '../../src/node/downtime/presence.ts';
import type { RpcMessage } from '../../src/node/rpc/messages.ts';
import type { DiscoveryMessage } from '../../src/raft/bootstrap.ts';
import type { Message } from '../../src/raft/messages.ts';
import type { Configuration } from '../../src/raft/types.ts';
import type { IdentityRecord } from '../../src/store/data-directory.ts';
import type { GuardRecord } from '../../src/store/log/guard-file.ts';
import type { LastIncluded } from '../../src/store/log/log-store.ts';
import type { BackupRecord } from '../../src/store/repair/backup-file.ts';
import type { SnapshotMetadata } from '../../src/store/snapshots/snapshot-reader.ts';
import type { ProjectionCounts } from '../../src/store/state/rows/rows.ts';
import type { IdempotencyRecord, StateMeta } from '../../src/tasks/entities.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import type { EntryContent } from '../../src/tasks/log/entry.ts';
import type { PurgedTaskRuns } from '../../src/tasks/retention/purged-tasks.ts';
import type { Task } from '../../src/tasks/task.ts';
import type { TraceHeader, TraceRecord } from '../../src/trace/format.ts';
import type { FrameOrigin } from '../../src/transport/batch-codec.ts';

/**
 * Every type that reaches a disk or another node through `JSON.stringify`. The property names of these types are the
 * format. `formats.full.test.ts` pins them, so add a type here when it becomes stored or sent.
 */
export interface SerializedTypes {
  readonly row: {
    readonly task: Task;
    readonly execution: Execution;
    readonly key: IdempotencyRecord;
    readonly meta: StateMeta;
    readonly counts: ProjectionCounts;
    readonly purged: PurgedTaskRuns;
  };
  readonly log: { readonly entry: EntryContent; readonly configuration: Configuration; readonly base: LastIncluded };
  readonly file: {
    readonly identity: IdentityRecord;
    readonly guard: GuardRecord;
    readonly snapshot: SnapshotMetadata;
    readonly backup: BackupRecord;
    readonly presence: Presence;
  };
  readonly peer: {
    readonly frame: FrameOrigin;
    readonly raft: Message;
    readonly discovery: DiscoveryMessage;
    readonly rpc: RpcMessage;
  };
  readonly trace: { readonly header: TraceHeader; readonly record: TraceRecord };
}
