import type { LogIndex } from '../../raft/types.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import { closing } from '../closing.ts';
import { openStateFileReadOnly, readStateFileMetadata } from '../state/projection-file.ts';
import { formatHash } from '../state/rows/entity-hash.ts';
import { decodeMeta } from '../state/rows/rows.ts';

/** The metadata of a copy of the projection (see `Projection.copyTo`), or of the state.db of a stopped node. */
export interface SnapshotMetadata {
  readonly appliedIndex: LogIndex;
  readonly meta: StateMeta;
  /** The hash that was stored with the last flush. `recomputeStateHash` checks whether the rows still match it. */
  readonly hash: string;
}

/** Reads the metadata of a snapshot file. Throws `StorageRefused` if the file is unusable. */
export function readSnapshotMetadata(file: string): SnapshotMetadata {
  using database = closing(openStateFileReadOnly(file));
  const { index, meta, hash } = readStateFileMetadata(database, file);
  return { appliedIndex: index, meta: decodeMeta(meta), hash: formatHash(hash) };
}
