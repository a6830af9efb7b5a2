import type { TokenGrant } from '../access/grant.ts';
import type { StateMeta } from '../entities.ts';
import type { RetentionChanges } from '../retention/retention-policy.ts';
import type { ShortenedHistory } from '../retention/size-limit.ts';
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
  /** Completes the size limit of a new cluster, unless an operator has set one since. Since entry version 16. */
  | { readonly type: 'SizeLimitComputed'; readonly bytes: number }
  /** Records what the size limit deletes, unless the limit has changed since. Since entry version 16. */
  | (ShortenedHistory & { readonly type: 'HistoryShortened'; readonly limitBytes: number })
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
   * Since entry version 10, `days` can include workdays and events (src/schedule/calendars/calendar-content.ts).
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
