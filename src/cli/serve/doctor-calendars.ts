import { CALENDAR_EXPIRY_WARNING_DAYS } from '../../schedule/limits.ts';

const DAY_MS = 86_400_000;
const METRICS_TIMEOUT_MS = 10_000;
/** Calendar and namespace names contain no character that the metrics format escapes. */
const CALENDAR_SAMPLE =
  /^xcron_calendar_last_day_timestamp_seconds\{calendar="([^"]*)",task_namespace="([^"]*)"\} (\d+)$/gm;

/**
 * Returns a warning for each calendar in use that expires soon or has expired. The source is /metrics, because it
 * covers all namespaces, and because the public /readyz must not reveal their names.
 */
export async function fetchCalendarWarnings(url: string, token: string | null): Promise<readonly string[]> {
  try {
    const response = await fetch(`${url}/metrics`, {
      headers: token === null ? {} : { authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(METRICS_TIMEOUT_MS),
      redirect: 'manual',
    });
    const text = await response.text();
    if (response.ok) return describeExpiringCalendars(text, Date.now());
    const hint = [401, 403].includes(response.status) ? ': set XCRON_API_TOKEN to a token that covers all tasks' : '';
    return [`not checked, because /metrics responded with ${response.status}${hint}`];
  } catch {
    return ['not checked, because the request to /metrics failed'];
  }
}

const describeExpiringCalendars = (metrics: string, nowMs: number): readonly string[] =>
  [...metrics.matchAll(CALENDAR_SAMPLE)].flatMap(([, name, namespace, seconds]) => {
    const lastDayMs = Number(seconds) * 1_000;
    const daysLeft = lastDayMs / DAY_MS - Math.floor(nowMs / DAY_MS);
    if (daysLeft > CALENDAR_EXPIRY_WARNING_DAYS) return [];
    const date = new Date(lastDayMs).toISOString().slice(0, 10);
    const effect =
      daysLeft < 0
        ? `expired on ${date}, so its tasks now run on holidays`
        : `expires on ${date}, after which its tasks will run on holidays`;
    const option = namespace === '' ? '' : ` --namespace ${namespace}`;
    return [`${name} ${effect}: update it with "xcron calendar set ${name} FILE${option}"`];
  });
