import assert from 'node:assert/strict';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import type { Sink } from '../../faults/sink.ts';
import { checkStates } from '../../faults/state-check.ts';
import { call } from '../../harness/call.ts';
import { type ChaosCluster, isReady } from '../../harness/chaos-cluster.ts';
import { until } from '../../harness/wait.ts';
import { HEALTH_CHECK } from './downgrade.ts';
import { restartWithVersion, retryOperation, type UpgradeOptions } from './rolling-upgrade.ts';

/** The time that is allowed for the upgrade. A slow machine repeats the check with the next one. */
export const LEAD_TIMES_MS = [45_000, 180_000];
const DAY_MS = 86_400_000;
const TIMEOUT_MS = 120_000;
const JITTER_MS = 2_000;
const CALENDAR = '/v1/calendars/office';
/** The path of each URL at the sink. */
const PATHS = { jittered: 1, moved: 2, met: 3, unmet: 4, movedAlert: 5, metAlert: 6, unmetAlert: 7 } as const;

type Json = Readonly<Record<string, unknown>>;

interface TaskReport {
  readonly task: { readonly key: string | null };
  readonly unknown_period: { readonly from: string; readonly to: string } | null;
  readonly total: { readonly due: number; readonly succeeded: number };
}

/**
 * Upgrades three nodes whose tasks use jitter, workday moves and `expect`, with edits and calendar uploads while the
 * versions are mixed. A moved run and two success deadlines are written by the released version, and become due `leadMs`
 * later. Resolves to false if the upgrade took longer than that, because the check then proves nothing about them.
 */
export const checkOccurrencesAcrossUpgrade = (
  { directory, released, current }: UpgradeOptions,
  leadMs: number,
): Promise<boolean> =>
  withScenarioFixture({ directory }, { program: released }, async ({ cluster, sink }) => {
    const [old, upgraded] = cluster.voters;
    assert.ok(old !== undefined && upgraded !== undefined);
    const dueAtMs = await createTasks(cluster, sink, leadMs);
    const holiday = dayOf(dueAtMs - DAY_MS);

    await restartWithVersion(upgraded, current);
    for (const [round, { node }] of [old, upgraded].entries()) {
      await retryOperation(cluster, 'transfer', { node_id: node.nodeId });
      await send(cluster, 'PUT', CALENDAR, [holiday, `2099-12-2${round}`]);
      await send(cluster, 'PATCH', '/v1/tasks/key:jittered', { ends_at: `209${round}-01-01T00:00:00Z` });
      await waitForRequests(sink, 'jittered', requestsTo(sink, 'jittered').length + 1);
    }
    await assertEqualStates(cluster);
    const lastMixedRunMs = Math.max(...requestsTo(sink, 'jittered').map(({ scheduledAtMs }) => scheduledAtMs));

    for (const { node } of cluster.voters) node.start();
    for (const machine of cluster.voters)
      await until(
        () => isReady(machine),
        () => `${machine.node.nodeId} is not ready`,
        TIMEOUT_MS,
      );
    for (const machine of cluster.voters) if (machine !== upgraded) await restartWithVersion(machine, current);
    // This operation succeeds only after the feature level has risen.
    await retryOperation(cluster, 'set-target', HEALTH_CHECK);
    await send(cluster, 'PUT', CALENDAR, ['2099-12-24']);
    if (Date.now() >= dueAtMs) return false;

    await waitForRequests(sink, 'moved', 1);
    await waitForRequests(sink, 'unmetAlert', 1);
    // The deadlines are within seconds of each other, so a false notification would arrive before these runs.
    await waitForRequests(sink, 'jittered', requestsTo(sink, 'jittered').length + 3);
    await assertReports(cluster, lastMixedRunMs);
    await assertEqualStates(cluster);
    assert.deepEqual(
      requestsTo(sink, 'moved').map(({ scheduledAtMs }) => scheduledAtMs),
      [dueAtMs],
    );
    const alerts = (['movedAlert', 'metAlert', 'unmetAlert'] as const).map((path) => requestsTo(sink, path).length);
    assert.deepEqual(alerts, [0, 0, 1]);
    return true;
  });

