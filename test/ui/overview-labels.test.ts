import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatIncident } from '../../src/tasks/health/incident-title.ts';
import type {
  ClusterHistoryResponse,
  CountsResponse,
  Incident,
  StatisticsResponse,
} from '../../src/ui/api/responses.ts';
import { findRecentInterruptions } from '../../src/ui/cluster/cluster-labels.ts';
import { incidentUrl } from '../../src/ui/overview/incident-links.ts';
import { formatStatisticsPeriod, formatSuccessRate, selectSeries } from '../../src/ui/overview/statistics-series.ts';

const toIso = (atMs: number): string => new Date(atMs).toISOString();

test('an incident names its cause and links to the page that explains it', () => {
  const tasks = [{ id: '7', namespace: null, key: 'report', name: null, state: 'scheduled' }] as const;
  const base = {
    health: 'failing',
    target: null,
    limit: null,
    cause: null,
    since: toIso(1_000),
    task_count: 1,
    queued: 0,
    tasks,
  } as const;
  const describe = (fields: Partial<Incident> & Pick<Incident, 'kind'>): string => {
    const incident = { ...base, ...fields };
    return `${formatIncident(incident)} -> ${decodeURIComponent(incidentUrl(incident))}`;
  };
  const job = { kind: 'failed_runs', target: 'xcron://shop', job: 'charge', cause: 'HTTP 500' } as const;
  const target = 'https://api.example';
  assert.deepEqual(
    [
      describe({ kind: 'missed_deadline', health: 'overdue' }),
      describe({ kind: 'missed_deadline', health: 'overdue', task_count: 3 }),
      describe({ kind: 'target_down', target: `${target}/users/*`, cause: 'HTTP 503' }),
      describe({ kind: 'target_down', target, cause: 'timeout' }),
      describe({ kind: 'failed_runs', target, cause: 'timeout', reason: 'total_timeout', task_count: 2 }),
      describe({ kind: 'no_worker', target: 'xcron://mailer' }),
      describe({ kind: 'limit', limit: 'warehouse-db' }),
      describe({ kind: 'notification_failed', target, cause: 'HTTP 404' }),
      describe({ ...job, error_type: 'TypeError', task_count: 2, dead_letters: 2 }),
      describe(job),
    ],
    [
      'Success deadline missed: report -> #/tasks/7',
      'Success deadline missed: 3 tasks -> #/tasks?health=overdue&jobs=true',
      'Target down: api.example/users/* (HTTP 503) -> #/targets/https://api.example',
      'Target not responding in time: api.example -> #/targets/https://api.example',
      'Runs failing: api.example (timeout) -> #/runs?state=failed,attempting,running,waiting&target=https://api.example&reason=total_timeout',
      'No worker connected: mailer -> #/targets/xcron://mailer',
      'Queued behind limit warehouse-db -> #/limits/warehouse-db',
      'Notification not delivered: api.example (HTTP 404) -> #/tasks/7',
      'Jobs failing: shop:charge (TypeError) -> #/failed?job=charge&target=xcron://shop&error_type=TypeError&from=1970-01-01T00:00:00.000Z',
      'Jobs failing: shop:charge -> #/tasks/7',
    ],
  );
});

test('statistics from before the node started, and from after it lost its leader, are gaps and not zeros', () => {
  const buckets = [0, 1, 2, 3, 4].map((index) => ({ at: toIso(index * 30_000), fires: index }));
  const stats = { window: 'hour', since: toIso(75_000), buckets } as unknown as StatisticsResponse;
  const { timesMs, counts } = selectSeries(stats, 120_000, 100_000);
  assert.deepEqual(timesMs, [30_000, 60_000, 90_000, 120_000]);
  assert.deepEqual(
    counts.map((bucket) => bucket?.fires ?? null),
    [null, 2, 3, null],
  );
  assert.match(formatStatisticsPeriod(stats, 130_000), /^since \d\d:\d\d$/);
  assert.equal(formatStatisticsPeriod({ ...stats, since: toIso(0) }, 130_000), 'last hour');
});

test('the success rate is 100 % only if no run has failed', () => {
  const rateOf = (succeeded: number, dead_letters: number): string | null =>
    formatSuccessRate({ succeeded, dead_letters, unknown: 0 } as CountsResponse);
  assert.deepEqual([rateOf(0, 0), rateOf(5, 0), rateOf(99_999, 1)], [null, '100 %', '99.9 %']);
});

test('recent elections exclude old ones and the first election after a start', () => {
  const items = [
    { kind: 'node_started', cause: null, at: toIso(9_000_000) },
    { kind: 'leader_elected', cause: 'process_ended', at: toIso(8_000_000) },
    { kind: 'leader_elected', cause: 'none_known', at: toIso(7_000_000) },
    { kind: 'leader_elected', cause: 'silent', at: toIso(1_000_000) },
  ] as unknown as ClusterHistoryResponse['items'];
  assert.deepEqual(findRecentInterruptions(items, 9_000_000), [items[1]]);
});

test('recent interruptions include a stall without an election, and a restart of all nodes', () => {
  const downtime = { from: toIso(0) };
  const items = [
    { kind: 'member_answers', cause: null, at: toIso(9_000_000) },
    { kind: 'member_answers', cause: null, at: toIso(8_000_000), downtime },
    { kind: 'leader_elected', cause: 'none_known', at: toIso(7_000_000), downtime },
    { kind: 'member_answers', cause: null, at: toIso(1_000_000), downtime },
  ] as unknown as ClusterHistoryResponse['items'];
  assert.deepEqual(findRecentInterruptions(items, 9_000_000), [items[1], items[2]]);
});
