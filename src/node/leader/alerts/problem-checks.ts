import { DAY_MS } from '../../../lib/base/time-units.ts';
import { findLastCalendarDate } from '../../../schedule/calendars/calendar-content.ts';
import { CALENDAR_EXPIRY_WARNING_DAYS } from '../../../schedule/limits.ts';
import type { CheckOutcome, ProblemCheck } from '../../../tasks/cluster/problems.ts';
import type { HostStatus } from '../../rpc/messages.ts';

/** The thresholds and texts of cluster problems. A text changes rarely, because each change is a log entry. */

const UNREACHABLE_AFTER_MS = 10_000;
export const CERTIFICATE_WARNING_MS = 7 * DAY_MS;

/** `silentMs` counts from the start of the leader's term at the earliest. */
export function checkContact(nodeId: string, isAlive: boolean, silentMs: number): CheckOutcome {
  if (silentMs >= UNREACHABLE_AFTER_MS) return { state: 'failed', text: `Node ${nodeId} is unreachable` };
  return { state: isAlive ? 'ok' : 'unknown' };
}

export const reportOtherCluster = (nodeId: string): ProblemCheck => ({
  kind: 'other_cluster',
  subject: nodeId,
  state: 'failed',
  text:
    `Node ${nodeId} belongs to another cluster with the same name, so tasks may run twice: ` +
    'stop the nodes of the wrong cluster, and start them with empty data directories and --join',
});

export function checkCertificate(nodeId: string, host: HostStatus | null, nowMs: number): CheckOutcome {
  if (host === null) return { state: 'unknown' };
  const { certificateExpiresAtMs: atMs } = host;
  if (atMs === null || atMs - nowMs >= CERTIFICATE_WARNING_MS) return { state: 'ok' };
  const when = `${atMs <= nowMs ? 'expired' : 'expires'} at ${new Date(atMs).toISOString()}`;
  const what =
    host.clientCertificate === undefined ? 'TLS certificate' : `client certificate ${host.clientCertificate}`;
  return { state: 'failed', text: `The ${what} of node ${nodeId} ${when}` };
}

export function checkFiles(nodeId: string, host: HostStatus | null): CheckOutcome {
  if (host === null) return { state: 'unknown' };
  if (host.refusedFiles === undefined) return { state: 'ok' };
  return { state: 'failed', text: `Node ${nodeId} cannot use its files: ${host.refusedFiles}` };
}

export function checkCalendar(qualifiedName: string, stored: string, nowMs: number): CheckOutcome {
  const date = findLastCalendarDate(stored);
  const daysLeft = Date.parse(date) / DAY_MS - Math.floor(nowMs / DAY_MS);
  if (!(daysLeft <= CALENDAR_EXPIRY_WARNING_DAYS)) return { state: 'ok' };
  const effect =
    daysLeft < 0
      ? `expired on ${date}, so its tasks now run on holidays`
      : `expires on ${date}, after which its tasks will run on holidays`;
  const [name, namespace] = qualifiedName.split('/').reverse();
  const command = `xcron calendar set ${name} FILE${namespace === undefined ? '' : ` --namespace ${namespace}`}`;
  return { state: 'failed', text: `Calendar ${name} ${effect}: update it with "${command}"` };
}
