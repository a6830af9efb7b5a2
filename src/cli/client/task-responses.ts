import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { formatTaskLabel, type LabelledTask } from '../../tasks/task-label.ts';
import type { ReceivedFrom, ReceivedItem } from './received.ts';

export type ReceivedTask = ReceivedFrom<'readTask'>;
export type ReceivedRun = ReceivedItem<'listExecutions'>;
export type ReceivedAttempt = NonNullable<ReceivedRun['attempts']>[number];

/** Explains the reason `upstream` of a missed run, below a table that has it. */
export const UPSTREAM_REASON_NOTE =
  'upstream: a task that it runs after had not succeeded. "xcron task history" shows which one.';

/** Prefixes a name with its namespace, unless the user has selected one. */
export const qualifyName = (
  name: string,
  namespace: string | null | undefined,
  selectedNamespace: string | null,
): string => (namespace && selectedNamespace === null ? `${namespace}/${name}` : name);

/** Names a task where no column has its ID: by the argument that selects it in a command, and then by its label. */
export function formatTaskReference(task: LabelledTask | undefined, selectedNamespace: string | null): string {
  const { id = '', namespace, key } = task ?? {};
  const argument = key ? `key:${key}` : id;
  const label = formatTaskLabel({ ...task, namespace: null });
  const reference = label === key || label === id ? argument : `${argument} ${label}`;
  return escapeControlCharacters(qualifyName(reference, namespace, selectedNamespace));
}

/** Formats the progress of an open attempt, or the HTTP status with an excerpt, or the error if there was no response. */
export function formatAttemptResponse({ result, report, status, excerpt, error }: ReceivedAttempt): string {
  const percent = report?.progress == null ? '' : `${report.progress} %`;
  const progress = `${percent} ${report?.message ?? ''}`.trim();
  if (result === 'open' && progress !== '') return progress;
  return status == null ? (error ?? '') : `${status} ${excerpt ?? ''}`.trim();
}
