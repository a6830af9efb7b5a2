/**
 * `npm test` and `npm run test:full`: run the tests of xcron itself with Node's own test runner.
 *
 *   npm test -- 'test/raft/**' --test-name-pattern=vote
 */
import { existsSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { ensureSystemTools, localMachine, type SystemTool } from '../../ops/tools/system-tools.ts';
import { ensureBuilt } from '../../src/cli/launch/build.mjs';
import { runNode } from '../../src/cli/launch/child.mjs';
import { ROOT } from '../support/project-files.ts';
import { findChanges, isAffected } from './changes.ts';
import { COVERAGE_FLAGS } from './coverage.ts';
import { readDurations, writeDurations } from './durations.ts';
import { chooseSeed, formatSeed, RERUN_OPTIONS, readRunRecord, writeRunRecord } from './rerun.ts';
import { countProcesses, planShards } from './shards.ts';
import { readRunningFiles, reportSlowFiles } from './slow-files.ts';
import {
  FULL_TIER_SUFFIX,
  findNeededTools,
  isCheck,
  isInFullTier,
  isInSuite,
  listTierFiles,
  type Suite,
} from './tiers.ts';

const FLAG = { type: 'boolean' } as const;
const OPTIONS = {
  ...RERUN_OPTIONS,
  full: FLAG,
  'full-only': FLAG,
  thorough: FLAG,
  record: FLAG,
  coverage: FLAG,
} as const;
const USAGE =
  'usage: npm test -- [PATTERN … | --since COMMIT | --failed] [--full | --full-only | --thorough] [--fresh-seeds | --seed N] [--record | --coverage] [--test-FLAG=VALUE …]';
/** The flags of Node's test runner, which are passed on. */
const RUNNER_FLAG = /^--(?:experimental-)?test-/;
/** Without its value, such a flag would consume the first test file. */
const VALUED_RUNNER_FLAG = /^--test-(?:(?:name|skip)-pattern|timeout|concurrency|reporter|shard)$/;
const QUIET_REPORTER_FLAG = `--test-reporter=${import.meta.resolve('./quiet-reporter.ts')}`;
const PROGRESS_INTERVAL_MS = 15_000;
/** The timeout of a file and of each of its tests. It only ends a hang. */
const FILE_MS_MAX = 3_000_000;
/** On a slow machine, a thorough file can take most of an hour. */
const THOROUGH_FILE_MS_MAX = 3 * FILE_MS_MAX;
/** The simulators allocate much short-lived data. Collecting it less often saves about a sixth of their CPU time. */
const YOUNG_GENERATION_FLAG = '--min-semi-space-size=64';
const EXIT_USAGE = 2;
const EXIT_FAILED = 1;

interface TestRun {
  readonly suite: Suite;
  readonly seed: number;
  readonly hasCoverage: boolean;
  readonly runnerFlags: readonly string[];
  /** A run that omits tests proves nothing about the others, so it leaves the record of `--failed` as it is. */
  readonly omitsTests: boolean;
}

process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  const parsed = parseFlags(args.filter((argument) => !RUNNER_FLAG.test(argument)));
  if (typeof parsed === 'string') return reject(`${parsed}\n${USAGE}`);
  const { values: flags, positionals } = parsed;
  const patterns = positionals.map((path) =>
    statSync(path, { throwIfNoEntry: false })?.isDirectory() ? join(path, '**') : path,
  );
  const unmatched = patterns.find((pattern) => globSync(pattern).length === 0);
  if (unmatched !== undefined) return reject(describeUnmatched(unmatched));
  const suite: Suite = (['thorough', 'full-only', 'full'] as const).find((name) => flags[name]) ?? 'quick';
  const { failed: isRerun = false, record: isRecording = false, coverage: hasCoverage = false } = flags;
  const runnerFlags = args.filter((argument) => RUNNER_FLAG.test(argument));
  const isFiltered = patterns.length + runnerFlags.length > 0 || flags.since !== undefined;
  const valueless = runnerFlags.find((flag) => VALUED_RUNNER_FLAG.test(flag));
  if (valueless !== undefined) return reject(`write ${valueless}=VALUE`);
  if (isRerun && isFiltered) return reject('--failed selects the tests itself: omit the other selections');
  if (isRecording && (isRerun || isFiltered)) return reject('--record needs all tests: omit the other selections');
  if (isRecording && hasCoverage) return reject('--coverage slows the tests: omit it with --record');
  const changes = flags.since === undefined ? null : findChanges(flags.since);
  if (changes?.ok === false) return reject(changes.error);

  const last = readRunRecord(pathsOf(suite).record);
  const seed = chooseSeed(flags, last);
  if (!seed.ok) return reject(seed.error);
  if (isRerun && last === null) return reject('--failed needs an earlier run of all tests in this clone');
  // A file that passed with other seeds may still fail with these.
  const unpassed = isRerun && last?.seed === seed.value ? last.unpassed : null;
  if (unpassed?.length === 0) {
    localMachine.print('no test file failed in the last run');
    return 0;
  }
  const { selected, leftOutCount } = selectFiles(patterns, suite);
  const candidates = selected.filter((file) => unpassed?.includes(file) ?? true);
  const files = candidates.filter((file) => changes === null || isAffected(changes.value, file));
  if (files.length === 0 && candidates.length > 0) {
    localMachine.print(`the changes since ${flags.since} affect none of these tests`);
    return 0;
  }
  // The test runner would report success for zero tests.
  if (files.length === 0 && leftOutCount > 0) return reject(formatLeftOut(leftOutCount));
  if (files.length === 0)
    return reject(
      `no *.test.ts ${suite === 'thorough' ? 'with randomized tests ' : ''}under ${patterns.join(' ') || 'test/'}`,
    );

  // `npm test` installs nothing outside the clone, even as root.
  const machine = suite === 'quick' ? { ...localMachine, isRoot: false } : localMachine;
  const tools = findNeededTools(files.filter((file) => isInFullTier(file) || isCheck(file)));
  if (!(await ensureSystemTools(tools, machine))) return EXIT_USAGE;
  removeUserSettings(tools);
  if (!(await ensureBuilt(ROOT, localMachine.print))) return EXIT_FAILED;
  if (seed.value !== 0) localMachine.print(formatSeed(seed.value));
  const omitsTests = runnerFlags.length > 0 || changes?.value.affect === 'some';
  const run = { suite, seed: seed.value, hasCoverage, runnerFlags, omitsTests };
  // Files that are selected explicitly run separately, without sharding.
  const code = await (patterns.length > 0 ? runTests(run, files) : runInShards(run, files, isRecording));
  if (code !== 0 && seed.value !== 0) localMachine.print(formatSeed(seed.value));
  if (leftOutCount > 0) console.log(formatLeftOut(leftOutCount));
  return code;
}

