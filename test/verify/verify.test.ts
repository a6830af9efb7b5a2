import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { runCheckProcess } from './check-process.ts';
import { type Check, type Lane, listChecks } from './checks.ts';
import { parseVerifyFlags } from './flags.ts';
import { runChecks } from './schedule.ts';

const check = (name: string, lane: Lane, more: Partial<Check> = {}): Check => ({ name, lane, command: [''], ...more });

/** Returns, for each check that ran, the names of those that were running at its start. */
async function observe(checks: readonly Check[], failing: readonly string[] = [], isPrepared = true) {
  const running = new Set<string>();
  const beside: Record<string, string[]> = {};
  const run = async ({ name }: Check) => {
    beside[name] = [...running];
    running.add(name);
    await nextTurn();
    running.delete(name);
    return !failing.includes(name);
  };
  await runChecks(checks, run, async () => isPrepared);
  assert.equal(running.size, 0);
  return beside;
}

describe('the order of checks', () => {
  const checks = [
    check('sim', 'computes'),
    check('pages', 'waits'),
    check('tests', 'alone'),
    check('lint', 'static'),
    check('types', 'static'),
  ];

  test('static checks run first, and those that wait run beside those that compute', async () => {
    assert.deepEqual(Object.entries(await observe(checks)), [
      ['lint', []],
      ['types', ['lint']],
      ['tests', []],
      ['sim', ['tests']],
      ['pages', ['sim']],
    ]);
  });

  test('a failed static check or build stops the run, and any other failure does not', async () => {
    assert.deepEqual(Object.keys(await observe(checks, ['lint'])), ['lint', 'types']);
    assert.deepEqual(Object.keys(await observe(checks, [], false)), ['lint', 'types']);
    assert.equal(Object.keys(await observe(checks, ['tests', 'pages'])).length, checks.length);
  });

  test('checks with the same lock never overlap, and do not hold up the others', async () => {
    const locked = { lock: 'dist/package' };
    const beside = await observe([check('a', 'waits', locked), check('b', 'waits', locked), check('c', 'waits')]);
    assert.deepEqual(beside, { a: [], c: ['a'], b: ['c'] });
  });

  test('a lane runs a bounded number of checks at once', async () => {
    const beside = await observe(Array.from({ length: 20 }, (_, at) => check(`c${at}`, 'waits')));
    assert.equal(Object.keys(beside).length, 20);
    assert.equal(Math.max(...Object.values(beside).map(({ length }) => length)), 1);
  });
});

describe('the flags of npm run verify', () => {
  const last = { seed: 7, unpassed: ['b', 'c'] };
  const parse = (line: string, record: typeof last | null = last) => {
    const parsed = parseVerifyFlags(line.split(' ').filter(Boolean), ['a', 'b', 'c'], record);
    return parsed.ok ? `${parsed.value.selected.join('')} ${parsed.value.seed}` : parsed.error;
  };

  test('--only, --except and --failed select checks, and a rerun keeps its seed', () => {
    assert.equal(parse(''), 'abc 0');
    assert.equal(parse('--only c --only=a'), 'ac 0');
    assert.equal(parse('--only a,b --except a'), 'b 0');
    assert.equal(parse('--failed'), 'bc 7');
    assert.equal(parse('--failed --except b --seed 9'), 'c 9');
    assert.match(parse('--fresh-seeds'), /^abc \d{7,10}$/);
  });

  test('a mistake in the flags is named', () => {
    assert.equal(parse('--only d'), 'no check is called "d"; there are a, b, c');
    assert.equal(parse('--only a --except a'), '--only and --except leave no check');
    assert.equal(parse('--failed', null), '--failed needs an earlier run in this clone');
    assert.equal(parse('--seed 1 --fresh-seeds'), 'use either --seed or --fresh-seeds');
    assert.match(parse('--seed 1.5'), /^--seed 1.5: must be a whole number/);
    assert.match(parse('--only'), /--only/);
  });
});

test('a check gets the seed, and fails on a nonzero exit code or a missing file or program', async () => {
  const run = (...command: [string, ...string[]]) =>
    runCheckProcess(check('one', 'computes', { command }), 5, new AbortController().signal);
  assert.deepEqual(await run(process.execPath, '-p', 'process.env.TEST_SEED'), { hasPassed: true, output: '5\n' });
  assert.equal((await run(process.execPath, '-e', 'process.exitCode = 3')).hasPassed, false);
  assert.deepEqual(await run(process.execPath, 'gone.ts'), { hasPassed: false, output: 'gone.ts does not exist\n' });
  assert.match((await run('xcron-no-such-program')).output, /ENOENT/);
});

test('docs/contributing/checks.md describes every check', () => {
  const text = readFileSync(new URL('../../docs/contributing/checks.md', import.meta.url), 'utf8');
  const described = [...text.matchAll(/^\| ([a-z, -]+) \|/gm)].flatMap(([, names = '']) => names.split(', '));
  const names = listChecks({ seed: 0, failedBefore: [] }).map(({ name }) => name);
  assert.deepEqual(
    names.filter((name) => !described.includes(name)),
    [],
  );
});

test('every check that builds the package holds the lock on its directory', () => {
  const root = new URL('../../', import.meta.url);
  const read = (path: string): string => readFileSync(new URL(path, root), 'utf8');
  const manual = globSync('{docs,ops}/*.md', { cwd: root }).map(read).join('\n');
  const blocks = [...manual.matchAll(/<!-- run by (\S+) -->\s+```sh\n(.*?)```/gs)];
  const buildsPackage = (file: string): boolean =>
    read(file).includes('ops/tools/package/main.ts') ||
    blocks.some(([, runner, commands]) => runner === file && commands?.includes('npm run package'));
  const builders = listChecks({ seed: 0, failedBefore: [] }).filter(({ command }) =>
    command.some((argument) => argument.startsWith('test/checks/') && buildsPackage(argument)),
  );
  assert.ok(builders.some(({ name }) => name === 'runbook'));
  for (const { name, lock } of builders) assert.equal(lock, 'dist/package', name);
});
