import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { removeOwn } from '../../../../ops/tools/remove-own.mjs';
import type { SchedulerNode } from '../../../../src/node/api.ts';
import type { EventStartPosition } from '../../../../src/node/observability/events/event-feed.ts';
import type { FeedEvent } from '../../../../src/node/observability/events/feed-event.ts';
import { createScopedFeed } from '../../../../src/node/observability/events/scoped-feed.ts';
import type { EventGap, EventSubscription } from '../../../../src/node/observability/events/subscription.ts';
import { FEED_CACHE_EVENTS_MAX, SUBSCRIBERS_MAX } from '../../../../src/node/observability/limits.ts';
import { createScopedNode } from '../../../../src/node/scoped-node.ts';
import type { NodeId } from '../../../../src/raft/types.ts';
import { openDataDirectory } from '../../../../src/store/data-directory.ts';
import { openLogStore } from '../../../../src/store/log/sqlite-log-store.ts';
import { by, createTaskOn, startReadyNode } from '../../../harness/running-node.ts';
import { NEVER_DUE } from '../../../harness/schedules.ts';
import { until } from '../../../harness/wait.ts';

/** One node, which some tests restart on the same directory. */

let directory: string;
let node: SchedulerNode;
before(async () => {
  directory = mkdtempSync(join(tmpdir(), 'xcron-feed-'));
  node = await startReadyNode(directory);
});
after(async () => {
  await node.stop();
  removeOwn(directory);
});

async function restart(): Promise<void> {
  await node.stop();
  node = await startReadyNode(directory);
}

/** Creates a task that does not fire during a test. Otherwise its executions could add events at a minute boundary. */
const createIdleTask = () => createTaskOn(node, { schedule: NEVER_DUE });

interface Recording {
  readonly subscription: EventSubscription;
  readonly events: FeedEvent[];
  readonly gaps: EventGap[];
  readonly ended: string[];
  /** The types of the events, in order. */
  kinds(): readonly string[];
}

function subscribe(
  after: EventStartPosition,
  wants: (event: FeedEvent) => boolean = () => true,
  pauseAfter = Infinity,
): Recording {
  const events: FeedEvent[] = [];
  const gaps: EventGap[] = [];
  const ended: string[] = [];
  const subscribed = node.feed.subscribe(after, {
    wants,
    events(batch) {
      events.push(...batch);
      if (events.length >= pauseAfter) subscription.pause();
    },
    gap: (gap) => void gaps.push(gap),
    ended: (why) => void ended.push(why),
  });
  if (!subscribed.ok) throw new Error(subscribed.error);
  const subscription = subscribed.value;
  return { subscription, events, gaps, ended, kinds: () => events.map(({ kind }) => kind) };
}

const waitForEvents = (recording: Recording, count: number): Promise<void> =>
  until(
    () => recording.events.length >= count,
    () => `received ${recording.kinds().join(' ')}, and ${recording.gaps.length} gaps`,
  );
const matchTask =
  (taskId: string) =>
  (event: FeedEvent): boolean =>
    event.taskId === taskId;

/** Repeats the newest decision in the log of a stopped node. It must have no effect the second time (I5). */
function duplicateLastEntry(): void {
  const opened = openDataDirectory(directory, 'n1' as NodeId);
  const log = openLogStore(opened);
  const last = log.lastOfKind('events', log.lastIndex) ?? assert.fail();
  log.persist({ entries: [{ ...last, index: log.lastIndex + 1, term: log.lastTerm }] });
  log.close();
  opened.close();
}

test('the event feed emits no events for writes whose preconditions failed when applied, before and after a restart', async () => {
  const now = subscribe('now');
  const taskId = await createIdleTask();
  await waitForEvents(now, 1);
  const [created] = now.events;
  await node.stop();
  duplicateLastEntry();
  node = await startReadyNode(directory);
  await node.submit({ type: 'PauseTask', taskId, version: null }, by);
  await node.submit({ type: 'ResumeTask', taskId, version: null }, by);
  // After a restart, the feed can know this only from what was persisted with the state.
  for (const restarts of [false, true]) {
    if (restarts) await restart();
    for (const after of ['oldest', { id: created?.id ?? '' }] as const) {
      const again = subscribe(after, matchTask(taskId));
      await waitForEvents(again, after === 'oldest' ? 3 : 2);
      const all = ['TaskCreated', 'TaskPaused', 'TaskResumed'];
      assert.deepEqual(again.kinds(), after === 'oldest' ? all : all.slice(1));
      if (after === 'oldest') assert.equal(again.events[0]?.text, created?.text);
      assert.deepEqual(again.gaps, []);
      again.subscription.close('done');
    }
  }
});

test('the TaskCreated event includes the namespace if the task has one', async () => {
  const now = subscribe('now');
  const mail = createScopedNode(node, { namespace: 'mail' }, 'mail');
  await createTaskOn(mail, { schedule: NEVER_DUE });
  await createIdleTask();
  await waitForEvents(now, 2);
  assert.deepEqual(
    now.events.map(({ text }) => JSON.parse(text).namespace),
    ['mail', undefined],
  );
  now.subscription.close('done');
});

