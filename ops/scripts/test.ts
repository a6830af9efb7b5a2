/**
 * `npm test [-- FLAGS AND PATTERNS]`: runs the tests of xcron itself, in test/, with Node's own test runner. The runner
 * prints last, so the output ends with its summary.
 *
 *   npm test -- 'test/raft/**' --test-name-pattern=vote
 */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ensureBuilt } from '../../src/cli/launch/build.mjs';
import { runNode } from '../../src/cli/launch/child.mjs';
import { shardTestFiles } from './shard-tests.ts';
import { ensureSystemTools, localMachine, SYSTEM_TOOLS } from './system-tools.ts';

/**
 * The number of concurrent test processes. Tests spend much of their time waiting: with two, a third of two cores was
 * idle; with three, a quarter was idle in the first minute.
 */
const TEST_CONCURRENCY = 4;
/** The timeout of one test file. */
const TEST_FILE_MS_MAX = 600_000;
/** The timeout of all files of one process together. */
const PROCESS_MS_MAX = 3_600_000;
/** Tests of the tools that build and check xcron. `npm run verify` runs them. */
const TOOL_TESTS = /^test\/(?:lint|ops|faults)\//;
const EXIT_USAGE = 2;
const EXIT_FAILED = 1;
const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const args = process.argv.slice(2);
const flags = args.filter((argument) => argument.startsWith('-'));
const patterns = args.filter((argument) => !argument.startsWith('-'));
const files = globSync(patterns.length > 0 ? patterns : 'test/**/*.test.ts')
  .filter((path) => path.endsWith('.test.ts') && (patterns.length > 0 || !TOOL_TESTS.test(path)))
  .sort();

if (files.length === 0) {
  // The test runner would report success for zero tests.
  process.stderr.write(`xcron: no *.test.ts under ${patterns.join(' ') || 'test/'}\n`);
  process.exitCode = EXIT_USAGE;
} else if (!(await ensureSystemTools(SYSTEM_TOOLS, localMachine))) {
  process.exitCode = EXIT_USAGE;
} else if (!(await ensureBuilt(ROOT, localMachine.print))) {
  process.exitCode = EXIT_FAILED;
} else {
  process.exitCode = await runNode(process.execPath, [
    '--test',
    '--test-reporter=spec',
    `--test-concurrency=${TEST_CONCURRENCY}`,
    `--test-timeout=${PROCESS_MS_MAX}`,
    ...flags,
    // Files that are selected explicitly run separately, without sharding.
    ...(patterns.length > 0 ? files : shardTestFiles(files, join('dist', 'tests'), TEST_FILE_MS_MAX)),
  ]);
}
