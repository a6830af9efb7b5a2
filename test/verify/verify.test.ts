import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { findDependents } from '../runner/dependencies.ts';
import { narrowChecks } from './affected-checks.ts';
import { runCheckProcess, sumTimesMs } from './check-process.ts';
import { type Check, type Lane, listChecks } from './checks.ts';
import { parseVerifyFlags } from './flags.ts';
import { runChecks } from './schedule.ts';
import { formatTimes, readTimes, sortLongestFirst, writeTimes } from './times.ts';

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
    check('sim', 'shared'),
    check('pages', 'shared'),
    check('tests', 'alone'),
    check('lint', 'static'),
    check('types', 'static'),
  ];

  test('static checks run first, then those that run alone, and then the others beside each other', async () => {
    assert.deepEqual(Object.entries(await observe(checks)), [
      ['lint', []],
      ['types', ['lint']],
      ['tests', []],
      ['sim', []],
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
    const beside = await observe([check('a', 'shared', locked), check('b', 'shared', locked), check('c', 'shared')]);
    assert.deepEqual(beside, { a: [], c: ['a'], b: ['c'] });
  });

  test('a lane runs a bounded number of checks at once', async () => {
    const beside = await observe(Array.from({ length: 20 }, (_, at) => check(`c${at}`, 'shared')));
    assert.equal(Object.keys(beside).length, 20);
    assert.equal(Math.max(...Object.values(beside).map(({ length }) => length)), 2);
  });
});

describe('the flags of npm run verify', () => {
  const checks = [check('a', 'shared'), check('b', 'shared', { set: 'release' }), check('c', 'shared')];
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

  test('--since selects from the checks of CI, unless the flags name others', () => {
    assert.equal(parse('--since HEAD'), 'ac 0');
    assert.equal(parse('--since HEAD --set release'), 'b 0');
    assert.equal(parse('--since HEAD --only b'), 'b 0');
  });

  test('a mistake in the flags is named', () => {
    assert.equal(parse('--only d'), 'no check is called "d"; there are a, b, c');
    assert.equal(parse('--only a --except a'), '--set, --only and --except leave no check');
    assert.equal(parse('--set all'), 'no set is called "all"; there are ci, release');
    assert.equal(parse('--failed', null), '--failed needs an earlier run in this clone');
    assert.equal(parse('--seed 1 --fresh-seeds'), 'use either --seed or --fresh-seeds');
    assert.match(parse('--seed 1.5'), /^--seed 1.5: must be a whole number/);
    for (const line of ['--record --since HEAD', '--failed --since HEAD', '--failed --record'])
      assert.equal(parse(line), 'use only one of --since, --failed and --record');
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
    runCheckProcess(check('one', 'shared', { command }), 5, new AbortController().signal);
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
  const times = [
    { name: 'a', set: 'ci', wallMs: 1_000, cpuMs: 2_000 },
    { name: 'b', set: 'release', wallMs: 9_000, cpuMs: 400 },
    { name: 'c', set: 'ci', wallMs: 2_000, cpuMs: 3_000 },
  ] as const;
  const table = formatTimes(times, new Map([['b', { wallMs: 4_000, cpuMs: 1_000 }]]));
  assert.deepEqual(table.replace(/ +/g, ' ').split('\n'), [
    'check set wall CPU recorded wall recorded CPU',
    'b release 9 s 0 s 4 s 1 s',
    'c ci 2 s 3 s',
    'a ci 1 s 2 s',
    'sum ci 3 s 5 s',
    'sum release 9 s 0 s',
  ]);
});

test('recorded times are read back, and start the longest and the unrecorded checks first', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-times-'));
  t.after(() => removeOwn(folder));
  const path = join(folder, 'times.tsv');
  const times = new Map(Object.entries({ short: { wallMs: 1_000, cpuMs: 9_000 }, long: { wallMs: 8_000, cpuMs: 0 } }));
  writeTimes(path, times);
  assert.deepEqual(readTimes(path), times);
  const checks = ['short', 'long', 'new'].map((name) => check(name, 'shared'));
  assert.deepEqual(
    sortLongestFirst(checks, times).map(({ name }) => name),
    ['new', 'long', 'short'],
  );
  appendFileSync(path, '<<<<<<< HEAD\n');
  assert.throws(() => readTimes(path), /times\.tsv:4: expected a check/);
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

test('both tiers run in a time zone other than UTC', async () => {
  for (const name of ['tests', 'full-tests']) {
    const { env } = allChecks.find((one) => one.name === name);
    const command = [process.execPath, '-p', 'new Date(0).getTimezoneOffset()'] as const;
    const { output } = await runCheckProcess(check(name, 'alone', { command, env }), 0, new AbortController().signal);
    assert.equal(output, '-720\n');
  }
});

describe('the checks of CI that a change affects', () => {
  const ciChecks = allChecks.filter(({ set }) => set === 'ci');
  /** Returns the commands by the names of the checks, apart from the static ones, which all remain. */
  function select(changed: string): Readonly<Record<string, readonly string[]>> {
    const checks = narrowChecks(ciChecks, { affect: 'some', files: findDependents([changed]) });
    const isStatic = ({ lane }: Check): boolean => lane === 'static';
    assert.deepEqual(checks.filter(isStatic), ciChecks.filter(isStatic));
    return Object.fromEntries(checks.filter((one) => !isStatic(one)).map(({ name, command }) => [name, command]));
  }

  test('a guide selects the checks that read it', () => {
    const selected = select('docs/go-sdk.md');
    for (const name of ['manual', 'go-sdk', 'receivers', 'tests']) assert.ok(name in selected, name);
    for (const name of ['python-sdk', 'pages', 'released', 'faults']) assert.ok(!(name in selected), name);
  });

  test('a test file selects only itself of its check', () => {
    const { pages, debugger: other } = select('test/checks/cluster-page.test.ts');
    assert.deepEqual(
      [pages.filter((argument) => argument.endsWith('.ts')), other],
      [['test/checks/cluster-page.test.ts'], undefined],
    );
  });

  test('a fixture selects its tier, and a change without tests selects none', () => {
    assert.ok('full-tests' in select('test/fixtures/releases/large-results.tgz'));
    assert.ok(!('full-tests' in select('biome.json')));
  });

  test('a module selects the programs that load it', () => assert.ok('planned' in select('test/faults/ledger.ts')));
});

test('every check that installs the package has it built in advance', () => {
  const installs = (argument: string): boolean =>
    argument.startsWith('test/checks/') && read(argument).includes('ensurePackage(');
  for (const { name, command, usesPackage = false } of allChecks)
    assert.equal(usesPackage, command.some(installs), name);
});
