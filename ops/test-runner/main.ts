/**
 * `npm test [-- FLAGS AND PATTERNS]`: runs the tests of xcron itself, in test/, with Node's own test runner. The runner
 * prints last, so the output ends with its summary.
 *
 *   npm test -- 'test/raft/**' --test-name-pattern=vote
 */
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { ensureBuilt } from '../../src/cli/launch/build.mjs';
import { runNode } from '../../src/cli/launch/child.mjs';
import { removeOwn } from '../scripts/remove-own.mjs';
import { chooseSeed, formatSeed, RERUN_OPTIONS, readRunRecord, writeRunRecord } from '../scripts/rerun.ts';
import { ensureSystemTools, localMachine, SYSTEM_TOOLS } from '../scripts/system-tools.ts';
import { readDurations, writeDurations } from './durations.ts';
import { planShards } from './shards.ts';

const OPTIONS = { ...RERUN_OPTIONS, thorough: { type: 'boolean' }, record: { type: 'boolean' } } as const;
const USAGE =
  'usage: npm test -- [PATTERN … | --failed] [--thorough] [--fresh-seeds | --seed N] [--record] [--test-FLAG=VALUE …]';
/** The flags of Node's test runner, which are passed on. */
const RUNNER_FLAG = /^--(?:experimental-)?test-/;
/** Without its value, such a flag would consume the first test file. */
const VALUED_RUNNER_FLAG = /^--test-(?:(?:name|skip)-pattern|timeout|concurrency|reporter|shard)$/;
/** The number of processes for files that are selected by a pattern. Tests spend much of their time waiting. */
const SELECTED_CONCURRENCY = 4;
/** The timeout of all files of one process together. */
const PROCESS_MS_MAX = 3_600_000;
/** The simulators allocate much short-lived data. Collecting it less often saves about a sixth of their CPU time. */
const YOUNG_GENERATION_FLAG = '--min-semi-space-size=64';
/** Tests of the tools that build and check xcron. `npm run verify` runs them. */
const TOOL_TESTS = /^test\/(?:lint|ops|faults)\//;
/** A file declares randomized tests itself, or through a contract suite. */
const RANDOMIZED_IMPORT = /\/randomized\.ts'|\/contract\//;
const EXIT_USAGE = 2;
const EXIT_FAILED = 1;
const ROOT = fileURLToPath(new URL('../..', import.meta.url));

interface TestRun {
  readonly isThorough: boolean;
  readonly seed: number;
  readonly runnerFlags: readonly string[];
}

process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  const parsed = parseFlags(args.filter((argument) => !RUNNER_FLAG.test(argument)));
  if (typeof parsed === 'string') return reject(`${parsed}\n${USAGE}`);
  const { values: flags, positionals: patterns } = parsed;
  const { thorough: isThorough = false, failed: isRerun = false, record: isRecording = false } = flags;
  const runnerFlags = args.filter((argument) => RUNNER_FLAG.test(argument));
  const isFiltered = patterns.length + runnerFlags.length > 0;
  const valueless = runnerFlags.find((flag) => VALUED_RUNNER_FLAG.test(flag));
  if (valueless !== undefined) return reject(`write ${valueless}=VALUE`);
  if (isRerun && isFiltered) return reject('--failed selects the tests itself: omit the patterns and runner flags');
  if (isRecording && (isRerun || isFiltered)) return reject('--record needs all tests: omit the other selections');

  const last = readRunRecord(pathsOf(isThorough).record);
  const seed = chooseSeed(flags, last);
  if (!seed.ok) return reject(seed.error);
  if (isRerun && last === null) return reject('--failed needs an earlier run of all tests in this clone');
  // A file that passed with other seeds may still fail with these.
  const unpassed = isRerun && last?.seed === seed.value ? last.unpassed : null;
  if (unpassed?.length === 0) {
    localMachine.print('no test file failed in the last run');
    return 0;
  }
  const files = findFiles(patterns, isThorough).filter((file) => unpassed?.includes(file) ?? true);
  // The test runner would report success for zero tests.
  if (files.length === 0)
    return reject(`no *.test.ts ${isThorough ? 'with randomized tests ' : ''}under ${patterns.join(' ') || 'test/'}`);

  if (!(await ensureSystemTools(SYSTEM_TOOLS, localMachine))) return EXIT_USAGE;
  if (!(await ensureBuilt(ROOT, localMachine.print))) return EXIT_FAILED;
  if (seed.value !== 0) localMachine.print(formatSeed(seed.value));
  const run = { isThorough, seed: seed.value, runnerFlags };
  // Files that are selected explicitly run separately, without sharding.
  const code = await (patterns.length > 0
    ? runTests(run, SELECTED_CONCURRENCY, files)
    : runInShards(run, files, isRecording));
  if (code !== 0 && seed.value !== 0) localMachine.print(formatSeed(seed.value));
  return code;
}

