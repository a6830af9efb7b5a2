import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { type CalendarContent, encodeCalendar } from '../../../src/schedule/calendars/calendar-content.ts';
import type { ClusterOperation } from '../../../src/tasks/cluster/operation.ts';
import type { EntryContent, LogDecision } from '../../../src/tasks/log/entry.ts';
import { ENTRY_VERSION, FEATURE_LEVELS, FIRST_RELEASED_ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  waitUntilClusterReady,
} from '../../harness/cluster-actions.ts';
import { type MemoryCluster, startMemoryCluster } from '../../harness/memory-cluster.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

async function withClusterOfLevel(level: number, work: (cluster: MemoryCluster) => Promise<void>): Promise<void> {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], systemClock, 0, level);
  try {
    await waitUntilClusterReady(cluster);
    await work(cluster);
    assert.deepEqual(cluster.failures, []);
  } finally {
    await cluster.stop();
  }
}

/** Event types that members older than version 8 cannot read. */
const NEWER_EVENT_TYPES = ['TasksLookedThrough', 'LeaderElected', 'ClockJumped'];

test('a cluster with an older member writes no entries that the member cannot read', () =>
  withClusterOfLevel(FIRST_RELEASED_ENTRY_VERSION, async (cluster) => {
    const taskId = committedTaskIdOf(await submitCreateTask(followerOf(cluster), '* * * * * *'));
    committedTaskIdOf(await submitCreateTask(leaderOf(cluster), DISTANT_CRON));
    await until(
      () => cluster.sent.length > 2,
      () => 'it does not fire',
    );
    committedTaskIdOf(await followerOf(cluster).node.submit({ type: 'PauseTask', taskId, version: null }, by));
    const drain = { type: 'drain-node', nodeId: 'n1', acceptNoSender: false } as const;
    assert.equal((await followerOf(cluster).node.operate(drain, by, null)).outcome, 'done');
    const token = { type: 'create-token', name: 'ci', hash: 'h', role: 'viewer' } as const;
    assert.equal((await followerOf(cluster).node.operate(token, by, null)).outcome, 'refused');
    const restricted = { type: 'CancelTask', taskId, version: null, within: ['mail'] } as const;
    assert.equal((await followerOf(cluster).node.submit(restricted, by)).outcome, 'refused');
    const entries = leaderOf(cluster).entries();
    assert.ok(entries.length > 3);
    for (const text of entries) {
      const { v, pairs } = JSON.parse(text) as EntryContent;
      assert.equal(v, FIRST_RELEASED_ENTRY_VERSION);
      for (const event of pairs.flatMap(({ events = [] }: Partial<LogDecision>) => events))
        assert.ok(!NEWER_EVENT_TYPES.includes(event.type), event.type);
    }
  }));

test('a follower rejects operations that need a higher cluster feature level, without contacting the leader', () =>
  withClusterOfLevel(FIRST_RELEASED_ENTRY_VERSION, async (cluster) => {
    const follower = followerOf(cluster);
    // An older leader would not respond to such requests. This leader does not even receive them.
    cluster.network.cut(follower.self, leaderOf(cluster).self);
    const later: readonly ClusterOperation[] = [
      { type: 'set-limit', name: 'mail', limit: { concurrency: 1 } },
      { type: 'remove-limit', name: 'mail' },
      { type: 'set-target', target: 'http://a', concurrency: 400 },
      { type: 'create-token', name: 'ci', hash: 'h', role: 'viewer' },
      { type: 'revoke-token', name: 'ci' },
    ];
    const outcomes = await Promise.all(later.map((operation) => follower.node.operate(operation, by, null)));
    for (const outcome of outcomes)
      assert.equal(outcome.outcome === 'refused' && outcome.code, 'feature_level_too_low', JSON.stringify(outcome));
    const put = {
      type: 'PutTask',
      draft: { ...draft({ schedule: DISTANT_CRON }), key: 'report' },
      version: null,
    } as const;
    assert.equal((await follower.node.submit(put, by)).outcome, 'refused');
    // No run waits for a target yet.
    assert.deepEqual(await follower.node.view('targets'), { ok: true, value: { targets: [], isCut: false } });
    cluster.network.heal();
  }));

test('set-target rejects a concurrency limit with feature_level_too_low while an older member supports only feature level 8', () =>
  withClusterOfLevel(FEATURE_LEVELS.runs, async (cluster) => {
    const operation = { type: 'set-target', target: 'http://a', concurrency: 400 } as const;
    const outcome = await leaderOf(cluster).node.operate(operation, by, null);
    assert.equal(outcome.outcome === 'refused' && outcome.code, 'feature_level_too_low', JSON.stringify(outcome));
  }));

const RECEIVING_EDITOR = { type: 'create-token', name: 'web', hash: 'h', role: 'editor', receivers: ['web'] } as const;

