import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { createHandlerDepsProvider } from '../../../src/api/http/auth/authorize.ts';
import { READS } from '../../../src/node/service/reads/dispatcher.ts';
import { VIEWS } from '../../../src/node/service/reads/views.ts';
import { toNamespacedIdempotencyKey } from '../../../src/node/service/writes/idempotency-keys.ts';
import { createFakeNode } from '../../api/http/fake-node.ts';
import { createManualClock } from '../../api/http/manual-clock.ts';
import { createQueueStats } from '../../support/queue-stats-fixture.ts';
import { draft } from '../../tasks/scenario.ts';

const clock = createManualClock();
const node = createFakeNode(clock, [
  {
    type: 'leader',
    atMs: 1,
    nodeId: 'n1',
    term: 2,
    before: 'n2',
    cause: 'handed_over',
    silentMs: 0,
    by: 'token:rival',
  },
]);
const by = { by: 'token' };
const HIDDEN_COUNT = 424_242;
/** A cancelled task of each tenant. */
const endedIds = new Map();
const jobIds = new Map();

/** Gives the tenant a failed task, a running one that has missed a due time, and settings. Returns their ids. */
async function populate(namespace, count) {
  const create = async (key, overrides = {}) => {
    const base = draft({ schedule: '* * * * *', misfire: 'skip' });
    const callback = { ...base.callback, url: `https://${namespace}.example/` };
    const fields = { ...base, callback, key, namespace, tags: [namespace], limit: 'shared', ...overrides };
    const idempotency = { key: toNamespacedIdempotencyKey(namespace, key), fingerprint: key };
    return (await node.submit({ type: 'CreateTask', draft: fields, idempotency }, by)).task.taskId;
  };
  const running = await create('running');
  await clock.advance(3_600_000);
  const failed = await create('failed');
  await clock.advance(60_000);
  node.fire(running);
  node.fire(failed, {
    kind: 'response',
    status: 404,
    retryAfterMs: null,
    excerpt: null,
    startedAtMs: clock.nowMs(),
    endedAtMs: clock.nowMs(),
  });
  await create('dependent', { after: ['running'] });
  const cancelled = await create('cancelled');
  await node.submit({ type: 'CancelTask', taskId: cancelled, version: null }, by);
  endedIds.set(namespace, cancelled);
  jobIds.set(
    namespace,
    await create('job', { name: 'app:send', callback: { ...draft().callback, url: 'xcron://app/send' } }),
  );
  await node.operate({ type: 'set-calendar', name: `${namespace}/days`, days: '2027-05-01' }, { by: namespace }, null);
  await node.operate({ type: 'set-quota', namespace, changes: { tasks: count } }, { by: namespace }, null);
  node.queues.push(
    createQueueStats({ namespace, target: `https://${namespace}.example`, depth: count, oldestDueAtMs: 1 }),
  );
  node.workers.push({
    receiver: `app.${namespace}`,
    worker: 'w',
    identity: {},
    concurrency: 1,
    heartbeatAtMs: clock.nowMs(),
    jobs: ['send'],
    isConnected: true,
    leases: [],
  });
  return [failed, running];
}

await node.operate({ type: 'set-limit', name: 'shared', limit: { concurrency: 9 } }, by, null);
const rivalIds = await populate('rival', HIDDEN_COUNT);
const ownIds = await populate('mail', 1_717);
const listed = await node.read('taskSummaries', { filter: {}, after: null, limit: 100 });
const summaries = new Map(listed.value.map((task) => [task.taskId, task]));
const RIVAL = new RegExp(['rival', `\\b${HIDDEN_COUNT}\\b`, ...rivalIds].join('|'));
const OWN = new RegExp(['mail', '\\b1717\\b', ...ownIds].join('|'));

/** For each definition with a rule, the parameters that ask for the data of a tenant. */
function aimAt(namespace, taskId) {
  const page = { after: null, limit: 10 };
  const list = { ...page, filter: { namespace } };
  return {
    task: taskId,
    taskSummary: taskId,
    tasks: list,
    taskSummaries: list,
    dependentTasks: { filter: { namespace, upstream: 'running' }, limit: 10 },
    taskOfIdempotencyKey: namespace === 'rival' ? toNamespacedIdempotencyKey(namespace, 'failed') : 'failed',
    chain: { task: summaries.get(taskId), includesUpstream: true, limit: 10 },
    trialForecast: { taskIds: [taskId] },
    backfillForecast: { backfills: [{ taskId, spans: [] }] },
    wholeTasks: { filter: {}, tasks: [summaries.get(taskId)] },
    occurrences: { taskId },
    occurrenceList: { ...list, sums: null },
    failingTasks: list,
    soonestTasks: list,
    upcomingRuns: { namespace, limit: 10 },
    tasksByHealth: { ...list, state: 'failing' },
    healthSummary: { namespace },
    inventory: list,
    namespaces: 10,
    quota: namespace,
    execution: { taskId, run: 1 },
    executions: { ...page, taskId },
    jobOutcomes: { jobs: [{ taskId: endedIds.get(namespace), run: 1 }] },
    job: { taskId: jobIds.get(namespace) },
    jobs: list,
    allExecutions: list,
    deadLetters: page,
    failures: page,
    missed: page,
    targetStats: { namespace, window: 'hour' },
    jobTypes: { namespace },
    workers: { namespace },
    limitStats: { namespace },
    queueDepth: namespace,
  };
}

/** These only add to tasks and runs that the caller has read, or return no task data. */
const SHARED = ['taskViews', 'summaryViews', 'requestRecord', 'barrier', 'queueStatus', 'withProgress', 'actors'];
/** These have nothing of a tenant's own. */
const WITHOUT_OWN_DATA = ['namespaces', 'history'];
/** Tags do not restrict the settings of a namespace. */
const UNTAGGED = ['quota', 'calendars'];
const REFUSING_TAGS = ['targetStats', 'limitStats', 'jobTypes'];

const provideDeps = createHandlerDepsProvider({ node, rules: {} }, {});
const withToken = (grant) => provideDeps({ role: 'viewer', tags: null, namespace: null, ...grant }).context.node;

for (const [method, definitions] of Object.entries({ read: READS, view: VIEWS }))
  for (const [name, { scope }] of Object.entries(definitions))
    test(`the ${method} "${name}" shows a tenant nothing of another tenant`, async () => {
      const show = async (grant, params = aimAt('rival', rivalIds[0])) =>
        inspect(await withToken(grant)[method](name, params[name]), { depth: null });
      if (scope === 'shared') return assert.ok(SHARED.includes(name));
      if (scope === 'all-tasks') return assert.rejects(show({ namespace: 'mail' }), /a caller with a scope/);

      assert.match(await show({}), RIVAL, 'the fixture must give this read something to hide');
      assert.doesNotMatch(await show({ namespace: 'mail' }), RIVAL);
      if (!WITHOUT_OWN_DATA.includes(name))
        assert.match(await show({ namespace: 'mail' }, aimAt('mail', ownIds[0])), OWN);
      if (REFUSING_TAGS.includes(name)) await assert.rejects(show({ tags: ['mail'] }), /a caller with a scope/);
      else if (!UNTAGGED.includes(name)) assert.doesNotMatch(await show({ tags: ['mail'] }), RIVAL);
    });
