import { parseDuration } from '../../lib/text/duration.ts';
import { MAIL_TARGET } from '../../tasks/callbacks/mail-url.ts';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { NOTIFICATION_TAG } from '../../tasks/notifications/notification-tag.ts';
import type { QueryParams } from '../api/client.ts';
import { getDisplayZone } from '../components/time-zone.ts';
import type { RunListFilter } from '../route.ts';

export const IN_PROGRESS_STATES = 'attempting,running,waiting';
export const FAILING_STATES = `failed,${IN_PROGRESS_STATES}`;
/** The API has no such state, so the page requests the runs in progress and keeps those whose `queued` is set. */
export const QUEUED_STATE = 'queued';

export const showsNotifications = ({ notifications, tag, target }: RunListFilter): boolean =>
  notifications === 'true' || tag === NOTIFICATION_TAG || target === MAIL_TARGET;

export const isOneJobType = ({ job }: RunListFilter): boolean => job !== '' && job !== '-';

/** Relative ranges are rounded to this step, so that the API query does not change on every render. */
const ROUNDING_MS = 60_000;

/** Resolves a relative bound to a timestamp. "Yesterday" starts at midnight in the display time zone. */
export function resolveTimeBound(text: string, nowMs: number): string {
  const agoMs = parseDuration(text);
  if (agoMs !== null) return new Date(Math.max(0, nowMs - (nowMs % ROUNDING_MS) - agoMs)).toISOString();
  if (text !== 'yesterday') return text;
  const day = new Date(nowMs);
  return new Date(
    getDisplayZone() === 'utc' ? day.setUTCHours(-24, 0, 0, 0) : day.setHours(-24, 0, 0, 0),
  ).toISOString();
}

/** Converts the filter in the page URL to the parameters that the lists of runs and of dead letters share. */
export function toSharedQuery(filter: RunListFilter, nowMs: number): Readonly<Record<string, string>> {
  const { task, name, job, tag, target, reason, error_type } = filter;
  // Runs are indexed by app and job type together.
  const app = isOneJobType(filter) ? (parseWorkerTarget(target)?.name ?? '') : '';
  const from = resolveTimeBound(filter.from, nowMs);
  const to = resolveTimeBound(filter.to, nowMs);
  const query = { task_id: task, name, app, job, tag, target, reason, error_type, from, to };
  return Object.fromEntries(Object.entries(query).filter(([, value]) => value !== ''));
}

/** Converts the filter in the page URL to the query of `GET /v1/executions`. */
export function toRunQuery(filter: RunListFilter, namespace: string, nowMs: number): QueryParams {
  const { task, state } = filter;
  const shared = { ...toSharedQuery(filter, nowMs), state: state === QUEUED_STATE ? IN_PROGRESS_STATES : state };
  // A link to the runs of one task must work for a notification task too, and in any selected namespace.
  if (task !== '') return shared;
  return { ...shared, namespace, notifications: showsNotifications(filter) ? '' : 'false' };
}

export const isValidTargetFilter = (target: string): boolean =>
  target === '' || (/^(https?|xcron|smtp):\/\/./i.test(target) && URL.canParse(target));
