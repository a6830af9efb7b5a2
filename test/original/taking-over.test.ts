import assert from 'node:assert/strict';
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/clock.ts';
import type { SchedulerNode } from '../../src/node/api.ts';
import { markLegacyMigrationPending } from '../../src/node/holds-node.ts';
import { type TakenOver, takeOver } from '../../src/original/taking-over.ts';
import { ok, refused } from '../../src/result.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { temporaryDirectory } from '../cli/running.ts';
import { startHttpTarget } from '../dispatch/targets.ts';
import { withNode } from '../node/running-node.ts';
import { draft } from '../tasks/scenario.ts';
import { until } from '../whole/serving.ts';
import { writeOriginal } from './original-log.ts';

const HOUR = 3_600_000;

/** One node takes over what is in the directory. Resolves to null if there was nothing new. */
async function take(
  node: Pick<SchedulerNode, 'readTask' | 'submit'>,
  directory: string,
): Promise<TakenOver | string | null> {
  let said: TakenOver | string | null = null;
  const taking = takeOver({
    node,
    directory,
    clock: systemClock,
    draft: (text, format) => {
      const { url } = JSON.parse(text).callback;
      if (url === 'refused') return refused('not there');
      return ok(draft({ schedule: format, callback: { url, method: 'POST', headers: {}, body: null } }));
    },
    events: {
      inUse: () => assert.fail('nobody uses it'),
      takenOver: (report) => {
        said = report;
      },
      failed: (why) => {
        said = why;
      },
      leftAlone: () => {
        said = 'left alone';
      },
    },
  });
  await taking.done;
  return said;
}

const counts = (said: TakenOver | string | null) =>
  said === null || typeof said === 'string' ? said : [said.created, said.existing, said.left];

/** A directory in which the original was, and a node is started now. */
function left(directory: string, tasks: Parameters<typeof writeOriginal>[1]): string {
  const path = writeOriginal(directory, tasks);
  markLegacyMigrationPending(directory);
  return path;
}

const readAgain = (directory: string): void => writeFileSync(join(directory, 'taken-over.json'), '{}');

function copies(t: TestContext, tasks: Parameters<typeof writeOriginal>[1]): readonly string[] {
  const directories = [1, 2, 3].map(() => temporaryDirectory(t));
  for (const directory of directories) left(directory, tasks);
  return directories;
}

test('three copies of one log give each task once, and what is late is called once', async (t) => {
  const target = await startHttpTarget(t);
  const now = Date.now();
  const tasks = [
    { id: '11', dueAt: now + HOUR },
    { id: '12', dueAt: now - HOUR, url: target.url },
    { id: '13', dueAt: now - HOUR, state: 3 },
    { id: '14', dueAt: now - HOUR, state: 2 },
    { id: '15', dueAt: now + HOUR, url: 'refused' },
    { id: '16', dueAt: now - 30 * 24 * HOUR },
  ];
  const [first = '', ...others] = copies(t, tasks);
  await withNode(async (node) => {
    const said = await Promise.all([first, others[0] ?? ''].map((directory) => take(node, directory)));
    assert.deepEqual(
      said.map((one) =>
        typeof one === 'object' && one !== null ? [one.created + one.existing, one.left, one.old] : one,
      ),
      [
        [2, 2, 1],
        [2, 2, 1],
      ],
    );
    assert.equal(
      said.reduce((sum, one) => sum + (typeof one === 'object' ? (one?.created ?? 0) : 0), 0),
      2,
    );
    await until(
      () => target.received.length === 1,
      () => `${target.received.length} calls`,
    );
    const waiting = await node.readTask({ key: '11' });
    assert.ok(waiting.ok && waiting.value?.nextAtMs === Math.floor((now + HOUR) / 1_000) * 1_000);
    // A task that was deleted since does not come back, and one that was called is not called again.
    await node.submit({ type: 'CancelTask', taskId: waiting.value.taskId, version: null }, { by: 'test' });
    const third = others[1] ?? '';
    // A node that decides at the same moment does not see the task yet.
    const readTask: SchedulerNode['readTask'] = async () => ok(undefined);
    assert.deepEqual(counts(await take({ readTask, submit: node.submit.bind(node) }, third)), [0, 2, 2]);
    readAgain(third);
    // After a day, the idempotency keys are forgotten.
    const submit: SchedulerNode['submit'] = (command, asked) =>
      node.submit(command.type === 'CreateTask' ? { ...command, idempotency: null } : command, asked);
    assert.deepEqual(counts(await take({ readTask: node.readTask.bind(node), submit }, third)), [0, 2, 2]);
    assert.equal(await take(node, first), null);
    assert.equal(target.received.length, 1);
  });
});

