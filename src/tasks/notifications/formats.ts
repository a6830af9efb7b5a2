import type { NotificationFormat } from '../fields/choices.ts';
import { buildDiscordMessage, buildSlackMessage } from './chat-message.ts';

/** The leader stores the body in the notification's task, so applying the log does not depend on these formats. */
export function serializeNotificationBody(
  format: NotificationFormat | undefined,
  body: object,
  text: string,
  link?: string,
): string {
  if (format === 'chat') return JSON.stringify(buildSlackMessage(text, link));
  return JSON.stringify(format === 'discord' ? buildDiscordMessage(text, link) : body);
}
