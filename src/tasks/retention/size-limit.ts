import { formatDuration } from '../../lib/text/format-duration.ts';

/** The size of the state above which finished one-time work is deleted early. Since entry version 16. */
export type SizeLimit =
  | { readonly kind: 'off' }
  | { readonly kind: 'fixed'; readonly bytes: number }
  /** `bytes` is absent in a request, and in a new cluster until the voters have reported their disks. */
  | { readonly kind: 'auto'; readonly bytes?: number };

/** What the size limit has deleted since the retention settings last changed. */
export interface ShortenedHistory {
  /** When the newest deleted task had finished. */
  readonly throughMs: number;
  /** By this time, all deleted tasks would have expired anyway. */
  readonly untilMs: number;
}

const UNIT_BYTES = { TB: 1e12, TiB: 2 ** 40, GB: 1e9, GiB: 2 ** 30, MB: 1e6, MiB: 2 ** 20 };
/** The unit is required, because a forgotten one would delete all history. `30m` is probably a duration. */
export const SIZE_LIMIT_PATTERN = '^(?:auto|off|([0-9]{1,10}(?:\\.[0-9]{1,6})?) ?([MGTgt]i?[bB]?|mi?b))$';
export const SIZE_LIMIT_BYTES_MIN = UNIT_BYTES.MB;
export const SIZE_LIMIT_BYTES_MAX = 1_000 * UNIT_BYTES.TB;
/** The disk also holds the log, a snapshot, its successor and a backup. */
const DISK_BYTES_PER_STATE_BYTE = 6;

/** Text that does not match `SIZE_LIMIT_PATTERN` gives a size of zero, which is out of range. */
export function parseSizeLimit(text: string): SizeLimit {
  if (text === 'auto' || text === 'off') return { kind: text };
  const [, count = 0, written = 'MB'] = new RegExp(SIZE_LIMIT_PATTERN).exec(text) ?? [];
  const unit = `${written.charAt(0).toUpperCase()}${written.includes('i') ? 'iB' : 'B'}`;
  return { kind: 'fixed', bytes: Math.round(Number(count) * UNIT_BYTES[unit as keyof typeof UNIT_BYTES]) };
}

export function serializeSize(bytes: number): string {
  const [unit, unitBytes] = Object.entries(UNIT_BYTES).find(([, size]) => bytes % size === 0) ?? ['MB', UNIT_BYTES.MB];
  return `${bytes / unitBytes}${unit}`;
}

export const serializeSizeLimit = (limit: SizeLimit): string =>
  limit.kind === 'fixed' ? serializeSize(limit.bytes) : limit.kind;

export const getLimitBytes = (limit: SizeLimit | undefined): number | undefined =>
  limit?.kind === 'off' ? undefined : limit?.bytes;

export const isSizeLimitPending = (limit: SizeLimit | undefined): boolean =>
  limit?.kind === 'auto' && limit.bytes === undefined;

/** Returns a share of the smallest disk, rounded down to a size that is easy to read. */
export function computeAutoLimitBytes(diskBytes: readonly number[]): number {
  const share = Math.min(Math.min(...diskBytes) / DISK_BYTES_PER_STATE_BYTE, SIZE_LIMIT_BYTES_MAX);
  const step = share >= 10 * UNIT_BYTES.GB ? UNIT_BYTES.GB : UNIT_BYTES.MB;
  return Math.max(SIZE_LIMIT_BYTES_MIN, Math.floor(share / step) * step);
}

/** Returns how far back the history is complete, or undefined if the size limit does not shorten it. */
export const getKeptHistoryMs = (shortened: ShortenedHistory | undefined, nowMs: number): number | undefined =>
  shortened !== undefined && shortened.throughMs <= nowMs && nowMs < shortened.untilMs
    ? Math.floor(nowMs - shortened.throughMs)
    : undefined;

/** Rounds a varying size to two digits, and to whole megabytes. */
export const roundSize = (bytes: number): number =>
  Math.ceil(Number(bytes.toPrecision(2)) / UNIT_BYTES.MB) * UNIT_BYTES.MB;

interface SizeStatus {
  readonly size?: string;
  readonly size_bytes?: number;
  readonly disk_limit_bytes?: number;
  readonly kept_ms?: number;
}

/** Returns null unless history is deleted early. */
export function describeKeptHistory({ size, size_bytes, disk_limit_bytes, kept_ms }: SizeStatus = {}): string | null {
  if (size_bytes === undefined || kept_ms === undefined) return null;
  const cause =
    size === 'auto' && disk_limit_bytes !== undefined
      ? `The disks have room for a state of ${serializeSize(disk_limit_bytes)}. xcron currently`
      : `The size limit of ${serializeSize(size_bytes)}`;
  return `${cause} keeps ${formatDuration(kept_ms)} of finished one-time work`;
}
