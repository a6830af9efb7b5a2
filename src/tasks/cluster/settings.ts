import { unreachable } from '../../base/invariant.ts';
import type { TokenGrant } from '../access/grant.ts';
import { setToken } from '../access/tokens.ts';
import type { StateMeta } from '../entities.ts';
import { mergeRetention, type RetentionChanges } from '../retention/retention-policy.ts';
import type { HealthCheckChange, NamedLimit } from './operation.ts';
import type { Quota } from './quotas.ts';

/** The events that change the cluster's settings. Most are the effects of admin operations. */
export type SettingEvent =
  /** Creates or replaces a named limit. Since entry version 8, as is `LimitRemoved`. */
  | { readonly type: 'LimitSet'; readonly name: string; readonly limit: NamedLimit }
  | { readonly type: 'LimitRemoved'; readonly name: string }
  /** Replaces the quotas of a namespace. Null removes them. Since entry version 10. */
  | { readonly type: 'QuotaSet'; readonly namespace: string; readonly quota: Quota | null }
  /** Changes the cluster's retention settings. Since entry version 10. */
  | { readonly type: 'RetentionSet'; readonly changes: RetentionChanges }
  /**
   * Sets a target's maximum number of concurrent requests. A null `concurrency` restores the default. Since entry version
   * 9.
   */
  | {
      readonly type: 'TargetSet';
      /** The target's origin, such as `https://api.example`. */
      readonly target: string;
      /** The value after the event, even if only the health check changes. */
      readonly concurrency: number | null;
      /** Absent if no health check changes. Since entry version 10. */
      readonly healthCheck?: HealthCheckChange;
    }
  /**
   * Sets a holiday calendar, in its stored form. Since entry version 9, as are `CalendarRemoved` and `CalendarFollowed`.
   * Since entry version 10, `days` can include workdays and events (src/schedule/calendar-content.ts).
   */
  | {
      readonly type: 'CalendarSet';
      /** The calendar's name, prefixed with its namespace if it has one. */
      readonly name: string;
      readonly days: string;
    }
  | { readonly type: 'CalendarRemoved'; readonly name: string }
  /** All tasks that reference the calendar were replanned for the change made at `changedAtMs`. */
  | { readonly type: 'CalendarFollowed'; readonly name: string; readonly changedAtMs: number }
  /** Creates an API token. Since entry version 8, as is `TokenRevoked`. */
  | (TokenGrant & { readonly type: 'TokenCreated'; readonly name: string; readonly hash: string })
  | { readonly type: 'TokenRevoked'; readonly name: string }
  /** Replaces what is paused of a worker name. Since entry version 11. */
  | { readonly type: 'JobPausesSet'; readonly receiver: string; readonly jobs: readonly (string | null)[] }
  | { readonly type: 'SchedulingPaused' }
  | { readonly type: 'SchedulingResumed' }
  | { readonly type: 'NodeDrained'; readonly nodeId: string }
  | { readonly type: 'NodeUndrained'; readonly nodeId: string };

export function applySettingEvent(meta: StateMeta, event: SettingEvent, by: string, atMs: number): StateMeta {
  switch (event.type) {
    case 'LimitSet':
      return setEntry(meta, 'limits', event.name, event.limit);
    case 'LimitRemoved':
      return setEntry(meta, 'limits', event.name, null);
    case 'QuotaSet':
      return setEntry(meta, 'quotas', event.namespace, event.quota);
    case 'RetentionSet': {
      const { retention: before, ...rest } = meta;
      const retention = mergeRetention(before, event.changes);
      return retention === undefined ? rest : { ...rest, retention };
    }
    case 'TargetSet': {
      const { target, concurrency, healthCheck } = event;
      const changed = setEntry(meta, 'targets', target, concurrency === null ? null : { concurrency });
      return healthCheck === undefined
        ? changed
        : setEntry(changed, 'healthChecks', healthCheck.prefix, healthCheck.url);
    }
    case 'CalendarSet':
      return setCalendar(meta, event.name, event.days, atMs);
    case 'CalendarRemoved':
      return setCalendar(meta, event.name, null, atMs);
    case 'CalendarFollowed':
      return markCalendarReplanned(meta, event.name, event.changedAtMs);
    case 'TokenCreated': {
      const { type: _, name, ...granted } = event;
      return setToken(meta, name, { ...granted, createdBy: by, createdAtMs: atMs });
    }
    case 'TokenRevoked':
      return setToken(meta, event.name, null);
    case 'JobPausesSet':
      return setJobPauses(meta, event.receiver, event.jobs, atMs);
    case 'SchedulingPaused':
      return { ...meta, schedulingPaused: true };
    case 'SchedulingResumed': {
      const { schedulingPaused: _, ...rest } = meta;
      return rest;
    }
    case 'NodeDrained':
      return updateDrained(meta, (drained) => [...drained.filter((id) => id !== event.nodeId), event.nodeId]);
    case 'NodeUndrained':
      return updateDrained(meta, (drained) => drained.filter((id) => id !== event.nodeId));
    default:
      return unreachable(event);
  }
}

