import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { ClusterId, Configuration, Incarnation, InstanceId, NodeId } from '../raft/types.ts';
import { isNonNegativeInteger, parseChecksummedJson, toChecksummedJson } from './checksummed-json.ts';
import { closeOnError } from './closing.ts';
import { inheritLineage } from './cluster-lineage.ts';
import { makeDirectoryDurably, writeFileDurably } from './durable-file.ts';
import { assertDirectoryAccess, lockDirectory } from './exclusive-lock.ts';
import { ioError, StorageRefused } from './log/log-store.ts';
import { newerFormatError, STORE_FORMAT_VERSION, selectStoreFormatVersion } from './store-format.ts';
import { groupPaths, identityPaths } from './store-layout.ts';

const ID_BYTES = 12;

export interface NodeIdentity {
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  /**
   * A random id, generated when the directory is created. A node whose disk was wiped is therefore a different member
   * (invariant I8).
   */
  readonly instance: InstanceId;
  /**
   * The number of times that the node has started, beginning with 1. It is persisted before use, so two starts never
   * share a number (invariant I6).
   */
  readonly incarnation: Incarnation;
  /**
   * Set if the node was forced into a new single-node cluster that keeps the state of its old cluster. The value is the
   * node's first incarnation in the new cluster.
   */
  readonly aloneFrom?: Incarnation;
}

export interface IdentityRecord extends NodeIdentity {
  /** The store format version, which never decreases (see `store-format.ts`). */
  readonly format: number;
  /** Once this is true, a missing log means that the log was lost, not that the directory is new. */
  readonly logCreated: boolean;
  /**
   * True if the cluster has other members. The log was then either replicated from them or bootstrapped together with
   * them.
   */
  readonly joined?: boolean;
  /** True while a backup is being restored. The files do not form a usable store yet. */
  readonly restoring?: boolean;
}

export interface DataDirectory {
  readonly path: string;
  readonly identity: NodeIdentity;
  readonly format: number;
  readonly logCreated: boolean;
  /** Whether `joinCluster` was called in this incarnation or an earlier one. */
  readonly joined: boolean;
  /** Persists the id of the cluster that this node joins. Only valid for a directory that has no data yet. */
  joinCluster(clusterId: ClusterId): void;
  /** Records durably that the log exists. `openLogStore` calls this before it accepts the first write. */
  markLogCreated(): void;
  /** Durably ensures that the next incarnation is greater than `incarnation`. */
  raiseIncarnation(incarnation: number): void;
  /**
   * Durably raises the store format to the version that this cluster configuration requires. Must be called before any
   * data of that cluster is written.
   */
  raiseFormat(configuration: Pick<Configuration, 'featureLevel'>): void;
  /** Releases the lock. Close the stores first. */
  close(): void;
}

/**
 * Locks the data directory and increments the incarnation. Completes the creation of the directory if a crash
 * interrupted it. The identity is written first, atomically and in two copies, so that one flipped bit cannot cost a
 * single node all its tasks.
 */
export function openDataDirectory(path: string, nodeId: NodeId): DataDirectory {
  try {
    makeDirectoryDurably(path);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = code === 'EEXIST' || code === 'ENOTDIR' ? 'a file has this name, or is part of the path' : message;
    throw new StorageRefused(
      'io',
      `cannot create the data directory ${resolve(path)}: ${reason}`,
      'Set --data-dir to a path that this user can write to.',
      error,
    );
  }
  return closeOnError(lockDirectory(path), (lock) => {
    let record = nextIncarnationRecord(path, nodeId);
    writeIdentity(path, record);
    const update = (changes: Partial<IdentityRecord>): void => {
      record = { ...record, ...changes };
      writeIdentity(path, record);
    };
    return {
      path,
      get identity() {
        const { format: _, logCreated: _created, joined: _joined, ...identity } = record;
        return identity;
      },
      get format() {
        return record.format;
      },
      joinCluster: (clusterId) => update({ clusterId, joined: true }),
      get logCreated() {
        return record.logCreated;
      },
      get joined() {
        return record.joined === true;
      },
      markLogCreated: () => update({ logCreated: true }),
      raiseIncarnation(incarnation) {
        update({ incarnation: Math.max(record.incarnation, incarnation) as Incarnation });
      },
      raiseFormat(configuration) {
        const format = selectStoreFormatVersion(configuration);
        if (format > record.format) update({ format });
      },
      close: () => lock.close(),
    };
  });
}

