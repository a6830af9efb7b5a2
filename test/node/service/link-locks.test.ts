import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';
import { LinkLocks } from '../../../src/node/service/link-locks.ts';
import { DEPENDENT_TASKS_MAX } from '../../../src/tasks/limits.ts';
import { LinkGraph } from '../../../src/tasks/upstream/link-graph.ts';

/** `ba` is the task `b`, which runs after `a`. */
const toDraft = (text: string) => ({ key: text[0], after: [...text.slice(1)], tags: [], schedule: { format: '' } });

/** Returns the writes that start while none has finished. */
async function listStarted(stored: readonly string[], writes: readonly string[]): Promise<string> {
  const graph = new LinkGraph();
  for (const [at, text] of stored.entries()) graph.set(String(at), toDraft(text));
  const locks = new LinkLocks();
  const started: string[] = [];
  const { promise, resolve } = Promise.withResolvers();
  const all = writes.map((text) =>
    locks.run(text === 'update' ? { type: 'UpdateTask' } : { type: 'PutTask', draft: toDraft(text) }, graph, () => {
      started.push(text);
      return promise;
    }),
  );
  await settle();
  const concurrent = started.join(' ');
  resolve(null);
  await Promise.all(all);
  assert.equal(started.length, writes.length);
  return concurrent;
}

for (const [title, stored, writes, started] of [
  ['tasks that nothing waits for are written together', [], ['ba', 'ca', 'dx'], 'ba ca dx'],
  ['tasks that keep their links are written together', ['ba', 'cb', 'yx', 'zy'], ['ba', 'yx'], 'ba yx'],
  ['a write waits for one that it names', [], ['ba', 'cb', 'dx'], 'ba dx'],
  ['a write waits for one that names it', [], ['ba', 'ab'], 'ba'],
  ['two halves of a longer cycle are not written together', ['ba', 'dc'], ['cb', 'ad'], 'cb'],
  ['a second write of a key does not count as keeping its links', ['ba', 'cb', 'yx', 'zy'], ['bq', 'ba', 'yx'], 'bq'],
  ['an update is written alone', [], ['ba', 'update', 'dx'], 'ba'],
] as const)
  test(title, async () => assert.equal(await listStarted(stored, writes), started));

test('at the limit of tasks with `after`, new ones are written one at a time', async () => {
  const stored = Array(DEPENDENT_TASKS_MAX - 1).fill('ba');
  assert.equal(await listStarted(stored, ['ca', 'da']), 'ca');
});
