import { isMailUrl } from '../../tasks/callbacks/mail-url.ts';
import { NOTIFICATION_TAG } from '../../tasks/notifications/notification-tag.ts';
import type { Task } from '../api/responses.ts';
import { Alert } from '../components/alert.tsx';
import { useHasRole, useUser } from '../components/permission.tsx';
import { formatRecipient } from './editor/alert-form.ts';

/** Ends a URL that opens the editor at its alerts. */
export const ALERTS_SECTION = '?section=alerts';

/** Names the recipient for tasks without `on_failure`. Whether there is one is unknown until the user is loaded. */
export function useDefaultRecipientLabel(): string {
  const hasDefault = useUser()?.has_default_alert;
  if (hasDefault === undefined) return 'the node’s default recipient, if it has one';
  return hasDefault ? 'the node’s default recipient' : 'nobody';
}

export function AlertRecipient({ alert }: { readonly alert: Task['on_failure'] }) {
  const defaultLabel = useDefaultRecipientLabel();
  if (alert == null) return <>{defaultLabel}</>;
  if (alert.url === null) return <>nobody (turned off)</>;
  const options = [
    !isMailUrl(alert.url) && alert.format && `${alert.format} format`,
    alert.headers && `headers: ${Object.keys(alert.headers).join(', ')}`,
    alert.recovered && 'also on recovery',
    alert.waiting && 'also while runs wait',
  ];
  return (
    <>
      {formatRecipient(alert.url)}
      <div class="small quiet">{options.filter(Boolean).join(' · ')}</div>
    </>
  );
}

/** Warns if a task's failures reach nobody. A notification never has an alert of its own, so it gets no warning. */
export function MissingAlertWarning({ task }: { readonly task: Task }) {
  const hasDefault = useUser()?.has_default_alert;
  const canEdit = useHasRole('editor') && task.finished_at === null;
  const isTurnedOff = task.on_failure?.url === null;
  const isMissing = isTurnedOff || (task.on_failure == null && hasDefault === false);
  if (!isMissing || task.tags.includes(NOTIFICATION_TAG)) return null;
  return (
    <Alert kind="warn" title="Nobody is alerted when this task fails">
      {isTurnedOff ? 'Its alerts are turned off.' : 'It has no alert, and the node has no --on-failure-url.'}{' '}
      {canEdit ? <a href={`#/tasks/${task.id}/edit${ALERTS_SECTION}`}>Set up an alert</a> : null}
    </Alert>
  );
}
