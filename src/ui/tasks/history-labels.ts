import type { MissedRuns, TaskRecord } from '../api/responses.ts';
import { formatDateTime, formatDateTimeWithZone, formatDuration } from '../components/relative-time.ts';

/** The label of each record type in a task's history. */
const RECORD_LABELS: Readonly<Record<string, string>> = {
  TaskCreated: 'Created',
  TaskUpdated: 'Updated',
  TaskPaused: 'Paused',
  TaskResumed: 'Resumed',
  TaskCancelled: 'Cancelled',
  TaskReplanned: 'Next due time recalculated, because a clock was wrong or time zone rules changed',
  TaskCompleted: 'Completed: there are no more due times',
  ExecutionRequested: 'Manual run started',
};

const SKIPPED_RECORD_TYPE = 'DueTimesSkipped';

export function describeHistoryRecord(record: TaskRecord): string {
  const { type, changed = [] } = record;
  const before: Readonly<Record<string, string | undefined>> = record.before ?? {};
  const describeField = (field: string): string =>
    `${field.replaceAll('_', ' ')}${before[field] === undefined ? '' : ` (was ${before[field]})`}`;
  if (changed.length > 0) return `Updated: ${changed.map(describeField).join(', ')}`;
  if (type !== SKIPPED_RECORD_TYPE) return RECORD_LABELS[type] ?? type;
  if (isMissedRunsRecord(record) || record.reason !== undefined) return `Skipped: ${describeSkipReason(record.reason)}`;
  return 'Skipped manually';
}

/** Whether a history record describes missed due times. A manual skip does not count as missed. */
export const isMissedRunsRecord = ({ type, by }: TaskRecord): boolean =>
  type === SKIPPED_RECORD_TYPE && by === 'schedule';

const SKIP_REASON_LABELS: Readonly<Record<string, string>> = {
  no_sender: 'no node could send it',
  overlap: 'the previous run was still in progress',
  no_room: 'its target or limit had no capacity',
  target_down: 'its target was down',
  node_lost: 'its node was down; it may have been sent',
  changed: 'the task was changed',
  calendar_changed: 'a calendar was changed',
};

/** Describes why due times were skipped. The reason is missing in records from older versions. */
const describeSkipReason = (reason = ''): string => SKIP_REASON_LABELS[reason] ?? 'the reason was not recorded';

/** Describes which due times were skipped, and why. The number of skipped due times is not stored. */
export const describeMissedRuns = ({ from, through, reason }: Omit<MissedRuns, 'task' | 'at'>): string =>
  `${formatDueTimeRange(Date.parse(from), Date.parse(through))}: ${describeSkipReason(reason)}`;

/**
 * Formats a range of skipped due times. The end is shown as an exclusive bound, because it need not be a due time and
 * the next due time may follow a millisecond later.
 */
export function formatDueTimeRange(fromMs: number, throughMs: number): string {
  if (throughMs - fromMs < SECOND_MS) return formatDateTimeWithZone(fromMs);
  const endMs = Math.ceil((throughMs + 1) / SECOND_MS) * SECOND_MS;
  return `${formatDateTime(fromMs)} and all due times before ${formatDateTimeWithZone(endMs)}, ${formatDuration(endMs - fromMs)} later`;
}
const SECOND_MS = 1_000;
