/**
 * `npm run verify`: runs the checks that must pass before a change is pushed, several at a time, and prints one line
 * per check. The output of a failed check follows its line, and the times of all checks come last.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { ensureSystemTools, localMachine, SYSTEM_TOOLS } from '../../ops/tools/system-tools.ts';
import { ensureBuilt } from '../../src/cli/launch/build.mjs';
import { ensurePackage } from '../checks/built-package.ts';
import { type Changes, findChanges } from '../runner/changes.ts';
import { formatSeed, readRunRecord, writeRunRecord } from '../runner/rerun.ts';
import { ROOT } from '../support/project-files.ts';
import { narrowChecks } from './affected-checks.ts';
import { runCheckProcess } from './check-process.ts';
import { type Check, listChecks } from './checks.ts';
import { parseVerifyFlags, USAGE, type VerifyFlags } from './flags.ts';
import { runChecks } from './schedule.ts';
import { type CheckTime, formatTimes, readTimes, sortLongestFirst, TIMES_FILE, writeTimes } from './times.ts';

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
/** Holds the output of each check, and the record of those that have not passed. */
const OUTPUT_DIR = join('dist', 'verify');
const RECORD = join(OUTPUT_DIR, 'record.json');
const SKIPPED_TEST = /^\s*﹣ (.*) \([\d.]+ms\) # (.*)$/gm;
/** The same in the output of `npm run faults`. */
const SKIPPED_PART = /^ {2}skipped: (.*?): (.*)$/gm;
/** The title of a failed test, and the first lines of its error. In an assertion, a blank line precedes the difference. */
const FAILED_TEST = /^✖ .+(?:\n {2}.*){1,20}/gm;
const REPEATED_FAILURES_MAX = 3;
const REPEATED_CHARS_MAX = 900;

const last = readRunRecord(RECORD);
const allChecks = listChecks({ seed: 0, failedBefore: [] });
const recordedTimes = readTimes(TIMES_FILE);

process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  const flags = parseVerifyFlags(args, allChecks, last);
  if (!flags.ok) return reject(`${flags.error}\n${USAGE}`);
  const { selected, since, isRerun } = flags.value;
  const failedBefore = isRerun ? (last?.failed ?? []) : [];
  const whole = listChecks({ ...flags.value, failedBefore }).filter(({ name }) => selected.includes(name));
  const changes = since === undefined ? null : findChanges(since);
  if (changes?.ok === false) return reject(changes.error);
  if (changes !== null) console.log(describeChanges(changes.value));
  const checks = changes === null ? whole : narrowChecks(whole, changes.value);
  if (checks.length > 0) return (await verify(checks, flags.value, changes?.value.affect === 'some')) ? 0 : EXIT_FAILED;
  console.log(isRerun ? 'no check is left to rerun' : 'the changes affect none of these checks');
  return 0;
}

function reject(message: string): number {
  localMachine.print(message);
  return EXIT_USAGE;
}

function describeChanges(changes: Changes): string {
  return changes.affect === 'everything'
    ? `${changes.cause} has changed, which can affect every check`
    : 'the product is unchanged, so only the affected tests run';
}

