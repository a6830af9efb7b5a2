import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../lib/base/time-units.ts';
import { ABSENCE_CAUSES, type Absence, type ClusterRecord, type Election, type Period } from './cluster-history.ts';
import { NOTIFY_AFTER_MS } from './problems.ts';

/** A period without a working leader, and what the members have reported about it (decision 0043). */
export interface Downtime extends Period {
  readonly isUpperBound: boolean;
  readonly absences: readonly Absence[];
}

/** An absence that covers less of a downtime does not explain it. */
const DOWNTIME_SHARE_MIN = 0.1;
/** A planned transfer of the leadership is no downtime, unless it is slow. */
const TRANSFER_CAUSES: readonly Election['cause'][] = ['handed_over', 'drained', 'stopped', 'removed'];
const TRANSFER_MS_MAX = 1_000;
/** Enough notifications to show that the downtime recurs. */
const NOTIFIED_DOWNTIMES_MAX = 3;
/** Docker waits up to a minute before a restart, and Kubernetes five. */
const RESTART_LOOP_MS_MAX = 10 * MINUTE_MS;
/** The range of a `Date`. */
const DATE_MS_MAX = 8.64e15;

/** A winner that has just started may only know a mark from a file, which is saved every few seconds. */
export const isUpperBound = ({ cause }: Pick<Election, 'cause'>): boolean => cause === 'none_known';

/** Returns the downtime that a record ended. Null if there was none, or its start is unknown. */
export function downtimeOf(record: ClusterRecord): Downtime | null {
  if (record.type === 'start' || !record.silentMs) return null;
  if (record.type === 'leader' && TRANSFER_CAUSES.includes(record.cause) && record.silentMs < TRANSFER_MS_MAX)
    return null;
  return {
    fromMs: record.atMs - record.silentMs,
    untilMs: record.atMs,
    isUpperBound: record.type === 'leader' && isUpperBound(record),
    absences: record.absences ?? [],
  };
}

/**
 * Whether a downtime of this length continues a loop of restarts that has been notified in the last hour. The count begins
 * again at midnight UTC, so a lasting loop is reported daily.
 */
export function continuesRestartLoop(history: readonly ClusterRecord[], lengthMs: number, nowMs: number): boolean {
  if (lengthMs >= RESTART_LOOP_MS_MAX) return false;
  const sinceMs = Math.max(nowMs - HOUR_MS, nowMs - (nowMs % DAY_MS));
  const recent = history.filter(({ atMs }) => atMs >= sinceMs && atMs <= nowMs).flatMap((one) => downtimeOf(one) ?? []);
  return recent.filter(({ fromMs, untilMs }) => untilMs - fromMs >= NOTIFY_AFTER_MS).length >= NOTIFIED_DOWNTIMES_MAX;
}

/** Whether the record can take this absence. It keeps one for each member and cause (I10). */
export const lacksAbsence = (record: ClusterRecord, { nodeId, cause }: Absence): boolean =>
  downtimeOf(record)?.absences.every((known) => known.nodeId !== nodeId || known.cause !== cause) ?? false;

/** Returns the absences that explain a downtime, with the longest overlap first. */
export function selectExplanations(absences: readonly Absence[], { fromMs, untilMs }: Period): readonly Absence[] {
  const overlapMs = (one: Period): number => Math.min(one.untilMs, untilMs) - Math.max(one.fromMs, fromMs);
  return absences
    .filter((one) => overlapMs(one) >= DOWNTIME_SHARE_MIN * (untilMs - fromMs))
    .sort((one, other) => overlapMs(other) - overlapMs(one));
}

export function isAbsence(value: unknown): value is Absence {
  const { nodeId, cause, fromMs, untilMs, unheard } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return (
    [fromMs, untilMs].every((ms) => Number.isSafeInteger(ms) && Math.abs(Number(ms)) <= DATE_MS_MAX) &&
    ABSENCE_CAUSES.some((known) => known === cause) &&
    Array.isArray(unheard) &&
    [nodeId, ...unheard].every((name) => typeof name === 'string')
  );
}
