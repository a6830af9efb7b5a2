import { type Clock, resolveWithin, sleep } from '../../lib/base/clock.ts';
import type { Result } from '../../lib/base/result.ts';
import type { CheckOutcome, ProblemCheck } from '../../tasks/cluster/problems.ts';
import {
  type BackupDestination,
  computeSha256,
  nameBackup,
  type OpenBackup,
  parseBackupNames,
  type StoredBackup,
} from './backup-destination.ts';
import { type DataDisk, findBackupShortage } from './backup-room.ts';
import {
  BACKUP_CLEANUP_MS_MAX,
  BACKUP_CLOCK_SKEW_MS_MAX,
  BACKUP_POLL_INTERVAL_MS,
  BACKUP_RETRY_MAX_MS,
  BACKUP_RETRY_MIN_MS,
  BACKUP_STALE_GRACE_MS,
} from './limits.ts';

/** The node whose state is backed up. */
export interface BackupSource {
  readonly dataDirectory: string;
  measureDisk(): Promise<DataDisk | null>;
  /** Returns null unless the node is the leader and ready. */
  leadership(): { readonly clusterId: string; readonly term: number } | null;
  /** Whether the cluster has tasks other than notifications, and schedules them. */
  isInUse(): Promise<boolean>;
  open(): Promise<Result<OpenBackup, string>>;
}

interface BackupSchedulerOptions {
  readonly source: BackupSource;
  readonly destination: BackupDestination;
  readonly intervalMs: number;
  readonly keep: number;
  readonly clock: Clock;
  readonly events: {
    stored(file: string, bytes: number): void;
    failed(reason: string, retryMs: number): void;
    rotationFailed(reason: string): void;
  };
}

/** What a leader has learned in one term. It is void in a later term, because other leaders took backups meanwhile. */
interface TermFindings {
  readonly term: number | null;
  backup: CheckOutcome;
  rotation: CheckOutcome;
  /** The time of the newest backup, or of the term's first attempt if none is known. */
  newestAtMs: number;
}

const NO_FINDINGS: Readonly<TermFindings> = {
  term: null,
  backup: { state: 'unknown' },
  rotation: { state: 'unknown' },
  newestAtMs: Infinity,
};

/**
 * Takes scheduled backups while the node is the leader. A backup is due one interval after the newest intact backup of
 * this cluster at the destination, so restarts and failovers keep the schedule. The node never waits for this class.
 */
export class BackupScheduler {
  readonly #options: BackupSchedulerOptions;
  readonly #abort = new AbortController();
  #running: Promise<void> = Promise.resolve();
  /** The newest backup that this process has read back and found intact. */
  #verified: StoredBackup | null = null;
  /** The backups at the destination that failed verification. Rotation deletes them first. */
  #corrupt = new Set<string>();
  #findings: TermFindings = { ...NO_FINDINGS };

  constructor(options: BackupSchedulerOptions) {
    this.#options = options;
  }

  /** The time of the newest verified backup, or 0 if this process knows none. */
  get lastSuccessMs(): number {
    return this.#verified?.madeAtMs ?? 0;
  }

  /** Failing and stale backups are one problem, because the first leads to the second. */
  check(): readonly ProblemCheck[] {
    const { source, clock, intervalMs } = this.#options;
    const isCurrent = source.leadership()?.term === this.#findings.term;
    const { backup, rotation, newestAtMs } = isCurrent ? this.#findings : NO_FINDINGS;
    const isStale = backup.state !== 'failed' && clock.nowMs() - newestAtMs > 2 * intervalMs + BACKUP_STALE_GRACE_MS;
    const outcome: CheckOutcome = isStale
      ? { state: 'failed', text: `No backup has completed since ${new Date(newestAtMs).toISOString()}` }
      : backup;
    return [
      { kind: 'backup_failing', subject: null, ...outcome },
      { kind: 'backup_rotation_failing', subject: null, ...rotation },
    ];
  }

  start(): void {
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await resolveWithin(this.#options.clock, BACKUP_CLEANUP_MS_MAX, this.#running);
  }

  async #run(): Promise<void> {
    const { source, clock, intervalMs, events } = this.#options;
    const { signal } = this.#abort;
    let nextCheckMs = 0;
    let failures = 0;
    while (!signal.aborted) {
      let delayMs = Math.min(intervalMs, BACKUP_POLL_INTERVAL_MS);
      const leadership = source.leadership();
      if (leadership !== null) {
        const isNewTerm = leadership.term !== this.#findings.term;
        if (isNewTerm) this.#findings = { ...NO_FINDINGS, term: leadership.term, newestAtMs: clock.nowMs() };
        if (isNewTerm || clock.monotonicMs() >= nextCheckMs) {
          let waitMs: number;
          try {
            const { madeAtMs } = await this.#backUpIfDue(leadership.clusterId);
            waitMs = Math.min(intervalMs, madeAtMs + intervalMs - clock.nowMs());
            failures = 0;
            this.#findings = { ...this.#findings, backup: { state: 'ok' }, newestAtMs: madeAtMs };
          } catch (error) {
            waitMs = Math.min(intervalMs, BACKUP_RETRY_MAX_MS, BACKUP_RETRY_MIN_MS * 2 ** failures);
            failures += 1;
            if (signal.aborted) return;
            this.#findings.backup = { state: 'failed', text: `Backups are failing: ${messageOf(error)}` };
            events.failed(messageOf(error), waitMs);
          }
          nextCheckMs = clock.monotonicMs() + waitMs;
        }
        delayMs = Math.min(delayMs, Math.max(0, Math.ceil(nextCheckMs - clock.monotonicMs())));
      }
      if (!signal.aborted) await sleep(clock, delayMs, signal);
    }
  }