test('at feature level 12, an editor token cannot have receivers, while the released kinds of tokens work', () =>
  withClusterOfLevel(FEATURE_LEVELS.receivingEditors - 1, async (cluster) => {
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    for (const grant of [
      { name: 'receiver', role: 'receiver', receivers: ['web'] },
      { name: 'editor', role: 'editor', tags: ['cron:web'], namespace: 'shop' },
    ] as const) {
      const outcome = await follower.node.operate({ type: 'create-token', hash: grant.name, ...grant }, by, null);
      assert.equal(outcome.outcome, 'done');
    }
    // An older leader would accept the operation, so the follower must refuse it without asking.
    cluster.network.cut(follower.self, leader.self);
    for (const { node } of [follower, leader]) {
      const outcome = await node.operate(RECEIVING_EDITOR, by, null);
      assert.equal(outcome.outcome === 'refused' && outcome.code, 'feature_level_too_low', JSON.stringify(outcome));
    }
    cluster.network.heal();
  }));

test('at feature level 13, an editor token can have receivers', () =>
  withClusterOfLevel(FEATURE_LEVELS.receivingEditors, async (cluster) => {
    assert.equal((await followerOf(cluster).node.operate(RECEIVING_EDITOR, by, null)).outcome, 'done');
  }));

const SET_HEALTH_CHECK = {
  type: 'set-target',
  target: 'http://a',
  healthCheck: { prefix: 'http://a/b', url: 'http://a/up' },
} as const;

test('at feature level 9, health checks are rejected, while target concurrency and namespaces work', () =>
  withClusterOfLevel(FEATURE_LEVELS.healthChecks - 1, async (cluster) => {
    for (const { node } of [leaderOf(cluster), followerOf(cluster)]) {
      const outcome = await node.operate(SET_HEALTH_CHECK, by, null);
      assert.equal(outcome.outcome === 'refused' && outcome.code, 'feature_level_too_low', JSON.stringify(outcome));
    }
    const { node } = followerOf(cluster);
    const concurrency = { type: 'set-target', target: 'http://a', concurrency: 400 } as const;
    assert.equal((await node.operate(concurrency, by, null)).outcome, 'done');
    const namespaced = { ...draft({ schedule: DISTANT_CRON }), key: 'report', namespace: 'shop' };
    committedTaskIdOf(await node.submit({ type: 'PutTask', draft: namespaced, version: null }, by));
  }));

test('at feature level 9, retention settings and the history field are rejected', () =>
  withClusterOfLevel(FEATURE_LEVELS.retention - 1, async (cluster) => {
    for (const { node } of [leaderOf(cluster), followerOf(cluster)]) {
      const set = await node.operate({ type: 'set-retention', changes: { runs: 5 } }, by, null);
      assert.equal(set.outcome === 'refused' && set.code, 'feature_level_too_low');
      const limited = draft({ schedule: DISTANT_CRON, history: { runs: 5 } });
      const created = await node.submit({ type: 'CreateTask', draft: limited, idempotency: null }, by);
      assert.equal(created.outcome === 'refused' && created.refusal.code, 'feature_level_too_low');
    }
  }));

test('a follower of a new cluster accepts a health check as soon as the feature level is known', async () => {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], systemClock, 0, ENTRY_VERSION, 1);
  try {
    await until(
      () => cluster.leader() !== undefined,
      () => 'there is no leader',
    );
    assert.equal((await followerOf(cluster).node.operate(SET_HEALTH_CHECK, by, null)).outcome, 'done');
    assert.deepEqual(leaderOf(cluster).node.view('healthChecks'), { 'http://a/b': 'http://a/up' });
  } finally {
    await cluster.stop();
  }
});

test('a new cluster accepts task keys before its leader knows the feature level of the other members', async () => {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], systemClock, 0, ENTRY_VERSION, 1);
  try {
    await until(
      () => cluster.leader() !== undefined,
      () => 'there is no leader',
    );
    const named = { ...draft({ schedule: DISTANT_CRON }), key: 'report' };
    committedTaskIdOf(await leaderOf(cluster).node.submit({ type: 'PutTask', draft: named, version: null }, by));
  } finally {
    await cluster.stop();
  }
});

test('during an upgrade, a calendar is stored without event names, and workdays are rejected', () =>
  withClusterOfLevel(FEATURE_LEVELS.calendars, async (cluster) => {
    const days = [{ fromDay: 21_000, throughDay: 21_000 }];
    const events = [{ name: 'Holiday', kind: 'day_off', days }] as const;
    for (const { node } of [leaderOf(cluster), followerOf(cluster)]) {
      const set = (content: CalendarContent) =>
        node.operate({ type: 'set-calendar', name: 'office', days: encodeCalendar(content) }, by, null);
      assert.equal((await set({ daysOff: days, workdays: [], events })).outcome, 'done');
      assert.partialDeepStrictEqual(await set({ daysOff: [], workdays: days, events }), {
        code: 'feature_level_too_low',
      });
      assert.equal(leaderOf(cluster).node.view('calendars').days.office, '2027-07-01');
    }
  }));
