import type { NotificationFormat } from '../fields/choices.ts';
import { DEFAULT_RETRY_POLICY } from '../limits.ts';
import type { Callback, TaskDefinition } from '../task.ts';
import { serializeNotificationBody } from './formats.ts';
import { NOTIFICATION_TAG } from './notification-tag.ts';

/** Where and how a notification is sent. */
export interface NotificationRecipient {
  readonly url: string;
  readonly headers?: Callback['headers'];
  readonly format?: NotificationFormat;
  /** The name of the secret that signs the notification. */
  readonly signature?: string;
}

/**
 * A notification to a task's own URL inherits the task's namespace and tags, so that any caller who can see the task can
 * see the notification.
 */
export type NotificationLabels = Pick<TaskDefinition, 'namespace' | 'tags'>;

interface NotificationContent extends NotificationLabels {
  readonly name: string;
  readonly body: object;
  /** A human-readable version of the body. */
  readonly text: string;
  readonly link?: string | undefined;
  readonly atMs: number;
}

export function buildNotificationTask(
  receiver: NotificationRecipient,
  { namespace, name, tags, body, text, link, atMs }: NotificationContent,
): TaskDefinition {
  const { url, headers = {}, format, signature } = receiver;
  return {
    ...(namespace === undefined ? {} : { namespace }),
    name,
    tags: [NOTIFICATION_TAG, ...tags],
    schedule: { kind: 'once', format: new Date(atMs).toISOString(), atMs },
    callback: { url, method: 'POST', headers, body: serializeNotificationBody(format, body, text, link) },
    retry: DEFAULT_RETRY_POLICY,
    misfire: 'latest',
    overlap: 'allow',
    delivery: 'at_least_once',
    ...(signature === undefined ? {} : { signature }),
    // A failed notification creates no further notification, which could loop forever.
    onFailure: { url: null },
  };
}
