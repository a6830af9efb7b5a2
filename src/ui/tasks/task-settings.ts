import { DEFAULT_JOB_DEADLINE_MS, DEFAULT_RETRY_POLICY } from '../../tasks/limits.ts';
import { serializeDuration } from '../../text/duration.ts';
import type { Task } from '../api/responses.ts';
import { POLICY_FIELDS, toPolicyForm } from './policy-form.ts';

interface Setting {
  /** The name of the field in the API. */
  readonly name: string;
  readonly label: string;
  readonly text: string;
}

/** The labels of the fields that have a dedicated control in the task form, and so no label of their own. */
const LABELS: Readonly<Record<string, string>> = { timeout: 'Timeout', delivery: 'Delivery' };

const describeRetry = ({ attempts, backoff, backoff_max }: Task['retry']): string =>
  attempts === 1 ? 'one attempt' : `${attempts} attempts, ${backoff} doubling up to ${backoff_max}`;

const DEFAULT_RETRY_TEXT = describeRetry({
  attempts: DEFAULT_RETRY_POLICY.attempts,
  backoff: serializeDuration(DEFAULT_RETRY_POLICY.backoffMs),
  backoff_max: serializeDuration(DEFAULT_RETRY_POLICY.backoffMaxMs),
});

/** Lists the settings of a task that differ from their defaults. */
export function listChangedSettings(task: Task): readonly Setting[] {
  // The API fills in the default deadline for the tasks to which a deadline applies.
  const hasDefaultDeadline = task.deadline === serializeDuration(DEFAULT_JOB_DEADLINE_MS);
  const form = toPolicyForm(hasDefaultDeadline ? { ...task, deadline: null } : task);
  const retry = describeRetry(task.retry);
  const policies = POLICY_FIELDS.filter(({ name, defaultText }) => form[name] !== defaultText).map(
    ({ name, label, choiceLabels }) => ({
      name,
      label: label ?? LABELS[name] ?? name,
      text: choiceLabels?.[form[name]] ?? (name === 'delivery' ? form[name].replaceAll('_', ' ') : form[name]),
    }),
  );
  return retry === DEFAULT_RETRY_TEXT ? policies : [{ name: 'retry', label: 'Retry', text: retry }, ...policies];
}
