import { isMailUrl, MAIL_SCHEME } from '../../../tasks/callbacks/mail-url.ts';
import type { NotificationFormat } from '../../../tasks/notifications/format-names.ts';
import type { Task } from '../../api/responses.ts';
import { formatHeaderLines, parseHeaderLines } from './header-lines.ts';

/** The form values of `on_failure`. They are separate, so that concurrent changes are merged one by one. */
export interface AlertForm {
  /** A URL, mail addresses, `none`, or empty for the node's default. */
  readonly alertTo: string;
  readonly alertFormat: NotificationFormat;
  readonly alertHeaders: string;
  readonly alertRecovered: 'on' | 'off';
  readonly alertWaiting: 'on' | 'off';
}

export const formatRecipient = (url: string): string =>
  isMailUrl(url) ? url.slice(MAIL_SCHEME.length).replaceAll(',', ', ') : url;

/** Converts mail addresses to a `mailto:` URL. The node validates the result. */
function parseRecipient(typed: string): string {
  const addresses = typed.replace(/^mailto:/i, '');
  if (!addresses.includes('@') || /[:/]/.test(addresses)) return typed;
  return `${MAIL_SCHEME}${addresses.match(/[^\s,;]+/g)?.join(',')}`;
}

export const toAlertForm = (alert: Task['on_failure']): AlertForm => ({
  alertTo: alert == null ? '' : formatRecipient(alert.url ?? 'none'),
  alertFormat: alert?.format ?? 'json',
  alertHeaders: formatHeaderLines(alert?.headers ?? {}),
  alertRecovered: alert?.recovered ? 'on' : 'off',
  alertWaiting: alert?.waiting ? 'on' : 'off',
});

export function toOnFailure(form: AlertForm): Task['on_failure'] {
  const recipient = form.alertTo.trim();
  if (recipient === '') return null;
  if (recipient.toLowerCase() === 'none') return { url: null };
  const headers = parseHeaderLines(form.alertHeaders);
  return {
    url: parseRecipient(recipient),
    ...(headers.length > 0 && { headers: Object.fromEntries(headers) }),
    ...(form.alertFormat !== 'json' && { format: form.alertFormat }),
    ...(form.alertRecovered === 'on' && { recovered: true }),
    ...(form.alertWaiting === 'on' && { waiting: true }),
  };
}
