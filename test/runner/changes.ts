/** What `--since COMMIT` selects: the tests that the changes since a commit can affect. */
import { spawnSync } from 'node:child_process';
import { ok, type Result, refused } from '../../src/lib/base/result.ts';
import { findDependents, listImportedFiles } from './dependencies.ts';

export type Changes =
  /** Any test can depend on the file in `cause`. */
  | { readonly affect: 'everything'; readonly cause: string }
  /** The changed files, and the test code that depends on them. */
  | { readonly affect: 'some'; readonly files: ReadonlySet<string> };

/** Every other file counts as a part of the product, so that a new kind of file cannot escape the tests. */
const OUTSIDE_PRODUCT = /^(?:test|docs|\.github)\/|\.md$|^(?:biome\.json|\.editorconfig|\.git-blame-ignore-revs)$/;
/** The programs that select and run the tests. No test imports them, yet each depends on them. */
const RUNNERS = [
  'test/verify/main.ts',
  'test/runner/main.ts',
  'test/runner/shard-process.ts',
  'test/runner/quiet-reporter.ts',
  'test/runner/passed-files-reporter.ts',
];

/** Compares the working tree, with its uncommitted and untracked files, to a commit. */
export function findChanges(commit: string): Result<Changes, string> {
  // Without renames, a moved file is listed under both paths.
  const tracked = listFromGit(
    'diff',
    '-z',
    '--name-only',
    '--no-renames',
    '--end-of-options',
    `${commit}^{commit}`,
    '--',
  );
  if (!tracked.ok) return refused(`--since ${commit}: ${tracked.error}`);
  const untracked = listFromGit('ls-files', '-z', '--others', '--exclude-standard');
  if (!untracked.ok) return refused(`--since ${commit}: ${untracked.error}`);
  const changed = [...tracked.value, ...untracked.value];
  const runners = listImportedFiles(RUNNERS);
  const cause = changed.find((path) => !OUTSIDE_PRODUCT.test(path) || runners.has(path));
  return ok(cause === undefined ? { affect: 'some', files: findDependents(changed) } : { affect: 'everything', cause });
}

export const isAffected = (changes: Changes, file: string): boolean =>
  changes.affect === 'everything' || changes.files.has(file);

function listFromGit(...args: readonly string[]): Result<readonly string[], string> {
  const { status, stdout, stderr, error } = spawnSync('git', args, { encoding: 'utf8', maxBuffer: Infinity });
  return status === 0 ? ok(stdout.split('\0').slice(0, -1)) : refused(error?.message ?? stderr.trim());
}