/** Creates the tasks on the released version. Returns the due time of the moved run. */
async function createTasks(cluster: ChaosCluster, sink: Sink, leadMs: number): Promise<number> {
  const put = (key: keyof typeof PATHS, fields: object): Promise<Json> =>
    send(cluster, 'PUT', `/v1/tasks/key:${key}`, { timezone: 'UTC', callback: urlOf(key), ...fields });
  const urlOf = (path: keyof typeof PATHS) => ({ url: new URL(`/${PATHS[path]}`, sink.url).href });
  const inSeconds = (ms: number): number => Math.ceil((Date.now() + ms) / 1_000) * 1_000;

  const dueAtMs = inSeconds(leadMs);
  // A calendar needs a day that is not over. From noon UTC, yesterday is over in every time zone.
  await send(cluster, 'PUT', CALENDAR, [dayOf(dueAtMs - DAY_MS), '2099-12-19']);
  const moved = await put('moved', {
    schedule: yearlyAt(dueAtMs - DAY_MS),
    except: ['office'],
    otherwise: 'next_workday',
    workdays: 'sun-sat',
    expect: { within: '10s' },
    on_failure: urlOf('movedAlert'),
  });
  assert.equal(moved.next_at, new Date(dueAtMs).toISOString());
  await put('jittered', { schedule: '*/3 * * * * *', jitter: `${JITTER_MS}ms`, expect: { within: '1h' } });

  const expect = { within: `${leadMs / 1_000}s` };
  await put('met', { schedule: yearlyAt(inSeconds(2_000)), expect, on_failure: urlOf('metAlert') });
  await waitForRequests(sink, 'met', 1);
  await put('unmet', { schedule: yearlyAt(inSeconds(5_000)), expect, on_failure: urlOf('unmetAlert') });
  await send(cluster, 'POST', '/v1/tasks/key:unmet/pause');
  return dueAtMs;
}

/** Runs from before the upgrade are not counted, and their period is unknown. Later runs are counted. */
async function assertReports(cluster: ChaosCluster, lastMixedRunMs: number): Promise<void> {
  const { items } = await send(cluster, 'GET', '/v1/report?days=false');
  const reportOf = (key: keyof typeof PATHS): TaskReport =>
    (items as readonly TaskReport[]).find(({ task }) => task.key === key) ?? assert.fail(`${key} has no report`);
  const jittered = reportOf('jittered');
  const met = reportOf('met');
  const moved = reportOf('moved');
  const { created_at } = await send(cluster, 'GET', '/v1/tasks/key:jittered');
  assert.equal(jittered.unknown_period?.from, created_at);
  assert.ok(Date.parse(jittered.unknown_period?.to ?? '') > lastMixedRunMs - JITTER_MS, JSON.stringify(jittered));
  assert.ok(jittered.total.succeeded > 0, JSON.stringify(jittered));
  assert.deepEqual([met.unknown_period !== null, met.total.due], [true, 0]);
  assert.deepEqual([moved.total.due, moved.total.succeeded], [1, 1]);
}

/** Stops all nodes, and compares their states with each other and with what the current version computes from the log. */
async function assertEqualStates(cluster: ChaosCluster): Promise<void> {
  const violations: string[] = [];
  await checkStates(cluster, (what) => violations.push(what));
  assert.deepEqual(violations, []);
}

const dayOf = (atMs: number): string => new Date(atMs).toISOString().slice(0, 10);

function yearlyAt(atMs: number): string {
  const at = new Date(atMs);
  return [at.getUTCSeconds(), at.getUTCMinutes(), at.getUTCHours(), at.getUTCDate(), at.getUTCMonth() + 1, '*'].join(
    ' ',
  );
}

const requestsTo = ({ callbacks }: Sink, path: keyof typeof PATHS) =>
  callbacks.filter(({ serial }) => serial === PATHS[path]);

const waitForRequests = (sink: Sink, path: keyof typeof PATHS, count: number): Promise<void> =>
  until(
    () => requestsTo(sink, path).length >= count,
    () => `${path} has received ${requestsTo(sink, path).length} of ${count} requests`,
    Math.max(...LEAD_TIMES_MS) + TIMEOUT_MS,
  );

/** Retries a request while the cluster has no leader. */
async function send(cluster: ChaosCluster, method: string, path: string, body?: object): Promise<Json> {
  let last: Awaited<ReturnType<typeof call>> | undefined;
  await until(
    async () => {
      last = await call({ method, url: `${cluster.machines[0]?.node.url}${path}`, ...(body && { body }) });
      return last.kind === 'answered' && last.status < 500;
    },
    () => `${method} ${path}: ${JSON.stringify(last)}`,
    TIMEOUT_MS,
  );
  assert.ok(last?.kind === 'answered' && last.status < 300, `${method} ${path}: ${JSON.stringify(last)}`);
  return last.value;
}