function parseFlags(args: string[]) {
  try {
    return parseArgs({ args, options: OPTIONS, allowPositionals: true });
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function reject(message: string): number {
  localMachine.print(message);
  return EXIT_USAGE;
}

function findFiles(patterns: readonly string[], isThorough: boolean): readonly string[] {
  return globSync(patterns.length > 0 ? patterns : 'test/**/*.test.ts')
    .filter((path) => path.endsWith('.test.ts') && (patterns.length > 0 || !TOOL_TESTS.test(path)))
    .filter((path) => !isThorough || RANDOMIZED_IMPORT.test(readFileSync(path, 'utf8')))
    .sort();
}

/** The thorough run has its own files, because `npm run verify` makes both runs. */
function pathsOf(isThorough: boolean) {
  const name = isThorough ? 'thorough-tests' : 'tests';
  return {
    shards: join('dist', name),
    record: join('dist', `${name}.json`),
    durations: join('test', isThorough ? 'thorough-durations.tsv' : 'durations.tsv'),
  };
}

async function runInShards(run: TestRun, files: readonly string[], isRecording: boolean): Promise<number> {
  const paths = pathsOf(run.isThorough);
  removeOwn(paths.shards);
  mkdirSync(paths.shards, { recursive: true });
  const [measured, passedList] = [join(paths.shards, 'durations.tsv'), join(paths.shards, 'passed.txt')];
  const shardFiles = planShards(files, readDurations(paths.durations)).map((shard, at) => {
    const path = join(paths.shards, `${at + 1}-${shard.lane}.test.mjs`);
    const [module, ...args] = [import.meta.resolve('./shard-process.ts'), shard, measured].map((one) =>
      JSON.stringify(one),
    );
    writeFileSync(path, `import { runShard } from ${module};\nrunShard(${args.join(', ')});\n`);
    return path;
  });
  // A run that omits tests proves nothing about their files.
  if (run.runnerFlags.length > 0) return runTests(run, shardFiles.length, shardFiles);

  // If this process is killed, no file counts as passed.
  writeRunRecord(paths.record, { seed: run.seed, unpassed: files });
  const runnerFlags = [
    '--test-reporter-destination=stdout',
    `--test-reporter=${import.meta.resolve('./passed-files-reporter.ts')}`,
    `--test-reporter-destination=${passedList}`,
  ];
  const code = await runTests({ ...run, runnerFlags }, shardFiles.length, shardFiles);
  const passed = existsSync(passedList) ? readFileSync(passedList, 'utf8').split('\n') : [];
  const failed = files.filter((file) => !passed.includes(file));
  // A process can also fail outside its files, for example with an unhandled rejection. Any of them may be the cause.
  writeRunRecord(paths.record, { seed: run.seed, unpassed: code === 0 ? [] : failed.length > 0 ? failed : files });
  if (isRecording && code === 0) writeDurations(paths.durations, readDurations(measured));
  return code;
}

function runTests(run: TestRun, concurrency: number, files: readonly string[]): Promise<number> {
  const args = [
    YOUNG_GENERATION_FLAG,
    '--test',
    '--test-reporter=spec',
    `--test-concurrency=${concurrency}`,
    `--test-timeout=${PROCESS_MS_MAX}`,
    ...(run.isThorough ? ['--test-only'] : []),
    ...run.runnerFlags,
    ...files,
  ];
  const env = { TEST_SEED: String(run.seed), TEST_THOROUGH: run.isThorough ? '1' : '0' };
  // Linux shares the CPU between sessions before it looks at priorities (sched(7), "The autogroup feature"), so the
  // runner stays in this session.
  return runNode(process.execPath, args, { env, detached: false });
}
