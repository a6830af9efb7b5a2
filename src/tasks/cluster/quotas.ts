/** The quotas of a namespace. An absent field is unlimited, and at least one is present. */
export interface Quota {
  /** The maximum number of unfinished tasks. */
  readonly tasks?: number;
  /** The maximum number of requests in flight, across all nodes. */
  readonly inFlight?: number;
}

export type Quotas = Readonly<Record<string, Quota>>;

/** An absent field keeps its value, and null removes it. */
export type QuotaChanges = { readonly [Name in keyof Quota]?: number | null };

/** Quotas are limited in number, because all of them are stored in one row of the state. */
export const QUOTAS_MAX = 1_000;
export const QUOTA_VALUE_MAX = 1_000_000_000;

export const findQuota = (quotas: Quotas | undefined, namespace: string | null | undefined): Quota | undefined =>
  quotas !== undefined && namespace != null && Object.hasOwn(quotas, namespace) ? quotas[namespace] : undefined;

/** Returns the changed quota with its fields in a fixed order (I4), or null if no field remains. */
export function mergeQuota(quota: Quota | undefined, changes: QuotaChanges): Quota | null {
  const { tasks = null, inFlight = null } = { ...quota, ...changes };
  if (tasks === null && inFlight === null) return null;
  return { ...(tasks === null ? {} : { tasks }), ...(inFlight === null ? {} : { inFlight }) };
}

/** The quota as the API returns it. */
export const toQuotaJson = ({ tasks, inFlight }: Quota = {}) => ({ tasks: tasks ?? null, in_flight: inFlight ?? null });