/** Checks that are narrowed to some of their files prove nothing about the others, so they leave the record as it is. */
async function verify(checks: readonly Check[], flags: VerifyFlags, areNarrowed: boolean): Promise<boolean> {
  const { seed, isRerun } = flags;
  const startedAtMs = performance.now();
  const selected = checks.map(({ name }) => name);
  // A check stays in the record until it passes, so `--failed` also runs those that a failure or Ctrl-C prevented.
  const unpassed = new Set([...(last?.unpassed ?? []), ...selected]);
  const failed = new Set((last?.failed ?? []).filter((name) => isRerun || !selected.includes(name)));
  // A run of other checks must not replace the seed with which a check has failed.
  const recordedSeed = seed === 0 && last?.unpassed.some((name) => !selected.includes(name)) ? last.seed : seed;
  const save = (): void => {
    if (!areNarrowed) writeRunRecord(RECORD, { seed: recordedSeed, unpassed: [...unpassed], failed: [...failed] });
  };
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stop.abort());
  const failedNow: string[] = [];
  const failedTests: string[] = [];
  const times: CheckTime[] = [];

  async function run(check: Check): Promise<boolean> {
    if (stop.signal.aborted) return false;
    const { name, set } = check;
    const checkStartedAtMs = performance.now();
    const { hasPassed, output, cpuMs } = await runCheckProcess(check, seed, stop.signal);
    if (stop.signal.aborted) return false;
    times.push({ name, set, wallMs: performance.now() - checkStartedAtMs, cpuMs });
    writeFileSync(join(OUTPUT_DIR, `${name}.log`), output);
    console.log(
      `${hasPassed ? 'ok    ' : 'FAILED'}  ${name.padEnd(16)} ${formatElapsed(checkStartedAtMs).padStart(8)}`,
    );
    if (hasPassed) {
      for (const [, part, why] of [...output.matchAll(SKIPPED_TEST), ...output.matchAll(SKIPPED_PART)])
        console.log(`        skipped: ${part}: ${why}`);
      unpassed.delete(name);
      failed.delete(name);
    } else {
      process.stdout.write(output);
      failed.add(name);
      failedNow.push(name);
      failedTests.push(...new Set(output.match(FAILED_TEST)));
    }
    save();
    return hasPassed;
  }

  mkdirSync(OUTPUT_DIR, { recursive: true });
  save();
  if (seed !== 0) console.log(formatSeed(seed));
  await runChecks(sortLongestFirst(checks, recordedTimes), run, () => prepare(checks));
  if (times.length > 0) console.log(`\n${formatTimes(times, recordedTimes)}\n`);
  if (flags.isRecording) recordTimes(times.filter(({ name }) => !failedNow.includes(name)));
  const notRun = selected.filter((name) => unpassed.has(name) && !failedNow.includes(name));
  if (failedNow.length + notRun.length === 0) {
    console.log(`${checks.length} of ${checks.length} checks passed (${formatElapsed(startedAtMs)})`);
    return true;
  }
  const parts = [
    ...(failedNow.length > 0 ? [`${failedNow.length} failed: ${failedNow.join(', ')}`] : []),
    ...(notRun.length > 0 ? [`${notRun.length} did not run`] : []),
  ];
  // A CI service may show only the end of a long output.
  for (const failure of failedTests.slice(0, REPEATED_FAILURES_MAX)) console.log(failure.slice(0, REPEATED_CHARS_MAX));
  console.log(`of ${checks.length} checks, ${parts.join('; ')} (${formatElapsed(startedAtMs)})`);
  if (seed !== 0) console.log(formatSeed(seed));
  console.log(
    areNarrowed ? 'to check a correction, run the same command again' : 'to continue: npm run verify -- --failed',
  );
  return false;
}

function recordTimes(times: readonly CheckTime[]): void {
  const existing = [...recordedTimes].filter(([recorded]) => allChecks.some(({ name }) => name === recorded));
  writeTimes(TIMES_FILE, new Map([...existing, ...times.map((time) => [time.name, time] as const)]));
}

async function prepare(checks: readonly Check[]): Promise<boolean> {
  if (!(await ensureSystemTools(SYSTEM_TOOLS, localMachine, 'the checks need'))) return false;
  // A check that lacks one of these programs says so itself.
  const needed = new Set(checks.flatMap(({ needs = [] }) => needs));
  await ensureSystemTools([...needed], localMachine, 'some of the checks need');
  if (!(await ensureBuilt(ROOT, localMachine.print))) return false;
  if (checks.some(({ usesPackage }) => usesPackage)) ensurePackage();
  return true;
}

function formatElapsed(sinceMs: number): string {
  return `${((performance.now() - sinceMs) / 1000).toFixed(1)} s`;
}
