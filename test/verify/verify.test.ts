import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { runCheckProcess, sumTimesMs } from './check-process.ts';
import { type Check, type Lane, listChecks } from './checks.ts';
import { parseVerifyFlags } from './flags.ts';
import { runChecks } from './schedule.ts';
import { formatTimes } from './times.ts';

const check = (name: string, lane: Lane, more: Partial<Check> = {}): Check => ({
  name,
  set: 'ci',
  lane,
  command: [''],
  ...more,
});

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
    const locked = { lock: 'cache' };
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
  const checks = [check('a', 'waits'), check('b', 'waits', { set: 'release' }), check('c', 'waits')];
  const last = { seed: 7, unpassed: ['b', 'c'] };
  const parse = (line: string, record: typeof last | null = last) => {
    const parsed = parseVerifyFlags(line.split(' ').filter(Boolean), checks, record);
    return parsed.ok ? `${parsed.value.selected.join('')} ${parsed.value.seed}` : parsed.error;
  };

  test('--only, --except and --failed select checks, and a rerun keeps its seed', () => {
    assert.equal(parse(''), 'abc 0');
    assert.equal(parse('--only c --only=a'), 'ac 0');
    assert.equal(parse('--only a,b --except a'), 'b 0');
    assert.equal(parse('--set ci'), 'ac 0');
    assert.equal(parse('--set release'), 'b 0');
    assert.equal(parse('--set ci --except a'), 'c 0');
    assert.equal(parse('--failed'), 'bc 7');
    assert.equal(parse('--failed --except b --seed 9'), 'c 9');
    assert.match(parse('--fresh-seeds'), /^abc \d{7,10}$/);
  });

  test('a mistake in the flags is named', () => {
    assert.equal(parse('--only d'), 'no check is called "d"; there are a, b, c');
    assert.equal(parse('--only a --except a'), '--set, --only and --except leave no check');
    assert.equal(parse('--set all'), 'no set is called "all"; there are ci, release');
    assert.equal(parse('--failed', null), '--failed needs an earlier run in this clone');
    assert.equal(parse('--seed 1 --fresh-seeds'), 'use either --seed or --fresh-seeds');
    assert.match(parse('--seed 1.5'), /^--seed 1.5: must be a whole number/);
    assert.match(parse('--only'), /--only/);
  });
});

test('no check draws fresh seeds, so a tree that has passed passes again', () => {
  const drawsSeeds = ({ command }: Check): boolean =>
    command.includes('--fresh-seeds') ||
    (command.includes('test/sim/main.ts') && command.includes('--minutes')) ||
    (command.includes('test/faults/main.ts') && !command.includes('--scenario') && !command.includes('--seed'));
  assert.deepEqual(listChecks({ seed: 0, failedBefore: [] }).filter(drawsSeeds), []);
});

test('a check gets the seed, and fails on a nonzero exit code or a missing file or program', async () => {
  const run = (...command: [string, ...string[]]) =>
    runCheckProcess(check('one', 'computes', { command }), 5, new AbortController().signal);
  const { cpuMs, ...passed } = await run(process.execPath, '-p', 'process.env.TEST_SEED');
  assert.deepEqual(passed, { hasPassed: true, output: '5\n' });
  assert.ok(cpuMs > 0);
  assert.equal((await run(process.execPath, '-e', 'process.exitCode = 3')).hasPassed, false);
  assert.partialDeepStrictEqual(await run(process.execPath, 'gone.ts'), {
    hasPassed: false,
    output: 'gone.ts does not exist\n',
  });
  assert.match((await run('xcron-no-such-program')).output, /xcron-no-such-program/);
});

test('the times list the slowest check first, and the sum of each set', () => {
  assert.equal(sumTimesMs('0m0.000000s 0m0,250s\n2m1.500000s 0m3.000000s\n'), 124_750);
  const table = formatTimes([
    { name: 'a', set: 'ci', wallMs: 1_000, cpuMs: 1_500 },
    { name: 'b', set: 'release', wallMs: 9_000, cpuMs: 500 },
    { name: 'c', set: 'ci', wallMs: 2_000, cpuMs: 100 },
  ]);
  assert.deepEqual(table.replace(/ +/g, ' ').split('\n'), [
    'check set wall CPU',
    'b release 9.0 s 0.5 s',
    'c ci 2.0 s 0.1 s',
    'a ci 1.0 s 1.5 s',
    'sum ci 3.0 s 1.6 s',
    'sum release 9.0 s 0.5 s',
  ]);
});

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
const allChecks = listChecks({ seed: 0, failedBefore: [] });

test('docs/contributing/checks.md describes every check, with its set', () => {
  const rows = [...read('docs/contributing/checks.md').matchAll(/^\| ([a-z, -]+) \| (ci|release) \|/gm)];
  assert.deepEqual(
    rows.flatMap(([, names = '', set]) => names.split(', ').map((name) => `${name} ${set}`)).sort(),
    allChecks.map(({ name, set }) => `${name} ${set}`).sort(),
  );
});

test('every check that installs the package has it built in advance', () => {
  const installs = (argument: string): boolean =>
    argument.startsWith('test/checks/') && read(argument).includes('ensurePackage(');
  for (const { name, command, usesPackage = false } of allChecks)
    assert.equal(usesPackage, command.some(installs), name);
});