/**
 * Returns a new identity for a node that leaves its cluster and becomes the only member of a new one. The caller must
 * persist it before the next start.
 */
export const toSingleNodeIdentity = (identity: NodeIdentity): NodeIdentity => ({
  ...identity,
  clusterId: inheritLineage(identity.clusterId, generateRandomId()),
  aloneFrom: (identity.incarnation + 1) as Incarnation,
});

const FIRST_INCARNATION = 1 as Incarnation;

function nextIncarnationRecord(path: string, nodeId: NodeId): IdentityRecord {
  const stored = readIdentity(path);
  if (stored === undefined) {
    return {
      format: 1,
      clusterId: generateRandomId() as ClusterId,
      nodeId,
      instance: generateRandomId() as InstanceId,
      incarnation: FIRST_INCARNATION,
      logCreated: false,
    };
  }
  if (stored.nodeId !== nodeId)
    throw new StorageRefused(
      'format',
      `${resolve(path)} is the data directory of node ${stored.nodeId}, not of ${nodeId}`,
      `Start it with --node-id ${stored.nodeId}, or give ${nodeId} a directory of its own with --data-dir. ` +
        `To move a single node's tasks to ${nodeId}, use 'xcron store backup', then 'xcron store restore --node-id ${nodeId}'.`,
    );
  return { ...stored, incarnation: (stored.incarnation + 1) as Incarnation };
}

/**
 * Reads both copies of the identity and returns the one with the higher incarnation. Returns undefined if the directory
 * is still empty.
 */
export function readIdentity(path: string): IdentityRecord | undefined {
  const present = identityPaths(path).filter((file) => existsSync(file));
  if (present.length === 0) {
    assertDirectoryAccess(path);
    const group = groupPaths(path);
    if (!existsSync(group.log) && !existsSync(group.guard)) return undefined;
    throw new StorageRefused(
      'damaged',
      `${resolve(path)} contains a log but no identity file`,
      'Restore the file `identity` from a backup of this directory. In a cluster, empty the directory: the node then rejoins.',
    );
  }
  const records = present.map((file) => parseIdentity(path, readFileSync(file, 'utf8')));
  const intact = records.filter((record) => record !== undefined);
  const [latest] = intact.sort((a, b) => b.incarnation - a.incarnation);
  if (latest?.restoring === true)
    throw new StorageRefused(
      'damaged',
      `a restore into ${resolve(path)} was interrupted`,
      'Empty the directory, and run `xcron store restore` again.',
    );
  if (latest !== undefined) return latest;
  throw new StorageRefused(
    'damaged',
    `the identity of ${resolve(path)} cannot be read: ${present.join(' and ')} fail their checksum`,
    'Restore the file `identity` from a backup of this directory. In a cluster, empty the directory: the node then rejoins.',
  );
}

function parseIdentity(path: string, text: string): IdentityRecord | undefined {
  const record = parseChecksummedJson(text);
  if (record === undefined) return undefined;
  const { format, clusterId, nodeId, instance, incarnation, logCreated, joined, restoring, aloneFrom } = record;
  if (!isNonNegativeInteger(format) || format > STORE_FORMAT_VERSION)
    throw newerFormatError(resolve(path), format, STORE_FORMAT_VERSION);
  if (typeof clusterId !== 'string' || typeof nodeId !== 'string' || typeof instance !== 'string') return undefined;
  if (!isNonNegativeInteger(incarnation) || typeof logCreated !== 'boolean') return undefined;
  return {
    format,
    clusterId: clusterId as ClusterId,
    nodeId: nodeId as NodeId,
    instance: instance as InstanceId,
    incarnation: incarnation as Incarnation,
    logCreated,
    ...(joined === true ? { joined } : {}),
    ...(restoring === true ? { restoring } : {}),
    ...(isNonNegativeInteger(aloneFrom) ? { aloneFrom: aloneFrom as Incarnation } : {}),
  };
}

export const generateRandomId = (): string => randomBytes(ID_BYTES).toString('hex');

export function writeIdentity(path: string, record: IdentityRecord): void {
  for (const file of identityPaths(path)) {
    try {
      writeFileDurably(file, `${toChecksummedJson({ ...record })}\n`);
    } catch (error) {
      const remedy = 'Free space on the device, or make the directory writable, and start again.';
      throw ioError(`cannot write ${file}`, remedy, error);
    }
  }
}
