import { maskCallback, mayBeNodeAlert } from '../tasks/notifications/node-alert.ts';
import { NOTIFICATION_TAG } from '../tasks/notifications/notification-tag.ts';
import type { TaskDefinition } from '../tasks/task.ts';
import type { StepRecord, TracedEntry, TransitionRecord } from './format.ts';

/** Sanitizes a trace line before it leaves the node: limits its size and redacts callback secrets (invariant I11). */

/** The maximum length of an entry's data in a trace line. Longer data is omitted. */
const ENTRY_CHARS_MAX = 64 * 1_024;
/** The limit for the data of all entries in one line, so that at least one line always fits in a response page. */
export const RECORD_ENTRY_DATA_CHARS_MAX = 128 * 1_024;

export function sanitizeTraceRecord<Line extends StepRecord | TransitionRecord>(line: Line): Line {
  if (line.what !== 'step' || line.wrote === undefined) return line;
  let remaining = RECORD_ENTRY_DATA_CHARS_MAX;
  const wrote = line.wrote.map((entry) => {
    const chars = entry.data?.length ?? 0;
    if (chars > ENTRY_CHARS_MAX || chars > remaining) return stripEntryData(entry);
    remaining -= chars;
    return entry.kind === 'events' ? redactSecrets(entry) : entry;
  });
  return { ...line, wrote };
}

export function stripEntryData({ index, term, kind }: TracedEntry): TracedEntry {
  return { index, term, kind };
}

const SECRET_JSON_MARKERS = ['"headers":{"', '"reportKey":', '"recordedResponse":', '"excerpt":"', NOTIFICATION_TAG];
const REDACTED = 'hidden';

/**
 * Redacts callback header values, which often contain tokens, recorded responses, and the report key. Header names are
 * kept, because they help to diagnose missing headers. Viewers can read traces, so the node's alert URLs are masked. An
 * excerpt can repeat such a URL, and its event does not show the kind of its task.
 */
function redactSecrets(entry: TracedEntry): TracedEntry {
  const { data } = entry;
  if (data === undefined || !SECRET_JSON_MARKERS.some((marker) => data.includes(marker))) return entry;
  try {
    return { ...entry, data: JSON.stringify(JSON.parse(data, redactingReviver)) };
  } catch {
    return stripEntryData(entry);
  }
}

function redactingReviver(key: string, value: unknown): unknown {
  if (key === 'reportKey' || key === 'recordedResponse') return REDACTED;
  if (key === 'excerpt') return value && REDACTED;
  if (typeof value !== 'object' || value === null) return value;
  if (key === 'definition' && 'tags' in value) {
    const definition = value as TaskDefinition;
    return mayBeNodeAlert(definition) ? { ...definition, callback: maskCallback(definition.callback) } : value;
  }
  if (key !== 'headers') return value;
  return Object.fromEntries(Object.keys(value).map((name) => [name, REDACTED]));
}