test('a paused event subscriber resumes in the middle of a log entry without missing events', async () => {
  const slow = subscribe('now', ({ kind }) => kind === 'TaskCreated', 100);
  const count = FEED_CACHE_EVENTS_MAX + 1_000;
  const taskIds = await Promise.all(Array.from({ length: count }, () => createIdleTask()));
  await waitForEvents(slow, 100);
  const seen = slow.events.length;
  assert.ok(seen < 300, 'at most one batch arrives after the pause');
  const { id } = slow.subscription;
  slow.subscription.close('done');
  const rest = subscribe({ id }, ({ kind }) => kind === 'TaskCreated');
  await waitForEvents(rest, count - seen);
  const all = [...slow.events, ...rest.events].map(({ taskId }) => taskId);
  assert.deepEqual(
    all,
    taskIds.toSorted((a, b) => (BigInt(a) < BigInt(b) ? -1 : 1)),
  );
  assert.deepEqual(rest.gaps, []);
  rest.subscription.close('done');
});

test('an event subscription’s cursor advances even if its filter excludes every event', async () => {
  const none = subscribe('now', () => false);
  const { id } = none.subscription;
  await createIdleTask();
  await until(
    () => none.subscription.id !== id,
    () => 'the position has not advanced',
  );
  none.subscription.close('done');
});

test('the event feed reports compacted events as a gap and delivers all later events', async () => {
  const oldest = subscribe('oldest');
  await waitForEvents(oldest, 1);
  const id = oldest.events[0]?.id ?? '';
  oldest.subscription.close('done');
  assert.equal(await node.compactLog(), null);
  const behind = subscribe({ id });
  const taskId = await createIdleTask();
  await until(
    () => behind.events.some((event) => event.taskId === taskId),
    () => `received ${behind.kinds().join(' ')}`,
  );
  assert.deepEqual(
    behind.gaps.map(({ reason }) => reason),
    ['forgotten'],
  );
  assert.equal(behind.kinds()[0], behind.kinds().at(-1), 'nothing from before the gap');
  behind.subscription.close('done');
});

test('the event feed reports a gap for an unknown event id, and rejects malformed ids and those of another cluster', async () => {
  const now = subscribe('now');
  const [cluster = '', term = '', index = ''] = now.subscription.id.split('-');
  now.subscription.close('done');
  const replaced = subscribe({ id: `${cluster}-${(Number.parseInt(term, 36) + 1).toString(36)}-${index}` });
  await createIdleTask();
  await waitForEvents(replaced, 0);
  await until(
    () => replaced.gaps.length === 1,
    () => 'no gap was reported',
  );
  assert.equal(replaced.gaps[0]?.reason, 'replaced');
  replaced.subscription.close('done');
  const subscriber = { wants: () => true, events() {}, gap() {}, ended() {} };
  for (const [id, why] of [
    [`x${cluster.slice(1)}-${term}-${index}`, 'foreign'],
    ['1', 'malformed'],
    ['', 'malformed'],
    [`${cluster}-${term}-zzzzzzzzzzz`, 'malformed'],
  ] as const) {
    assert.deepEqual(node.feed.subscribe({ id }, subscriber), { ok: false, error: why });
  }
});

test('each namespace has its own limit of subscribers, and their total leaves room for an operator', () => {
  const opened: { close(why: 'done'): void }[] = [];
  function open(namespace: string | null): string {
    const subscriber = { namespace, wants: () => false, events() {}, gap() {}, ended() {} };
    const subscribed = createScopedFeed(node.feed, async () => true).subscribe('now', subscriber);
    if (subscribed.ok) opened.push(subscribed.value);
    return subscribed.ok ? 'ok' : subscribed.error;
  }
  for (let team = 0; team < 8; team += 1) {
    for (let count = 0; count < SUBSCRIBERS_MAX; count += 1) assert.equal(open(`team${team}`), 'ok');
    assert.equal(open(`team${team}`), 'too_many_subscribers');
  }
  assert.deepEqual([open('other'), open(null)], ['too_many_in_all_namespaces', 'ok']);
  for (const subscription of opened) subscription.close('done');
});

test('the event feed limits its subscribers and ends all of them before the log is closed', async () => {
  const subscribers = Array.from({ length: SUBSCRIBERS_MAX }, () => subscribe('now'));
  assert.throws(() => subscribe('now'), /too_many_subscribers/);
  subscribers.pop()?.subscription.close('done');
  subscribers.push(subscribe('oldest'));
  assert.equal(node.feed.counters.subscribers, SUBSCRIBERS_MAX);
  await restart();
  for (const { ended } of subscribers) assert.deepEqual(ended, ['stopping']);
  assert.equal(node.feed.counters.subscribers, 0);
});