test('what the original created since is taken over at the next start', async (t) => {
  const directory = temporaryDirectory(t);
  const task = { id: '21', dueAt: Date.now() + HOUR };
  left(directory, [task]);
  await withNode(async (node) => {
    assert.deepEqual(counts(await take(node, directory)), [1, 0, 0]);
    writeOriginal(directory, [task, ...Array.from({ length: 40 }, (_, at) => ({ ...task, id: `${30 + at}` }))]);
    assert.deepEqual(counts(await take(node, directory)), [40, 1, 0]);
  });
});

test('a damaged log gives what it has, is said to be damaged, and is read again only on demand', async (t) => {
  const directory = temporaryDirectory(t);
  const dueAt = Date.now() + HOUR;
  const path = left(
    directory,
    Array.from({ length: 40 }, (_, at) => ({ id: `${30 + at}`, dueAt })),
  );
  await withNode(async (node) => {
    const whole = await take(node, directory);
    assert.deepEqual(counts(whole), [40, 0, 0]);
    readAgain(directory);
    truncateSync(path, 5_000);
    const said = await take(node, directory);
    assert.ok(typeof said === 'object' && said !== null && said.damage !== null);
    // Otherwise tasks that were cancelled long ago would come back with a later start.
    assert.equal(await take(node, directory), null);
    readAgain(directory);
    truncateSync(path, 50);
    assert.match(String(await take(node, directory)), /no valid header/);
  });
});

test('a node without a leader is asked until it has one', async (t) => {
  const directory = temporaryDirectory(t);
  left(directory, [{ id: '41', dueAt: Date.now() + HOUR }]);
  await withNode(async (node) => {
    let asked = 0;
    const submit: SchedulerNode['submit'] = async (command, by) => {
      asked += 1;
      if (asked === 1) return { outcome: 'unavailable', reason: 'no_leader', retryAfterMs: 1 };
      const outcome = await node.submit(command, by);
      return asked === 2 ? { outcome: 'unknown', taskId: null } : outcome;
    };
    assert.deepEqual(counts(await take({ readTask: (name) => node.readTask(name), submit }, directory)), [0, 1, 0]);
  });
});

test('a task that was called here is not among those that were left, when the log is read again', async (t) => {
  const directory = temporaryDirectory(t);
  const target = await startHttpTarget(t);
  const dueAt = Date.now() - HOUR;
  left(directory, [{ id: '51', dueAt, url: target.url }]);
  await withNode(async (node) => {
    assert.deepEqual(counts(await take(node, directory)), [1, 0, 0]);
    // The original was started once more, and so its log says that it ran after the task was due.
    writeOriginal(directory, [
      { id: '51', dueAt, url: target.url },
      { id: '52', dueAt, createdAt: Date.now(), state: 3 },
    ]);
    readAgain(directory);
    assert.deepEqual(counts(await take(node, directory)), [0, 1, 0]);
  });
});

test('a node that was here before it could take over tasks leaves them alone until it is told to', async (t) => {
  const directory = temporaryDirectory(t);
  writeOriginal(directory, [{ id: '61', dueAt: Date.now() + HOUR }]);
  mkdirSync(groupPaths(directory).directory, { recursive: true });
  writeFileSync(groupPaths(directory).log, '');
  markLegacyMigrationPending(directory);
  await withNode(async (node) => {
    assert.equal(await take(node, directory), 'left alone');
    readAgain(directory);
    assert.deepEqual(counts(await take(node, directory)), [1, 0, 0]);
  });
});
