import { describeKeptHistory, serializeSize } from '../../tasks/retention/size-limit.ts';
import type { ReceivedFrom, ReceivedItem } from '../client/received.ts';
import { formatCells, orDash } from '../client/show-response.ts';

/** Formats the responses that `xcron cluster` shows. The lines may contain users' text, unescaped. */

type ClusterStatus = ReceivedFrom<'readCluster'>;
type Problem = NonNullable<ClusterStatus['problems']>[number];

export const formatProblem = ({ since = '', text = '' }: Problem): string => `problem since ${since}: ${text}`;

export function formatClusterStatus(status: ClusterStatus, width?: number): readonly string[] {
  const { warnings = [], problems = [] } = status;
  return [
    `cluster ${orDash(status.cluster_id)}, seen by ${orDash(status.node_id)}: ${orDash(status.role)} in term ${orDash(status.term)}, leader ${orDash(status.leader_id)}`,
    `committed to entry ${orDash(status.commit_index)}, applied to entry ${orDash(status.applied_index)}; scheduling ${orDash(status.scheduling)}`,
    status.ready ? 'ready' : `not ready: ${status.reason || orDash(status.state)}`,
    ...warnings.map((text) => `warning: ${text}`),
    ...problems.map(formatProblem),
    ...formatFeatureLevel(status),
    ...formatRetention(status),
    '',
    ...formatMembers({ items: status.members ?? [] }, width),
    ...formatLimits(status, width),
    ...formatPausedJobs(status, width),
  ];
}

function formatFeatureLevel({
  feature_level,
  feature_level_held_back_by: behind = [],
}: ClusterStatus): readonly string[] {
  if (feature_level === undefined) return [];
  return [`feature level ${feature_level}${behind.length === 0 ? '' : `, held back by ${behind.join(', ')}`}`];
}

function formatRetention({ retention }: ClusterStatus): readonly string[] {
  if (retention === undefined) return [];
  const age = retention.age === null ? '' : ` for up to ${orDash(retention.age)}`;
  const jobs = retention.finished_jobs === undefined ? '' : `, finished jobs ${retention.finished_jobs}`;
  const { finished_http_tasks: httpTasks, size_bytes: limitBytes, disk_limit_bytes: diskBytes } = retention;
  const http = httpTasks === undefined ? '' : `, finished HTTP tasks ${httpTasks}`;
  const size = limitBytes === undefined ? '' : `, size limit ${serializeSize(limitBytes)}`;
  const room = diskBytes === undefined ? '' : ` (the disks have room for ${serializeSize(diskBytes)})`;
  const kept = describeKeptHistory(retention);
  return [
    `retention: ${orDash(retention.runs)} runs per task${age}, dead letters ${orDash(retention.dead_letters)}, finished tasks ${orDash(retention.finished_tasks)}${jobs}${http}${size}${room}`,
    ...(kept === null ? [] : [kept]),
  ];
}

const MEMBER_COLUMNS = ['NODE', 'KIND', 'ROLE', 'ALIVE', 'DRAINED', 'MATCH', 'LAG_MS', 'HTTP', 'INSTANCE'];

export function formatMembers({ items = [] }: ReceivedFrom<'membersCluster'>, width?: number): readonly string[] {
  const rows = items.map(({ node_id, kind, role, alive, drained, match_index, lag_ms, http_url, instance }) =>
    [node_id, kind, role, alive ? 'yes' : 'no', drained ? 'yes' : 'no', match_index, lag_ms, http_url, instance].map(
      orDash,
    ),
  );
  return formatCells(MEMBER_COLUMNS, rows, width, ['INSTANCE', 'MATCH']);
}

function formatLimits({ limits = {} }: ClusterStatus, width?: number): readonly string[] {
  const rows = Object.entries(limits).map(([name, limit]) => [name, limit?.concurrency, limit?.rate].map(orDash));
  return rows.length === 0 ? [] : ['', ...formatCells(['LIMIT', 'CONCURRENCY', 'RATE'], rows, width)];
}

function formatPausedJobs({ paused_jobs = [] }: ClusterStatus, width?: number): readonly string[] {
  const rows = paused_jobs.map(({ job, app, namespace }) => [job === null ? '(all)' : job, app, namespace].map(orDash));
  return rows.length === 0 ? [] : ['', ...formatCells(['PAUSED JOB', 'APP', 'NAMESPACE'], rows, width)];
}

export function formatAudit({ items = [] }: ReceivedFrom<'auditCluster'>, width?: number): readonly string[] {
  const rows = items.map((item) =>
    [item.at, item.by, item.operation, formatAuditOutcome(item), JSON.stringify(item.details ?? {})].map(orDash),
  );
  return formatCells(['AT', 'BY', 'OPERATION', 'OUTCOME', 'DETAILS'], rows, width);
}

function formatAuditOutcome({ outcome, reason }: ReceivedItem<'auditCluster'>): string {
  if (!outcome) return 'unknown';
  return reason ? `${outcome}: ${reason}` : outcome;
}

export function formatHistory({ items = [] }: ReceivedFrom<'historyCluster'>, width?: number): readonly string[] {
  const rows = items.map(({ at, what, why, times = 1, first_at }) => {
    const repetitions = times > 1 ? `${times} times since ${orDash(first_at)}` : '';
    return [orDash(at), orDash(what), [why, repetitions].filter(Boolean).join('; ')];
  });
  return formatCells(['AT', 'EVENT', 'CAUSE OR OUTCOME'], rows, width);
}
