import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { SYSTEM_TOOLS } from '../../ops/tools/system-tools.ts';
import { listProjectFiles, ROOT, readProjectFile } from '../support/project-files.ts';
import { readDurations } from './durations.ts';
import { countProcesses, planShards } from './shards.ts';
import { findNeededTools, isCheck, isInFullTier } from './tiers.ts';

test('every file is in one shard, and the shards are balanced by duration', () => {
  const durations = new Map(Object.entries({ a: 9, b: 5, c: 4, d: 3, e: 3, f: 3, deleted: 50 }));
  assert.deepEqual(planShards(['new', ...'fedcba'], durations, 3), [['a'], ['b', 'e', 'new'], ['c', 'd', 'f']]);
});

test('a core gets two processes, up to a limit, and the quick tier fewer', () => {
  const countFor = (suite) => [1, 2, 16].map((cores) => countProcesses(cores, suite));
  assert.deepEqual(countFor('full-only'), [2, 4, 6]);
  assert.deepEqual(countFor('quick'), [2, 3, 6]);
});

test('much work is split into further rounds of shards, so that no process runs for long', () => {
  const durations = new Map([...'abcdef'].map((file) => [file, 300]));
  assert.deepEqual(planShards([...'abcdef'], durations, 2), [['a'], ['b'], ['c'], ['d'], ['e'], ['f']]);
});

test('no file of `npm test` needs a system program, and every folder of tests has such a file', () => {
  const files = listProjectFiles('test/').filter((path) => path.endsWith('.test.ts') && !isCheck(path));
  const quick = files.filter((path) => !isInFullTier(path));
  assert.deepEqual(findNeededTools(quick), []);
  const foldersOf = (paths: readonly string[]) => new Set(paths.map((path) => path.split('/')[1]));
  assert.deepEqual(foldersOf(quick), foldersOf(files));
  assert.deepEqual(new Set(findNeededTools(files)), new Set(SYSTEM_TOOLS));
});

test('the files that CONTRIBUTING.md keeps for each part of the purpose are in the quick tier', () => {
  const [, section] = /### Slow files\n(.*?)\n## /s.exec(readProjectFile('CONTRIBUTING.md'));
  const files = section.match(/test\/[\w/.-]+\.test\.ts/g);
  assert.ok(files.length >= 5);
  assert.deepEqual(
    files.filter((file) => isInFullTier(file) || !existsSync(join(ROOT, file))),
    [],
  );
});

test('the recorded durations name existing files, so a moved file keeps its place in the balance', () => {
  for (const name of ['durations.tsv', 'thorough-durations.tsv']) {
    const files = [...readDurations(join(import.meta.dirname, name)).keys()];
    assert.ok(files.length > 0, name);
    assert.deepEqual(
      files.filter((file) => !existsSync(join(ROOT, file))),
      [],
      `correct these lines of test/runner/${name}`,
    );
  }
});
