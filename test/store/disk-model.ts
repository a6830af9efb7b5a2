import { assessDisk, computeExcessBytes, type DiskStatus, hasRoom, RUN_BYTES } from '../../src/store/disk-rule.ts';
import { getCopyMarginBytes } from '../../src/store/disk-space.ts';
import { type SpaceRecord, trackLentSpace } from '../../src/store/lent-space.ts';
import { computeAutoLimitBytes } from '../../src/tasks/retention/size-limit.ts';

const COPIED_BYTES_PER_SECOND = 5e7;
const SCHEDULE_BYTES_PER_SECOND = 600;
const RESULT_BYTES = 400;
const LOG_WAL_BYTES = 4e6;
const DELETED_TASKS_MAX = 25_000;
const HOUSEKEEPING_SECONDS = 5;
const CHECKS_PER_STEP = 10;

interface ModelOptions {
  readonly totalBytes: number;
  readonly payloadBytes: number;
  /** The size limit cannot delete the finished work. */
  readonly isProtected?: boolean;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** A numeric model of one node's files with `--size auto`. The real rule decides, on a status that is five seconds old. */
export class DiskModel {
  otherBytes = 0;
  historyBytes = 0;
  deletedBytes = 0;
  waitingTasks = 0;
  seconds = 0;
  refusedSeconds = 0;
  isAccepting = true;
  readonly #options: ModelOptions;
  readonly #stepSeconds: number;
  readonly #rowBytes: number;
  readonly #files = { state: 0, snapshot: 0, log: LOG_WAL_BYTES, wal: 0 };
  readonly #statuses: DiskStatus[] = [];
  readonly #recentlyAccepted: number[] = [];
  readonly #recentlyFinished: number[] = [];
  #keptBytes = 1e6;
  #entryBytes = 0;
  #copy: { bytes: number; writtenBytes: number; entryBytes: number } | null = null;
  #copiedAt = 0;
  #failedAt = Number.NEGATIVE_INFINITY;
  #record: SpaceRecord | null = null;

  constructor(options: ModelOptions) {
    this.#options = options;
    this.#stepSeconds = options.totalBytes > 2e10 ? 5 : 1;
    this.#rowBytes = options.payloadBytes * 1.2 + 400;
  }

  get usedBytes(): number {
    return this.#keptBytes + this.historyBytes + this.waitingTasks * this.#rowBytes;
  }

  get freeBytes(): number {
    const { state, snapshot, log, wal } = this.#files;
    return this.#options.totalBytes - this.otherBytes - state - snapshot - log - wal - (this.#copy?.writtenBytes ?? 0);
  }

