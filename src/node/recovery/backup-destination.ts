import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { lineageOf } from '../../store/cluster-lineage.ts';

/** A backup that is open for reading. Its file is already unlinked, so `close` or the end of the process frees it. */
export interface OpenBackup {
  readonly bytes: number;
  /** The size without holes, if it is known. */
  readonly allocatedBytes?: number;
  /** The SHA-256 of the file, in hex. */
  readonly sha256: string;
  /** Reads the file from its start. Every chunk but the last has `chunkBytes` bytes. */
  read(chunkBytes?: number): AsyncIterable<Buffer>;
  close(): Promise<void>;
}

/** A directory or a bucket prefix that stores backups. The methods reject on failure and when `signal` aborts. */
export interface BackupDestination {
  /** Returns the path or URL of a file, for messages. */
  locate(name: string): string;
  /** Returns the file names, without those in subdirectories. Fails if it cannot get all, unless `mayBePartial` is set. */
  list(signal: AbortSignal, options?: { readonly mayBePartial: boolean }): Promise<readonly string[]>;
  /** Returns the size of a file in bytes. */
  size(name: string, signal: AbortSignal): Promise<number>;
  /** Removes the partial files that a killed node of this cluster left behind. */
  removePartialFiles?(clusterId: string): Promise<void>;
  /** Returns the space that each file takes on the file system of `path`, or null if they are stored elsewhere. */
  measureOn?(path: string, names: readonly string[]): Promise<readonly number[] | null>;
  /** Stores a backup atomically: `name` never refers to a partial file. */
  write(name: string, backup: OpenBackup, signal: AbortSignal): Promise<void>;
  read(name: string, signal: AbortSignal): AsyncIterable<Buffer>;
  remove(name: string, signal: AbortSignal): Promise<void>;
}

/**
 * A scheduled backup. Its name contains the time, the lineage, the cluster id and a checksum, so that a listing is
 * enough to compute the next due time, select a backup and verify the file.
 */
export interface StoredBackup {
  readonly name: string;
  readonly madeAtMs: number;
  readonly lineage: string;
  readonly clusterId: string;
  /** The start of the file's SHA-256, in hex. */
  readonly checksum: string;
}

export const BACKUP_NAME_PREFIX = 'xcron-';
const BACKUP_NAME = /^xcron-(\d{4}-\d\d-\d\dT\d\d)(\d\d)(\d\d\.\d{3}Z)-(?:\w+-)?(\w+)-([0-9a-f]{16})\.backup$/;

export function nameBackup(clusterId: string, madeAtMs: number, sha256: string): StoredBackup {
  const checksum = sha256.slice(0, 16);
  const time = new Date(madeAtMs).toISOString().replaceAll(':', '');
  const lineage = lineageOf(clusterId);
  const name = `${BACKUP_NAME_PREFIX}${time}-${lineage}-${clusterId}-${checksum}.backup`;
  return { name, madeAtMs, lineage, clusterId, checksum };
}

/** Returns the scheduled backups among file names, newest first. */
export function parseBackupNames(names: readonly string[]): readonly StoredBackup[] {
  return names
    .flatMap((name) => {
      const [, hour, minute, second, clusterId = '', checksum = ''] = BACKUP_NAME.exec(name) ?? [];
      const madeAtMs = Date.parse(`${hour}:${minute}:${second}`);
      const lineage = lineageOf(clusterId);
      return clusterId === '' || Number.isNaN(madeAtMs) ? [] : [{ name, madeAtMs, lineage, clusterId, checksum }];
    })
    .sort((a, b) => b.madeAtMs - a.madeAtMs);
}

export async function computeSha256(chunks: AsyncIterable<Buffer>): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest('hex');
}

/** Lists a destination, and writes, reads and deletes a small file in it. The error names the step that failed. */
export function testDestination(destination: BackupDestination, signal: AbortSignal): Promise<Result<void, string>> {
  // Credential providers and hung mounts ignore the signal.
  const timedOut = once(signal, 'abort').then(() => refused(`${destination.locate('')} did not respond in time`));
  return Promise.race([runTestSteps(destination, signal), timedOut]);
}

async function runTestSteps(destination: BackupDestination, signal: AbortSignal): Promise<Result<void, string>> {
  const name = `${BACKUP_NAME_PREFIX}test-${randomUUID()}`;
  const read = (): Readable => Readable.from(Buffer.from(name));
  const sha256 = await computeSha256(read());
  let step: 'list' | 'write to' | 'read from' | 'delete from' = 'list';
  try {
    await destination.list(signal);
    step = 'write to';
    await destination.write(name, { bytes: name.length, sha256, read, close: async () => {} }, signal);
    step = 'read from';
    if ((await computeSha256(destination.read(name, signal))) !== sha256)
      throw new Error('the file differs from the one that was written');
    step = 'delete from';
    return ok(await destination.remove(name, signal));
  } catch (error) {
    if (step === 'read from') await destination.remove(name, signal).catch(() => undefined);
    const cause: unknown = signal.aborted ? signal.reason : error;
    return refused(`cannot ${step} ${destination.locate('')}: ${cause instanceof Error ? cause.message : cause}`);
  }
}
