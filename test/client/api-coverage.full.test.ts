import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BASE_ROUTES } from '../../src/api/http/routes/api-routes.ts';
import { defineJob, type FailureCause, type Xcron } from '../../src/client/client.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { JOB_ACCEPTED, responseOutcome } from '../tasks/scenario.ts';
import { connectTestClient } from './test-client.ts';

const callback = { url: 'http://127.0.0.1:9000/run' };
const daily = { schedule: '@daily', callback };

/**
 * Routes that the client deliberately omits: those for operators (CLI and dashboard) and for other kinds of clients.
 */
const ROUTES_NOT_IN_CLIENT = [
  ...['originalCreateTask', 'originalDeleteTask', 'originalQueryTask', 'previewSchedule'],
  ...[
    'pollReceiver',
    'connectReceiver',
    'readEvents',
    'readForecast',
    'listUpcomingRuns',
    'listNamespaces',
    'readInstallation',
    'listInstallationTasks',
    'restoreTask',
    'readChain',
    'readQuota',
    'testNotification',
    'readTargetStats',
    'listLimits',
    'listWorkers',
    'readStatistics',
    'readTrace',
    'downloadBackup',
    'listNodeActors',
    'readAttemptActor',
    'readLiveness',
    'readReadiness',
  ],
  ...['createToken', 'listTokens', 'revokeToken', 'whoAmI'],
];

test('the client has a working method for every application-facing route', async (t) => {
  const { xcron, api, node } = await connectTestClient(t);
  const failing = await xcron.create({ ...daily, schedule: '* * * * *', retry: { attempts: 1 } });
  const job = await xcron.create({ ...daily, schedule: '* * * * *', completion: 'report' });
  api.clock.advance(60_000);
  api.node.fire(failing.id as TaskId, responseOutcome(500));
  api.node.fire(job.id as TaskId, JOB_ACCEPTED);
  const key = { key: 'a' };
  const all = { all: true } as const;
  const run = { task_id: failing.id, run: 1 };
  const calls: { readonly [Method in keyof Xcron]: () => unknown } = {
    app: () => xcron.app('shop', {}).sync({ prune: true }),
    enqueue: () => xcron.enqueue({ app: 'shop', job: 'mail' }),
    jobType: () => xcron.jobType('shop', 'mail').counts(),
    create: () => xcron.create(daily),
    put: () => xcron.put('a', daily),
    putAll: () => xcron.putAll([daily, { ...daily, key: 'b' }]),
    get: () => xcron.get(key, { consistency: 'stale' }),
    list: () => Array.fromAsync(xcron.list({ order: 'newest', runs: 1, failing: false, tag: undefined })),
    update: () => xcron.update(key, { name: 'x' }),
    pause: () => xcron.pause(key),
    resume: () => xcron.resume(key),
    run: () => xcron.run(key),
    skip: () => xcron.skip(key),
    backfill: () => xcron.backfill(key, { from: new Date(0), to: new Date(86_400_000 * 3) }),
    stopBackfill: () => xcron.stopBackfill(key),
    pauseAll: () => xcron.pauseAll({ state: 'scheduled' }, { dryRun: true }),
    resumeAll: () => xcron.resumeAll(all),
    runAll: () => xcron.runAll({ ids: [failing.id] }),
    retryAll: () => xcron.retryAll(all),
    cancelAll: () => xcron.cancelAll({ name: 'x' }),
    executions: () => Array.fromAsync(xcron.executions(failing.id)),
    allExecutions: () => Array.fromAsync(xcron.allExecutions()),
    execution: () => xcron.execution(failing.id, 1),
    executionById: () => xcron.executionById(`${failing.id}-${api.clock.nowMs()}`),
    history: () => xcron.history(failing.id),
    health: () => xcron.health(),
    running: () => xcron.running(),
    report: () => xcron.report({ id: `${job.id}-${api.clock.nowMs()}`, token: '1' }, { status: 'succeeded' }),
    failures: () => Array.fromAsync(xcron.failures()),
    failureCauses: () => Array.fromAsync(xcron.failureCauses({ delivery: 'at_least_once' })),
    failureGroups: () => Array.fromAsync(xcron.failureGroups({ reason: '500', from: new Date(0) })),
    discard: () => assert.rejects(xcron.discard({ ...run, run: 99 }), { code: 'run_not_failed' }),
    cancelRun: () => assert.rejects(xcron.cancelRun({ ...run, run: 99 }), { code: 'execution_not_found' }),
    discardFailures: () => xcron.discardFailures(all, { dryRun: true }),
    retry: () => xcron.retry(run),
    retryFailures: () => xcron.retryFailures(all),
    missed: () => Array.fromAsync(xcron.missed()),
    taskReports: () => Array.fromAsync(xcron.taskReports({ since: '7d', days: false })),
    preview: () => xcron.preview({ schedule: '@daily' }, { from: new Date(0), count: 1 }),
    upcoming: () => xcron.upcoming(failing.id, { count: 2 }),
    limits: () => xcron.limits(),
    setLimit: () => xcron.setLimit('api', { rate: '10/s' }),
    removeLimit: () => xcron.removeLimit('api'),
    calendars: () => xcron.calendars(),
    setCalendar: () => xcron.setCalendar('holidays', ['2027-12-24']),
    calendar: () => xcron.calendar('holidays'),
    removeCalendar: () => xcron.removeCalendar('holidays'),
    targets: () => xcron.targets(),
    setTarget: () => xcron.setTarget('http://127.0.0.1:9000', 5),
    setHealthCheck: () => xcron.setHealthCheck('http://127.0.0.1:9000/billing', null),
    retryTarget: () => xcron.retryTarget('http://127.0.0.1:9000'),
    cancel: () => xcron.cancel(failing.id),
  };
  const results: Record<string, unknown> = {};
  for (const [method, call] of Object.entries(calls)) results[method] = await call();
  const { mail } = xcron.app('shop', { mail: defineJob('mail', { run() {} }) });
  const cancelled = await mail.enqueue(undefined);
  assert.equal(await cancelled.cancel(), true);
  await assert.rejects(cancelled.result(), { state: 'cancelled' });
  assert.deepEqual(await Array.fromAsync(mail.list({ state: 'cancelled' })), [await mail.get(cancelled.id)]);
  const used = BASE_ROUTES.filter(({ method, path }) => {
    const pattern = new RegExp(`^${path.replaceAll(/\{\w+\}/g, '[^/?]+')}(\\?|$)`);
    return node.requests.some((request) => request.method === method && pattern.test(request.url));
  });
  const uncovered = BASE_ROUTES.filter(
    (one) => !used.includes(one) && !one.id.endsWith('Cluster') && !ROUTES_NOT_IN_CLIENT.includes(one.id),
  );
  assert.deepEqual(
    uncovered.map(({ id }) => id),
    [],
  );
  const { preview, failures, calendar, failureCauses } = results as Record<string, object>;
  const [cause] = failureCauses as readonly FailureCause[];
  assert.deepEqual([cause?.reason, cause?.runs, cause?.tasks], ['500', 1, 1]);
  assert.deepEqual(
    [Object.keys(preview ?? {}), Object.keys(failures ?? {}), Object.keys(calendar ?? {})],
    [['next', 'text', 'kind', 'timezone'], ['0'], ['name', 'namespace', 'days', 'last_day']],
  );
});
