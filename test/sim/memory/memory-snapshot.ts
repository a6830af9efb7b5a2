import type { LastIncluded } from '../../../src/store/log/log-store.ts';
import { formatHash } from '../../../src/store/state/rows/entity-hash.ts';
import {
  decodeExecution,
  decodeIdempotencyRecord,
  decodeMeta,
  decodeTask,
  encodeExecution,
  encodeIdempotencyRecord,
  encodeMeta,
  encodeTaskDefinition,
  encodeTaskStatus,
  parseRunKey,
} from '../../../src/store/state/rows/rows.ts';
import { computeHashAndCounts, createMemoryStateDisk, type MemoryStateDisk } from './memory-projection.ts';

/** The serializable form of an in-memory state. Equal states always encode to equal bytes. */
interface EncodedState {
  readonly index: number;
  readonly meta: string;
  readonly hash: string;
  readonly lastIncluded: LastIncluded | null;
  readonly tasks: readonly (readonly [taskId: string, status: string, definition: string])[];
  readonly executions: readonly (readonly [key: string, document: string])[];
  readonly keys: readonly (readonly [key: string, document: string])[];
}

export function encodeMemorySnapshot({
  index,
  meta,
  hash,
  lastIncluded,
  tasks,
  executions,
  keys,
}: MemoryStateDisk): Uint8Array {
  const state: EncodedState = {
    index,
    meta: encodeMeta(meta),
    hash: formatHash(hash),
    lastIncluded,
    tasks: sortByKey(tasks).map(([taskId, task]) => [taskId, encodeTaskStatus(task), encodeTaskDefinition(task)]),
    executions: sortByKey(executions).map(([key, execution]) => [key, encodeExecution(execution)]),
    keys: sortByKey(keys).map(([key, record]) => [key, encodeIdempotencyRecord(record)]),
  };
  return Buffer.from(JSON.stringify(state));
}

/** Decodes a snapshot. Returns undefined if the bytes are malformed or do not match their hash. */
export function decodeMemorySnapshot(bytes: Uint8Array): MemoryStateDisk | undefined {
  try {
    const state = JSON.parse(Buffer.from(bytes).toString()) as EncodedState;
    const disk = createMemoryStateDisk();
    disk.index = state.index;
    disk.lastIncluded = state.lastIncluded;
    disk.meta = decodeMeta(state.meta);
    for (const [taskId, status, definition] of state.tasks) {
      const task = decodeTask(taskId as Parameters<typeof decodeTask>[0], status, definition);
      disk.tasks.set(taskId, task);
    }
    for (const [key, document] of state.executions) {
      const { taskId, run } = parseRunKey(key);
      disk.executions.set(key, decodeExecution(taskId, run, document));
    }
    for (const [key, document] of state.keys) disk.keys.set(key, decodeIdempotencyRecord(key, document));
    Object.assign(disk, computeHashAndCounts(disk));
    return formatHash(disk.hash) === state.hash ? disk : undefined;
  } catch {
    return undefined;
  }
}

const sortByKey = <V>(map: ReadonlyMap<string, V>): (readonly [string, V])[] =>
  [...map].sort(([a], [b]) => (a < b ? -1 : 1));