/** Sets or deletes one entry of a table in the state. An empty table is omitted. */
function setEntry<Table extends 'limits' | 'quotas' | 'targets' | 'healthChecks' | 'pausedJobs'>(
  meta: StateMeta,
  table: Table,
  name: string,
  value: NonNullable<StateMeta[Table]>[string] | null,
): StateMeta {
  const { [table]: entries, ...rest } = meta;
  const all = replaceEntry<unknown>(entries, name, value);
  return (all === null ? rest : { ...rest, [table]: all }) as StateMeta;
}

/** Sets or removes a calendar, and marks it as changed so that the tasks that reference it are replanned. */
function setCalendar(
  { calendars, calendarsChanged, ...meta }: StateMeta,
  name: string,
  days: string | null,
  atMs: number,
): StateMeta {
  const all = replaceEntry(calendars, name, days);
  const changed = replaceEntry(calendarsChanged, name, atMs) ?? {};
  return { ...meta, ...(all === null ? {} : { calendars: all }), calendarsChanged: changed };
}

function markCalendarReplanned({ calendarsChanged, ...meta }: StateMeta, name: string, changedAtMs: number): StateMeta {
  // The mark stays if the calendar has changed again since.
  const isLatestChange = calendarsChanged?.[name] === changedAtMs;
  const remaining = isLatestChange ? replaceEntry(calendarsChanged, name, null) : (calendarsChanged ?? null);
  return remaining === null ? meta : { ...meta, calendarsChanged: remaining };
}

/**
 * Sets or deletes one entry. The result is sorted by name, or null if empty, so that equal states have the same form
 * (invariant I4).
 */
function replaceEntry<T>(
  entries: Readonly<Record<string, T>> = {},
  name: string,
  value: T | null,
): Record<string, T> | null {
  const others = Object.entries(entries).filter(([other]) => other !== name);
  const all = value === null ? others : [...others, [name, value] as const];
  return all.length === 0 ? null : Object.fromEntries(all.sort(([one], [other]) => (one < other ? -1 : 1)));
}

/**
 * Updates the list of drained nodes. The list is sorted, and omitted if empty, so that equal states have the same form
 * and hash (invariant I4).
 */
function updateDrained(meta: StateMeta, change: (drained: readonly string[]) => readonly string[]): StateMeta {
  const { drained = [], ...rest } = meta;
  const changed = change(drained).toSorted();
  return changed.length === 0 ? rest : { ...rest, drained: changed };
}

const RESUMED_NAMES_MAX = 256;

function setJobPauses(meta: StateMeta, receiver: string, jobs: readonly (string | null)[], atMs: number): StateMeta {
  const changed = setEntry(meta, 'pausedJobs', receiver, jobs.length === 0 ? null : jobs);
  if (jobs.length >= listJobPauses(meta, receiver).length) return changed;
  const others = (meta.resumedJobs ?? []).filter(([name]) => name !== receiver);
  return { ...changed, resumedJobs: [...others, [receiver, atMs] as const].slice(-RESUMED_NAMES_MAX) };
}

/** Returns when jobs of this worker name were last resumed, or 0. Their wait for a worker counts from then. */
export const jobsResumedAtMs = ({ resumedJobs }: StateMeta, receiver: string | null): number =>
  (receiver === null ? undefined : resumedJobs?.find(([name]) => name === receiver)?.[1]) ?? 0;

export const listJobPauses = (
  { pausedJobs = {} }: Pick<StateMeta, 'pausedJobs'>,
  receiver: string,
): readonly (string | null)[] => (Object.hasOwn(pausedJobs, receiver) ? pausedJobs[receiver] : undefined) ?? [];

/** Whether this job type, or its whole worker name, is paused. */
export const isJobPaused = (meta: Pick<StateMeta, 'pausedJobs'>, receiver: string, jobType: string | null): boolean =>
  listJobPauses(meta, receiver).some((paused) => paused === null || paused === jobType);
