// @needs prlimit

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ProjectionThread } from '../../../src/store/state/projection-client.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import {
  applyToProjection,
  createLogStub,
  type ProjectionUnderTest,
  projectionContract,
  replayEntries,
} from '../../contract/projection.ts';
import { projectionReplacementContract } from '../../contract/projection-replacement.ts';
import { thoroughTest } from '../../support/randomized.ts';
import { draft, Scenario } from '../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../projection-directory.ts';
import { sharedThread } from '../shared-thread.ts';

/**
 * Limits the size of files that this process writes, to simulate a full disk. Larger writes fail with EFBIG
 * (setrlimit(2); Node ignores SIGXFSZ).
 */
export const limitFileSize = (bytes: number | 'unlimited'): void => {
  execFileSync('prlimit', ['--pid', String(process.pid), `--fsize=${bytes}:unlimited`]);
};

for (const [name, declareTest, options] of [
  ['sqlite', test, {}],
  // Flushed entities are evicted almost immediately, so most reads go to the file. Random histories are enough to show
  // that the results are the same. The other tests take three times as long in this mode.
  [
    'sqlite, flushing after every entry, a cache of eight entities',
    thoroughTest,
    { flushAtEntities: 1, maxCachedEntities: 8 },
  ],
] as const) {
  const create = async (): Promise<ProjectionUnderTest> => {
    const directory = temporaryDirectory();
    return {
      open: () => openManualFlushProjection(directory, options),
      failWrites: async () => limitFileSize(100),
      // There is a directory where SQLite wants its journal, and it does not remove that.
      failReplacements: () => mkdirSync(`${groupPaths(directory).state}-journal`),
      async receive(entries, configuration) {
        const sourceDirectory = temporaryDirectory();
        const source = await openManualFlushProjection(sourceDirectory);
        if (configuration !== undefined) source.attachLog(createLogStub(configuration));
        await replayEntries(source, entries);
        const file = join(groupPaths(directory).directory, 'received.db');
        await source.copyTo(file);
        await source.close();
        removeDirectory(sourceDirectory);
        return file;
      },
      async remove() {
        limitFileSize('unlimited');
        removeDirectory(directory);
      },
    };
  };
  projectionContract(name, 5, create, declareTest);
  projectionReplacementContract(name, create, declareTest);
}

test('concurrent task reads are batched into one request, and each caller gets its own task', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const given = new Scenario();
  for (let task = 0; task < 5; task += 1)
    given.when({ type: 'CreateTask', draft: draft({ name: `task ${task}` }), idempotency: null });
  const before = await openManualFlushProjection(directory);
  for (const [at, content] of given.entries.entries()) await applyToProjection(before, at + 1, content);
  await before.close();

  const requests: string[] = [];
  const thread: ProjectionThread = {
    open(path) {
      const channel = sharedThread.open(path);
      return {
        on: (...args) => channel.on(...args),
        once: (event: 'error' | 'exit', listener: never) => channel.once(event as 'error', listener),
        postMessage(message) {
          requests.push(message.name);
          channel.postMessage(message);
        },
      };
    },
  };
  const projection = await openManualFlushProjection(directory, { thread });
  t.after(() => projection.close());
  const ids = [...given.state.tasks.keys()];
  const [unknown, ...read] = await Promise.all(['1', ...ids].map((taskId) => projection.readTask(taskId as never)));
  assert.equal(unknown, undefined);
  assert.deepEqual(
    read.map((task) => task?.definition.name),
    [0, 1, 2, 3, 4].map((task) => `task ${task}`),
  );
  assert.deepEqual(requests, ['scan-keys', 'fetch']);
});