function parseFlags(args: string[]) {
  try {
    return parseArgs({ args, options: OPTIONS, allowPositionals: true });
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** With the user's settings, a test could reach their server or data. The paths of the needed programs are kept. */
function removeUserSettings(tools: readonly SystemTool[]): void {
  for (const name of Object.keys(process.env))
    if (name.startsWith('XCRON_') && !tools.some(({ variable }) => variable === name)) delete process.env[name];
}

function reject(message: string): number {
  localMachine.print(message);
  return EXIT_USAGE;
}

function describeUnmatched(pattern: string): string {
  const inFullTier = pattern.replace(/\.test\.ts$/, FULL_TIER_SUFFIX);
  return `no *.test.ts under ${pattern}${existsSync(inFullTier) ? `; did you mean ${inFullTier}?` : ''}`;
}

function selectFiles(patterns: readonly string[], suite: Suite) {
  const matches = (patterns.length > 0 ? globSync(patterns) : listTierFiles())
    .filter((path) => path.endsWith('.test.ts'))
    .sort();
  // `npm test` also runs a file of the full tier that is selected by its name.
  const named = suite === 'quick' ? globSync(patterns.filter(isInFullTier)) : [];
  const selected = matches.filter((path) => isInSuite(path, suite) || named.includes(path));
  return { selected, leftOutCount: suite === 'quick' ? matches.length - selected.length : 0 };
}

function formatLeftOut(count: number): string {
  return `left out ${count} *${FULL_TIER_SUFFIX} ${count === 1 ? 'file' : 'files'} (slow, or needing Linux, NATS, Chromium or Python): add --full, or use "npm run test:full"`;
}

function processesOf(suite: Suite): number {
  return countProcesses(availableParallelism(), suite);
}

function timeoutMsOf(suite: Suite): number {
  return suite === 'thorough' ? THOROUGH_FILE_MS_MAX : FILE_MS_MAX;
}

/** Each suite has its own files, because `npm run verify` runs several. */
function pathsOf(suite: Suite) {
  const name = `${suite}-tests`;
  return {
    shards: join('dist', name),
    record: join('dist', `${name}.json`),
    durations: join('test', 'runner', suite === 'thorough' ? 'thorough-durations.tsv' : 'durations.tsv'),
  };
}

async function runInShards(run: TestRun, files: readonly string[], isRecording: boolean): Promise<number> {
  const paths = pathsOf(run.suite);
  removeOwn(paths.shards);
  mkdirSync(paths.shards, { recursive: true });
  const measured = join(paths.shards, 'durations.tsv');
  const journal = join(paths.shards, 'running.txt');
  const passedList = join(paths.shards, 'passed.txt');
  const durations = readDurations(paths.durations);
  const fileMsMax = timeoutMsOf(run.suite);
  const shardFiles = planShards(files, durations, processesOf(run.suite)).map((shard, at) => {
    const path = join(paths.shards, `shard-${at + 1}.test.mjs`);
    const [module, ...args] = [import.meta.resolve('./shard-process.ts'), shard, measured, journal].map((one) =>
      JSON.stringify(one),
    );
    writeFileSync(path, `import { runShard } from ${module};\nrunShard(${args.join(', ')}, ${fileMsMax});\n`);
    return path;
  });
  // Node's runner holds back the results of a process until the processes before it have ended.
  setInterval(
    () => console.log(`${readDurations(measured).size} of ${files.length} files have run`),
    PROGRESS_INTERVAL_MS,
  ).unref();
  reportSlowFiles(() => readRunningFiles(journal));
  if (run.omitsTests) return runTests(run, shardFiles);

  const record = (unpassed: readonly string[]): void => writeRunRecord(paths.record, { seed: run.seed, unpassed });
  // If this process is killed, no file counts as passed.
  record(files);
  const runnerFlags = [
    QUIET_REPORTER_FLAG,
    '--test-reporter-destination=stdout',
    `--test-reporter=${import.meta.resolve('./passed-files-reporter.ts')}`,
    `--test-reporter-destination=${passedList}`,
  ];
  const code = await runTests({ ...run, runnerFlags }, shardFiles);
  const passed = existsSync(passedList) ? readFileSync(passedList, 'utf8').split('\n') : [];
  const failed = files.filter((file) => !passed.includes(file));
  if (code !== 0 && failed.length > 0)
    console.log(`failed or did not finish (--failed repeats them): ${failed.join(' ')}`);
  // A process can also fail outside its files, for example with an unhandled rejection. Any of them may be the cause.
  record(code === 0 ? [] : failed.length > 0 ? failed : files);
  if (isRecording && code === 0) {
    const existing = [...durations].filter(([file]) => existsSync(file));
    writeDurations(paths.durations, new Map([...existing, ...readDurations(measured)]));
  }
  return code;
}

function runTests(run: TestRun, files: readonly string[]): Promise<number> {
  const args = [
    YOUNG_GENERATION_FLAG,
    '--test',
    ...(run.runnerFlags.some((flag) => flag.startsWith('--test-reporter=')) ? [] : [QUIET_REPORTER_FLAG]),
    `--test-concurrency=${processesOf(run.suite)}`,
    `--test-timeout=${timeoutMsOf(run.suite)}`,
    ...(run.suite === 'thorough' ? ['--test-only'] : []),
    ...(run.hasCoverage ? COVERAGE_FLAGS : []),
    ...run.runnerFlags,
    ...files,
  ];
  const env = { TEST_SEED: String(run.seed), TEST_THOROUGH: run.suite === 'thorough' ? '1' : '0' };
  return runNode(process.execPath, args, { env });
}
