import { BACKLOG_ORIGIN, BACKLOG_START_S, type Backlog, type BacklogFigures, type TaskGroup } from './backlogs.ts';
import { dailyAt, type SendingCluster } from './sending-cluster.ts';

/** The gains and the costs of the backlog window (decision 0041). Lower a figure when a change improves it. */

export interface PinnedBacklog extends Backlog {
  readonly pins: Partial<BacklogFigures>;
  /** Another row has the same mechanism, so the full tier leaves this one to the check `host-matrix`. */
  readonly isVariation?: true;
}

const DAILY = dailyAt(BACKLOG_START_S);
const BATCH: TaskGroup = { tasks: 1_000, workS: [1, 10] };
const SMALL_HOST = { workers: 5, groups: [BATCH] };
const SHORT_TIMEOUT = { workers: 5, groups: [{ ...BATCH, fields: { timeout: '15s' } }] };
/** An automatic timeout is too long to start a window. */
const TIMEOUT_30S = { fields: { timeout: '30s' } };
const HALF_HANGS = { silence: [0, 120], groups: [{ tasks: 600, hang: 50, ...TIMEOUT_30S }] } as const;
const LOST_REQUEST: TaskGroup = { tasks: 1, atS: 20, firstRequest: 'lost', ...TIMEOUT_30S };
const hanging = (tasks: number, more?: Partial<TaskGroup>): TaskGroup => ({
  tasks,
  hang: 100,
  ...TIMEOUT_30S,
  ...more,
});
const crash = (cluster: SendingCluster) => cluster.crashLeader();

/** Almost none of these tasks succeeds without a long timeout, or without a window if a short one ends its request. */
export const COLLAPSES: readonly PinnedBacklog[] = [
  { title: 'the host stalls', ...SMALL_HOST, stall: [0, 90], pins: { repeated: 0, delayS: 1_204 } },
  {
    title: 'the host stalls behind a proxy',
    isVariation: true,
    ...SMALL_HOST,
    stall: [0, 90],
    proxyS: 60,
    pins: { repeated: 180, delayS: 1_418 },
  },
  { title: 'the node restarts', ...SMALL_HOST, steps: [[20, crash]], pins: { repeated: 60, delayS: 1_185 } },
  {
    title: 'the leader is killed',
    isVariation: true,
    ...SMALL_HOST,
    voters: 3,
    steps: [[20, crash]],
    pins: { repeated: 60, delayS: 1_186 },
  },
  { title: 'a short timeout needs renewals', ...SHORT_TIMEOUT, pins: { repeated: 365, delayS: 1_671 } },
  {
    title: 'the leader is killed after renewals',
    isVariation: true,
    ...SHORT_TIMEOUT,
    voters: 3,
    steps: [[800, crash]],
    pins: { repeated: 643, delayS: 2_040 },
  },
  {
    title: 'a second path is fast',
    workers: 5,
    groups: [BATCH, { tasks: 360, intervalS: 5, path: 'ping', bypassesWorkers: true, isBackground: true }],
    pins: { repeated: 0, delayS: 1_115 },
  },
];

/** The host is unlimited, so a window without its limits and exemptions would only delay these tasks. */
export const HEALTHY_RUNS: readonly PinnedBacklog[] = [
  {
    title: 'a retry after a 500, behind 400 hanging tasks',
    groups: [hanging(100), hanging(300, { atS: 600 }), { tasks: 1, atS: 3_600, firstRequest: 'fails' }],
    pins: { delayS: 1 },
  },
  {
    title: 'retries after a 500, while a hanging task arrives each minute',
    isVariation: true,
    groups: [hanging(120, { intervalS: 60 }), { tasks: 6, atS: 3_600, intervalS: 600, firstRequest: 'fails' }],
    pins: { delayS: 1 },
  },
  {
    title: 'a lost request behind 300 hanging tasks',
    groups: [hanging(300), LOST_REQUEST],
    pins: { delayS: 671 },
  },
  {
    title: 'a lost request behind hanging tasks, beside schedules that succeed',
    groups: [hanging(300), LOST_REQUEST, { tasks: 20, cron: '*/5 * * * *', workS: [8, 12], isBackground: true }],
    pins: { delayS: 671 },
  },
  {
    title: '70 daily tasks hang, and 30 lose a request',
    groups: [
      { tasks: 70, hang: 100, cron: DAILY },
      { tasks: 30, cron: DAILY, workS: [1, 2], firstRequest: 'lost' },
    ],
    pins: { delayS: 666 },
  },
  // The delay depends on which tasks hang. Of seven seeds, the best needs 305 seconds, and seed 2 is the worst.
  { title: 'half of a batch hangs after an outage', ...HALF_HANGS, seed: 6, pins: { delayS: 1_022 } },
  { title: 'another half of that batch hangs', isVariation: true, ...HALF_HANGS, seed: 2, pins: { delayS: 1_262 } },
  {
    title: 'target retry after a fix, beside hanging tasks',
    groups: [hanging(100), { tasks: 10, atS: 20, hangUntilS: 280, firstRequest: 'lost', ...TIMEOUT_30S }],
    steps: [[300, (cluster) => cluster.send('POST', '/v1/targets/retry', { url: BACKLOG_ORIGIN })]],
    pins: { delayS: 371 },
  },
  {
    title: 'long daily tasks after an outage',
    isVariation: true,
    silence: [0, 900],
    groups: [{ tasks: 300, cron: DAILY, workS: [120, 300] }],
    pins: { delayS: 2_488 },
  },
  {
    title: 'six-hourly tasks after an outage',
    silence: [0, 700],
    groups: [{ tasks: 300, cron: '0 1 */6 * * *', workS: [30, 90], fields: {} }],
    pins: { delayS: 1_433 },
  },
  {
    title: 'a batch beside one under a rate limit, after an outage',
    setUp: (cluster) => cluster.send('POST', '/v1/cluster/set-limit', { name: 'mail', rate: '100/h' }),
    silence: [60, 240],
    groups: [
      { tasks: 130, fields: { limit: 'mail', timeout: '30s' }, isBackground: true },
      { tasks: 100, atS: 60, ...TIMEOUT_30S },
    ],
    pins: { delayS: 180 },
  },
  {
    title: 'a concurrency of 400, after an outage',
    setUp: (cluster) => cluster.send('PUT', '/v1/targets', { url: BACKLOG_ORIGIN, concurrency: 400 }),
    silence: [0, 60],
    groups: [{ tasks: 2_000, workS: [10, 20] }],
    pins: { delayS: 712 },
  },
  {
    title: 'a slow path beside a hanging one, behind a proxy',
    proxyS: 60,
    groups: [
      { tasks: 2, workS: [16, 28] },
      { tasks: 1, workS: [40, 40] },
      { tasks: 150, hang: 100, path: 'export' },
      { tasks: 200, atS: 200, workS: [5, 10] },
    ],
    pins: { delayS: 90 },
  },
];
