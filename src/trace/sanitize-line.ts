import type { HealthCheckChange } from '../tasks/cluster/operation.ts';
import type { JobProgress } from '../tasks/execution.ts';
import { maskDefinition, maskHealthCheck } from '../tasks/notifications/masked-definition.ts';
import { MASK } from '../tasks/notifications/node-alert.ts';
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

const HIDDEN_MEMBERS = ['reportKey', 'recordedResponse', 'excerpt', 'errorStack', 'log', 'output'];
/** Other entries are not parsed. */
const MAY_HAVE_SECRET = new RegExp(
  `"(?:${HIDDEN_MEMBERS.join('|')}|word|onFailure|onSuccess)":(?!null)|"headers":\\{"|[?#@]|${NOTIFICATION_TAG}`,
);

/**
 * Viewers can read traces, so definitions are masked as for them. Of headers, only the names are kept. The text of a
 * target or a worker can repeat a masked value, and its event does not show the task's request.
 */
function redactSecrets(entry: TracedEntry): TracedEntry {
  const { data } = entry;
  if (data === undefined || !MAY_HAVE_SECRET.test(data)) return entry;
  try {
    return { ...entry, data: JSON.stringify(JSON.parse(data, redactingReviver)) };
  } catch {
    return stripEntryData(entry);
  }
}

function redactingReviver(key: string, value: unknown): unknown {
  if (HIDDEN_MEMBERS.includes(key)) return value && MASK;
  if (typeof value !== 'object' || value === null) return value;
  if (key === 'word') return { ...value, message: (value as JobProgress).message && MASK };
  if (key === 'healthCheck') return maskHealthCheck(value as HealthCheckChange);
  if (key === 'definition' && 'callback' in value) {
    // An entry omits empty tags.
    const { tags } = value as Partial<TaskDefinition>;
    return { ...maskDefinition({ ...(value as TaskDefinition), tags: tags ?? [] }, 'credentials'), tags };
  }
  if (key !== 'headers') return value;
  return Object.fromEntries(Object.keys(value).map((name) => [name, MASK]));
}
