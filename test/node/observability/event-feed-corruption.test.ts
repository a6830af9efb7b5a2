import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import Database from 'better-sqlite3';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { SchedulerNode } from '../../../src/node/api.ts';
import type { EventStartPosition } from '../../../src/node/observability/events/event-feed.ts';
import type { FeedEvent } from '../../../src/node/observability/events/feed-event.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { until } from '../../harness/wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'xcron-feed-'));
after(() => removeOwn(directory));

/** Corrupts a log row that the state already contains. Only subscribers to old events still read it. */
function corruptRow(index: number): void {
  const database = new Database(groupPaths(directory).log);
  database.prepare("UPDATE entries SET data = data || ' ' WHERE idx = ?").run(index);
  database.close();
}

function subscribe(
  node: SchedulerNode,
  from: EventStartPosition,
): { readonly events: FeedEvent[]; readonly ended: string[] } {
  const events: FeedEvent[] = [];
  const ended: string[] = [];
  const subscribed = node.feed.subscribe(from, {
    wants: () => true,
    events: (batch) => void events.push(...batch),
    gap: () => {},
    ended: (reason) => void ended.push(reason),
  });
  assert.ok(subscribed.ok);
  return { events, ended };
}

test('a corrupt log row ends the event subscriptions that read it, but the node keeps running and can restart', async () => {
  let node = await startReadyNode(directory);
  const all = subscribe(node, 'oldest');
  for (let count = 0; count < 5; count += 1) await createTaskOn(node, {});
  await until(
    () => all.events.filter(({ kind }) => kind === 'TaskCreated').length === 5,
    () => `${all.events.length} events`,
  );
  await node.stop();
  const second = all.events.filter(({ kind }) => kind === 'TaskCreated')[1];
  assert.ok(second);
  const index = Number.parseInt(second.id.split('-')[2] ?? '', 36);
  corruptRow(index);

  node = await startReadyNode(directory);
  // One subscription starts at the corrupt row, and the other reaches it later.
  const readers = [subscribe(node, { id: second.id }), subscribe(node, 'oldest')];
  await until(
    () => readers.every(({ ended }) => ended.length === 1),
    () => JSON.stringify(readers.map(({ ended }) => ended)),
  );
  const taskId = await createTaskOn(node, {});
  assert.ok(node.health().ready);
  await node.stop();

  node = await startReadyNode(directory);
  const found = await node.read('task', taskId);
  assert.ok(found.ok && found.value !== undefined);
  const subscription = subscribe(node, 'oldest');
  await createTaskOn(node, {});
  await until(
    () => subscription.events.length > 0,
    () => `${subscription.ended}`,
  );
  await node.stop();
});