  /** Returns the newest verified backup, which is a new one if one was due. */
  async #backUpIfDue(clusterId: string): Promise<StoredBackup> {
    const { source, destination, clock, intervalMs, keep } = this.#options;
    // A partial listing only causes an early backup, and keeps more of the old ones.
    const all = parseBackupNames(await destination.list(this.#abort.signal, { mayBePartial: true }));
    const own = all.filter((backup) => backup.clusterId === clusterId);
    this.#corrupt = new Set(own.map(({ name }) => name).filter((name) => this.#corrupt.has(name)));
    const newest = own.find((backup) => this.#isPlausible(backup));
    if (newest !== undefined) this.#findings.newestAtMs = newest.madeAtMs;
    if (newest !== undefined && (newest.name === this.#verified?.name || (await this.#verifyExisting(newest)))) {
      if (clock.nowMs() < newest.madeAtMs + intervalMs) return newest;
    }
    // A backup of an empty replacement node or of a test restore would supersede the others, or make a restore ask.
    if (own.length === 0 && all[0] !== undefined && !(await source.isInUse())) {
      throw new Error(
        `this cluster has no tasks or is paused, and ${destination.locate(all[0].name)} is a backup of another cluster. ` +
          'If this node replaces that cluster, restore the backup with "xcron store restore"',
      );
    }
    await destination.removePartialFiles?.(clusterId);
    const ranked = own.toSorted((a, b) => Number(this.#isPlausible(b)) - Number(this.#isPlausible(a)));
    const earlier = await this.#makeRoom(ranked.map(({ name }) => name));
    const stored = await this.#store(clusterId);
    await this.#rotate(earlier.slice(keep - 1));
    return stored;
  }

  /** Deletes the backups beyond `keep` if the next one does not fit, and returns the rest. Throws if that is not enough. */
  async #makeRoom(ranked: readonly string[]): Promise<readonly string[]> {
    const { source, destination, keep } = this.#options;
    const sizes = await destination.measureOn?.(source.dataDirectory, ranked);
    if (!sizes) return ranked;
    const disk = await source.measureDisk();
    const shortage = disk && findBackupShortage(disk, sizes, keep);
    if (shortage === null) return ranked;
    const kept = ranked.slice(0, keep);
    if (ranked.length <= keep) throw new Error(shortage);
    if (!kept.some((name) => name === this.#verified?.name))
      throw new Error(
        `another backup does not fit, and old ones stay until ${kept[0]} is readable and intact, or is removed`,
      );
    await this.#rotate(ranked.slice(keep));
    return this.#makeRoom(kept);
  }

  #isPlausible({ name, madeAtMs }: StoredBackup): boolean {
    return !this.#corrupt.has(name) && madeAtMs <= this.#options.clock.nowMs() + BACKUP_CLOCK_SKEW_MS_MAX;
  }

  /** An unreadable backup must not prevent the next one. */
  #verifyExisting(backup: StoredBackup): Promise<boolean> {
    return this.#verify(backup).catch(() => false);
  }

  /** Reads a backup from the destination, and compares it with the checksum of the verified original. */
  async #verify(backup: StoredBackup): Promise<boolean> {
    const sha256 = await computeSha256(this.#options.destination.read(backup.name, this.#abort.signal));
    const isIntact = sha256.startsWith(backup.checksum);
    if (isIntact) this.#verified = backup;
    else this.#corrupt.add(backup.name);
    return isIntact;
  }

  async #store(clusterId: string): Promise<StoredBackup> {
    const { source, destination, clock, events } = this.#options;
    const { signal } = this.#abort;
    signal.throwIfAborted();
    const madeAtMs = clock.nowMs();
    const opened = await source.open();
    if (!opened.ok) throw new Error(opened.error);
    const backup = nameBackup(clusterId, madeAtMs, opened.value.sha256);
    await destination.write(backup.name, opened.value, signal).finally(() => opened.value.close());
    try {
      if (!(await this.#verify(backup)))
        throw new Error(`${destination.locate(backup.name)} differs from the file that was written`);
    } catch (error) {
      // Otherwise every retry would add an unverified file, and a restore would select it.
      if (!signal.aborted) await destination.remove(backup.name, signal).catch(() => undefined);
      throw error;
    }
    events.stored(destination.locate(backup.name), opened.value.bytes);
    return backup;
  }

  /**
   * Deletes the surplus of the backups that were listed before the new one was taken. A former leader therefore never
   * deletes the backup that its successor took meanwhile.
   * Only this cluster's backups are rotated, never those of another lineage. In a directory that the nodes do not
   * share, each node keeps its own series.
   */
  async #rotate(surplus: readonly string[]): Promise<void> {
    const { destination, events } = this.#options;
    const { signal } = this.#abort;
    try {
      for (const name of surplus.toReversed()) await destination.remove(name, signal);
      this.#findings.rotation = { state: 'ok' };
    } catch (error) {
      if (signal.aborted) return;
      this.#findings.rotation = { state: 'failed', text: `Old backups cannot be deleted: ${messageOf(error)}` };
      events.rotationFailed(messageOf(error));
    }
  }
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
