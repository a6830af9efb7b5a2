import type { Downtime } from '../cluster/downtime.ts';
import { describeAbsences, describeLength, toDowntimeJson } from '../cluster/downtime-format.ts';
import { type ProblemChanges, toProblemJson } from '../cluster/problems.ts';
import type { TaskDefinition } from '../task.ts';
import { linkToPage } from './dashboard-link.ts';
import type { Message } from './formats.ts';
import { buildNotificationTask, type NotificationRecipient } from './notification-task.ts';
import { formatLines } from './outage-notification.ts';

/** Builds one notification for all cluster problems that have started or ended. */
export function buildProblemNotification(
  { started, resolved, writesStopped }: ProblemChanges & { readonly writesStopped?: boolean },
  recipient: NotificationRecipient,
  clusterId: string,
  atMs: number,
  pointers: Pick<Message, 'details' | 'link'> = {},
): TaskDefinition {
  const text = [
    ...formatLines(started, 'started', (one) => `xcron problem: ${one.text}`),
    ...formatLines(resolved, 'resolved', (one) => `xcron problem resolved: ${one.text}`),
  ].join('\n');
  const body = {
    type: 'problems.changed',
    text,
    cluster_id: clusterId,
    started: started.map(toProblemJson),
    resolved: resolved.map(toProblemJson),
    writes_stopped: writesStopped,
  };
  const subject = started[0]?.text ?? `Resolved: ${resolved[0]?.text}`;
  return buildNotificationTask(recipient, {
    name: 'cluster problems',
    tags: [],
    body,
    text,
    subject,
    ...pointers,
    atMs,
  });
}

/** Builds the notification that follows a long downtime. It lists no problem, because receivers know a closed list. */
export function buildDowntimeNotification(
  downtime: Downtime,
  recipient: NotificationRecipient,
  clusterId: string,
  dashboardUrl: string | null = null,
): TaskDefinition {
  const subject = describeLength(downtime);
  const text = [`xcron problem resolved: ${subject}`, ...describeAbsences(downtime)].join('. ');
  return buildNotificationTask(recipient, {
    name: 'cluster downtime',
    tags: [],
    body: {
      type: 'problems.changed',
      text,
      cluster_id: clusterId,
      started: [],
      resolved: [],
      downtime: toDowntimeJson(downtime),
    },
    text,
    subject: `Resolved: ${subject}`,
    details: 'Details: xcron cluster history',
    link: linkToPage(dashboardUrl, 'cluster', 'Show the cluster'),
    atMs: downtime.untilMs,
  });
}