  get fitsSnapshot(): boolean {
    return this.freeBytes + (this.#copy?.writtenBytes ?? 0) >= this.usedBytes + this.#getMargin(this.usedBytes);
  }

  /** Offers work and runs it at the given bytes a second. Throws if the disk fills. */
  step(offered: number, run: number): void {
    const { payloadBytes, isProtected } = this.#options;
    const finishedRowBytes = this.#rowBytes + RESULT_BYTES;
    const disk = this.#sample();
    const verdict = assessDisk(disk, {
      isAuto: true,
      unfinishedTasks: this.waitingTasks,
      burstBytes: 2 * sum(this.#recentlyAccepted),
      entryBytes: this.#entryBytes,
      history: { bytes: this.historyBytes, tasks: this.historyBytes / finishedRowBytes },
    });
    this.isAccepting = hasRoom(verdict.grade);
    if (!this.isAccepting) this.refusedSeconds += this.#stepSeconds;
    const added = this.#admit(disk, (offered * this.#stepSeconds) / this.#rowBytes);
    const finished = Math.min(this.waitingTasks + added, (run * this.#stepSeconds) / this.#rowBytes);
    this.waitingTasks = this.waitingTasks + added - finished;
    this.#keepRecent(this.#recentlyAccepted, added * (payloadBytes + RUN_BYTES), 6);
    this.#keepRecent(this.#recentlyFinished, finished * finishedRowBytes, 60);
    if (isProtected) this.#keptBytes += finished * finishedRowBytes;
    else this.historyBytes += finished * finishedRowBytes;
    this.#entryBytes += added * (payloadBytes + 300) + finished * (RESULT_BYTES + 100);
    this.#entryBytes += SCHEDULE_BYTES_PER_SECOND * this.#stepSeconds;

    const isHousekeeping = this.seconds % HOUSEKEEPING_SECONDS === 0;
    if (isHousekeeping) this.#deleteHistory(verdict.targetBytes, finishedRowBytes);
    this.#files.log = Math.max(this.#files.log, this.#entryBytes + LOG_WAL_BYTES);
    this.#continueCopy(added * this.#rowBytes + finished * 2 * RESULT_BYTES);
    if (this.#copy === null) {
      this.#files.wal = 0;
      this.#files.state = Math.max(this.#files.state, this.usedBytes);
      if (isHousekeeping) this.#startCopy(verdict.shouldSnapshot);
    }
    if (this.freeBytes < 0) throw new Error(`the disk is full after ${this.seconds} s`);
    this.seconds += this.#stepSeconds;
  }

  /** Returns the accepted tasks. Like the leader, it checks again during a burst. */
  #admit(disk: DiskStatus, offeredTasks: number): number {
    const hasRoomAfter = (tasks: number): boolean => {
      const burstBytes = 2 * (sum(this.#recentlyAccepted) + tasks * (this.#options.payloadBytes + RUN_BYTES));
      return hasRoom(assessDisk(disk, { isAuto: true, unfinishedTasks: this.waitingTasks + tasks, burstBytes }).grade);
    };
    if (!this.isAccepting || offeredTasks === 0) return 0;
    if (hasRoomAfter(offeredTasks)) return offeredTasks;
    let tasks = 0;
    while (hasRoomAfter(tasks)) tasks += offeredTasks / CHECKS_PER_STEP;
    return tasks;
  }

  #sample(): DiskStatus {
    const { state, snapshot, log, wal } = this.#files;
    const temporaryBytes = wal + (this.#copy?.writtenBytes ?? 0);
    const disk = {
      totalBytes: this.#options.totalBytes,
      freeBytes: this.freeBytes,
      stateBytes: state,
      usage: { usedBytes: this.usedBytes, snapshotBytes: snapshot, logBytes: log, temporaryBytes },
    };
    const { record, lentBytes } = trackLentSpace(this.#record, disk, this.waitingTasks, this.seconds * 1_000);
    this.#record = record;
    this.#keepRecent(this.#statuses, { ...disk, lentBytes }, 5 + this.#stepSeconds);
    return this.#statuses[0];
  }

  #deleteHistory(targetBytes: number, rowBytes: number): void {
    const limitBytes = computeAutoLimitBytes([this.#options.totalBytes]);
    const excessBytes = computeExcessBytes(this.usedBytes, this.historyBytes, Math.min(limitBytes, targetBytes));
    const oldBytes = Math.max(0, this.historyBytes - sum(this.#recentlyFinished));
    const bytes = Math.min(excessBytes, oldBytes, DELETED_TASKS_MAX * rowBytes);
    this.historyBytes -= bytes;
    this.deletedBytes += bytes;
    this.#entryBytes += (bytes / rowBytes) * 240;
  }

  #startCopy(shouldSnapshot: boolean): void {
    const isUrgent = shouldSnapshot && this.seconds > this.#copiedAt + HOUSEKEEPING_SECONDS;
    if (this.seconds < this.#failedAt + (isUrgent ? 10 : 60)) return;
    if (!isUrgent && this.#entryBytes <= Math.max(67e6, this.#files.state / 4)) return;
    if (this.fitsSnapshot) this.#copy = { bytes: this.usedBytes, writtenBytes: 0, entryBytes: this.#entryBytes };
    else this.#failedAt = this.seconds;
  }

  #continueCopy(changedBytes: number): void {
    const copy = this.#copy;
    if (copy === null) return;
    this.#files.wal = Math.min(copy.bytes / 2, this.#files.wal + changedBytes);
    if (this.freeBytes < copy.bytes - copy.writtenBytes + this.#getMargin(copy.bytes) / 2) {
      this.#copy = null;
      this.#failedAt = this.seconds;
      return;
    }
    copy.writtenBytes += COPIED_BYTES_PER_SECOND * this.#stepSeconds;
    if (copy.writtenBytes < copy.bytes) return;
    this.#files.snapshot = copy.bytes;
    this.#entryBytes -= copy.entryBytes;
    this.#copy = null;
    this.#copiedAt = this.seconds;
  }

  #getMargin(copyBytes: number): number {
    return getCopyMarginBytes(copyBytes, { totalBytes: this.#options.totalBytes, freeBytes: this.freeBytes });
  }

  #keepRecent<T>(values: T[], value: T, seconds: number): void {
    values.push(value);
    if (values.length > seconds / this.#stepSeconds) values.shift();
  }
}
