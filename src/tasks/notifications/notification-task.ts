import { isMailUrl } from '../callbacks/mail-url.ts';
import type { TaskCreated, TaskUpdated } from '../evolve/event.ts';
import { DEFAULT_RETRY_POLICY } from '../limits.ts';
import type { Precondition } from '../log/entry.ts';
import type { Callback, TaskDefinition } from '../task.ts';
import type { NotificationFormat } from './format-names.ts';
import { formatOf, type Message, successRuleOf } from './formats.ts';
import { NOTIFICATION_TAG } from './notification-tag.ts';
import type { Placement } from './recipient-groups.ts';

/** Where and how a notification is sent. */
export interface NotificationRecipient extends Pick<TaskDefinition, 'urlSetting'> {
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

interface NotificationContent extends NotificationLabels, Message {
  readonly name: string;
  /** By default, the notification is due at the time of its event. */
  readonly dueAtMs?: number;
}

export function buildNotificationTask(
  receiver: NotificationRecipient,
  { namespace, name, tags, dueAtMs, ...message }: NotificationContent,
): TaskDefinition {
  // A mail has neither HTTP headers nor a signature, so it does not depend on their secrets.
  const {
    url,
    headers = {},
    signature,
  }: NotificationRecipient = isMailUrl(receiver.url) ? { url: receiver.url } : receiver;
  const atMs = dueAtMs ?? message.atMs;
  const successIf = successRuleOf(receiver);
  return {
    ...(namespace === undefined ? {} : { namespace }),
    name,
    tags: [NOTIFICATION_TAG, ...tags],
    schedule: { kind: 'once', format: new Date(atMs).toISOString(), atMs },
    callback: { url, method: 'POST', headers, body: JSON.stringify(formatOf(receiver).build(message)) },
    retry: DEFAULT_RETRY_POLICY,
    misfire: 'latest',
    overlap: 'allow',
    delivery: 'at_least_once',
    ...(signature === undefined ? {} : { signature }),
    ...(successIf === undefined ? {} : { successIf }),
    // A failed notification creates no further notification, which could loop forever.
    onFailure: { url: null },
    ...(receiver.urlSetting && { urlSetting: receiver.urlSetting }),
  };
}

export function toNotificationEvent(
  { taskId, summary }: Placement,
  definition: TaskDefinition,
  nowMs: number,
): TaskCreated | TaskUpdated {
  const { dueAtMs: nextAtMs = nowMs, isNew = true } = summary ?? {};
  return { type: isNew ? 'TaskCreated' : 'TaskUpdated', taskId, definition, nextAtMs };
}

export const requireUnsent = ({ type, taskId, nextAtMs }: TaskCreated | TaskUpdated): Precondition =>
  type === 'TaskCreated' ? { type: 'task-is-new', taskId } : { type: 'task-due', taskId, dueAtMs: nextAtMs ?? 0 };
