import type { Execution } from '../execution.ts';
import { TASK_HISTORY_RECORDS_MAX } from '../limits.ts';
import type { Callback, FormerCallback, Task, TaskRecord } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';

/**
 * Callback history: retains the callback that was sent for a run after its task has changed. Only the newest few
 * callbacks are retained, and no long ones, because every node stores them.
 */
const CALLBACKS_KEPT = 5;
const CALLBACK_CHARS_MAX = 4_096;

/**
 * Returns the history entry for a callback that is being replaced, or undefined if the callback is unchanged or was
 * never sent. If an edit removes a secret during a run, redacting it from the run's result requires the former callback
 * to be retained.
 */
export function archiveCallback({ definition, runCount, version }: Task, next: Callback): FormerCallback | undefined {
  const { callback } = definition;
  const text = serializeCallback(callback);
  if (runCount === 0 || text === serializeCallback(next)) return undefined;
  const isKept = text.length <= CALLBACK_CHARS_MAX && !referencesMoreSecrets(next, callback);
  return { version, callback: isKept ? callback : null };
}

/**
 * When a client replaces plaintext secrets with secret references, the plaintext must not remain in the task's history.
 */
export const dropPlaintextSecrets = (records: readonly TaskRecord[], next: Callback): readonly TaskRecord[] =>
  records.map((record) =>
    record.sent?.callback != null && referencesMoreSecrets(next, record.sent.callback) ? dropCallback(record) : record,
  );

function dropCallback(record: TaskRecord): TaskRecord {
  return record.sent === undefined ? record : { ...record, sent: { version: record.sent.version, callback: null } };
}

/** Drops the oldest callback beyond the limit. Its record still shows that the callback was changed. */
export function trimCallbackHistory(records: readonly TaskRecord[]): readonly TaskRecord[] {
  const withCallback = records.filter(({ sent }) => sent?.callback != null);
  const [oldest] = withCallback;
  if (withCallback.length <= CALLBACKS_KEPT) return records;
  return records.map((record) => (record === oldest ? dropCallback(record) : record));
}

/** Returns the callback of the newest attempt, without the run's body override. Returns null if it was not retained. */
export function callbackAtLastAttempt<Source extends TaskSummary>(
  { definition, records, version }: Source,
  { attempts }: Execution,
): Source['definition']['callback'] | Callback | null {
  const last = attempts.at(-1);
  if (last === undefined) return null;
  if (last.version === version) return definition.callback;
  // Changes written by older versions only record which fields were set.
  const next = records.find(({ changed = [], sent, atMs }) =>
    sent === undefined ? atMs >= last.claimedAtMs && changed.includes('callback') : sent.version >= last.version,
  );
  const [oldest] = records;
  const mayBeLost =
    oldest !== undefined && records.length >= TASK_HISTORY_RECORDS_MAX && oldest.atMs >= last.claimedAtMs;
  if (mayBeLost && next?.sent?.version !== last.version) return null;
  return next === undefined ? definition.callback : (next.sent?.callback ?? null);
}

/** Whether the task has the callback that the run was claimed with. Giving up on a run claims it without sending it. */
export function hasCallbackOfRun(task: Task, execution: Execution): boolean {
  const attempts = execution.attempts.filter(({ error, startedAtMs }) => error === null || startedAtMs !== null);
  const own = callbackAtLastAttempt(task, { ...execution, attempts });
  return own !== null && serializeCallback(own) === serializeCallback(task.definition.callback);
}

const serializeCallback = ({ url, method, headers, body, isText }: Callback): string =>
  JSON.stringify([url, method, Object.entries(headers).sort(([one], [other]) => (one < other ? -1 : 1)), body, isText]);

const referencesMoreSecrets = (next: Callback, before: Callback): boolean =>
  countSecretReferences(next) > countSecretReferences(before);

const countSecretReferences = ({ url, headers }: Callback): number =>
  [url, ...Object.values(headers)].join(' ').split('$' + '{secret:').length;
