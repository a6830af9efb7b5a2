import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { isInBuildContext } from '../checks/containers/build-context.ts';
import { ROOT } from '../support/project-files.ts';

/** What the commands of the guides create in a clone. */
const PRIVATE_FILES = [
  'secrets/cron-token',
  'operator/xcron.toml',
  'n1/data/log.db',
  'n5/cluster-secret',
  'data/api-token',
  'cron-data/api-token',
  'crontab',
  'token',
  'xcron.backup',
  'key.pem',
  'values.yaml',
  'tasks.json',
  ...['docker', 'compose'].map((folder) => `ops/${folder}/.env`),
];
const git = (...args: readonly string[]): readonly string[] =>
  spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' }).stdout.split('\n').filter(Boolean);

test('git ignores what the guides create, and no file of the project', () => {
  assert.deepEqual(git('check-ignore', ...PRIVATE_FILES), PRIVATE_FILES);
  assert.deepEqual(git('ls-files', '--cached', '--ignored', '--exclude-per-directory=.gitignore'), []);
});

test('the build context of the image omits what the guides create', () => {
  assert.deepEqual(PRIVATE_FILES.filter(isInBuildContext), []);
  const sources = ['src/cli/xcron.mjs', 'ops/tools/run.mjs', 'README.md', 'tsconfig.json', 'tsconfig.dist.json'];
  assert.deepEqual(sources.filter(isInBuildContext), sources);
});
