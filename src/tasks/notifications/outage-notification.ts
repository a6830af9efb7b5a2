import { serializeDuration } from '../../lib/text/duration.ts';
import { formatWholeSeconds } from '../../lib/text/format-duration.ts';
import { formatTimestamp } from '../../lib/text/timestamp.ts';
import type { Outage, TargetChanges, TargetRecovery } from '../retries/outage.ts';
import type { TaskDefinition } from '../task.ts';
import { linkToPage } from './dashboard-link.ts';
import type { Message } from './formats.ts';
import type { FailureSummary } from './group-summary.ts';
import { buildNotificationTask, type NotificationLabels, type NotificationRecipient } from './notification-task.ts';

/** The maximum number of targets of each kind in a notification's lists, and in its text. */
const TARGETS_LISTED_MAX = 100;
const TARGETS_IN_TEXT_MAX = 5;

/** Builds one notification for all targets that have gone down or recovered. */
export function buildOutageNotification(
  { down, back }: TargetChanges,
  { nowMs, ...recipient }: NotificationRecipient & { readonly nowMs: number },
  dashboardUrl: string | null = null,
): TaskDefinition {
  const text = [...formatDownTargets(down, nowMs), ...formatRecoveredTargets(back)].join('\n');
  const body = {
    type: 'targets.changed',
    text,
    down: down.slice(0, TARGETS_LISTED_MAX).map(toOutageJson),
    back: back.slice(0, TARGETS_LISTED_MAX).map((one) => ({
      ...toOutageJson(one),
      back_at: formatTimestamp(one.backAtMs),
      delivered: one.delivered,
      took: serializeDuration(one.tookMs),
      waiting: one.waiting,
    })),
  };
  const name = 'targets that are down or back';
  return buildNotificationTask(recipient, { name, tags: [], body, text, ...pointToTargets(dashboardUrl), atMs: nowMs });
}

/**
 * Builds one notification for all runs that are waiting for a target. `oldestDueAtMs` is the due time of the run that
 * has waited longest.
 */
export function buildBacklogNotification(
  { target, waiting, oldestDueAtMs }: WaitingRuns,
  receiver: NotificationRecipient,
  labels: NotificationLabels,
  nowMs: number,
  summary: FailureSummary | null = null,
  dashboardUrl: string | null = null,
): TaskDefinition {
  const longest = formatWholeSeconds(nowMs - oldestDueAtMs);
  const where = labels.namespace === undefined ? '' : ` in namespace ${labels.namespace}`;
  const runs =
    waiting === 1 ? `1 run${where} has waited ${longest}` : `${waiting} runs${where} have waited up to ${longest}`;
  const text = `${runs} for ${nameOf(target)}, which ${formatDownSince(target, nowMs)}`;
  const oldest = formatTimestamp(oldestDueAtMs);
  const body = { type: 'execution.waiting', text, ...toOutageJson(target), waiting, oldest_scheduled_at: oldest };
  const content = {
    name: 'runs that wait for a target',
    ...labels,
    body,
    text,
    ...pointToTargets(dashboardUrl),
    atMs: nowMs,
  };
  if (summary === null) return buildNotificationTask(receiver, content);
  const { count, dueAtMs } = summary;
  const heading = `${count} more ${count === 1 ? 'target has' : 'targets have'} waiting runs${where}`;
  const lines = [heading, `The latest: ${text}`, ...(summary.lines?.counted ?? []).map(({ name }) => `- ${name}`)];
  // A token for one tag must not read the targets of another.
  return buildNotificationTask(receiver, { ...content, tags: [], text: lines.join('\n'), dueAtMs });
}

const pointToTargets = (dashboardUrl: string | null): Pick<Message, 'details' | 'link'> => ({
  details: 'Targets and their waiting runs: xcron target list',
  link: linkToPage(dashboardUrl, 'targets', 'Show the targets'),
});

interface WaitingRuns {
  readonly target: Outage;
  readonly waiting: number;
  readonly oldestDueAtMs: number;
}

const nameOf = ({ target }: Outage): string => target.replace(/^https?:\/\//, '');
const toOutageJson = ({ target, sinceMs, reason }: Outage) => ({ target, since: formatTimestamp(sinceMs), reason });

/** Returns one line for each of the first few targets, and one line that counts the rest. */
export const formatDownTargets = (down: readonly Outage[], nowMs: number): readonly string[] =>
  formatLines(down, 'down', (one) => `${nameOf(one)} ${formatDownSince(one, nowMs)}`);
export const formatRecoveredTargets = (back: readonly TargetRecovery[]): readonly string[] =>
  formatLines(back, 'recovered', formatRecovery);

export function formatLines<T>(
  targets: readonly T[],
  summary: string,
  formatLine: (one: T) => string,
): readonly string[] {
  const lines = targets.slice(0, TARGETS_IN_TEXT_MAX).map(formatLine);
  const others = targets.length - lines.length;
  return others === 0 ? lines : [...lines, `${others} more ${summary}`];
}

function formatDownSince({ sinceMs, reason }: Outage, nowMs: number): string {
  const [day = '', time = ''] = formatTimestamp(sinceMs).split('T');
  const isToday = formatTimestamp(nowMs).startsWith(day);
  return `has been down since ${isToday ? '' : `${day} `}${time.slice(0, 5)} UTC (${reason})`;
}

function formatRecovery(one: TargetRecovery): string {
  const { sinceMs, backAtMs, delivered, tookMs, waiting } = one;
  const runs = [
    ...(delivered === 0
      ? []
      : [`${delivered} ${delivered === 1 ? 'run' : 'runs'} delivered in ${formatWholeSeconds(tookMs)}`]),
    ...(waiting === 0 ? [] : [`${waiting} still waiting`]),
  ];
  const back = `${nameOf(one)} recovered after ${formatWholeSeconds(backAtMs - sinceMs)}`;
  return runs.length === 0 ? back : `${back}; ${runs.join(', ')}`;
}
