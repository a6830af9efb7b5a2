import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readDurations } from '../../ops/test-runner/durations.ts';
import { planShards } from '../../ops/test-runner/shards.ts';
import { ROOT } from '../lint/project-files.ts';

test('every file is in one shard, and the shards of a lane are balanced by duration', () => {
  const computing = { a: 9, b: 5, c: 4, d: 3, e: 3, f: 3 };
  const durations = new Map(
    Object.entries(computing).map(([file, busySeconds]) => [file, { busySeconds, waitingSeconds: 0 }]),
  );
  durations.set('waiting', { busySeconds: 5, waitingSeconds: 1 });
  durations.set('deleted', { busySeconds: 50, waitingSeconds: 0 });
  assert.deepEqual(planShards(['new', 'waiting', ...Object.keys(computing).reverse()], durations), [
    { lane: 'waits', files: ['waiting'] },
    { lane: 'waits', files: ['new'] },
    { lane: 'computes', files: ['a'] },
    { lane: 'computes', files: ['b', 'e'] },
    { lane: 'computes', files: ['c', 'f', 'd'] },
  ]);
});

test('the recorded durations name existing files, so a moved file keeps its place in the balance', () => {
  for (const name of ['durations.tsv', 'thorough-durations.tsv']) {
    const files = [...readDurations(join(ROOT, 'test', name)).keys()];
    assert.ok(files.length > 0, name);
    assert.deepEqual(
      files.filter((file) => !existsSync(join(ROOT, file))),
      [],
      `correct these lines of test/${name}`,
    );
  }
});
