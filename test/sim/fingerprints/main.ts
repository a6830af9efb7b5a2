/**
 * `npm run fingerprints`: prints a hash of what the nodes decide and send in each of some fixed simulations, or compares
 * those hashes with another commit. A refactoring must keep them all (docs/contributing/simulation.md).
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { parseOrPrintUsage } from '../../bench/options.ts';
import { ROOT } from '../../support/project-files.ts';
import { SIMULATIONS } from './simulations.ts';
import { type FingerprintLine, listDifferences, PRINT_PROGRAM, takeFingerprints } from './take-fingerprints.ts';

const USAGE = 'usage: npm run fingerprints -- [--against COMMIT] [--filter PART_OF_A_NAME]';
const NAME_WIDTH = Math.max(...Object.keys(SIMULATIONS).map((name) => name.length));

const existsInGit = (object: string): boolean =>
  spawnSync('git', ['cat-file', '-e', object], { cwd: ROOT }).status === 0;

const findFirstCommit = (): string =>
  execFileSync('git', ['log', '--diff-filter=A', '--format=%h', '--', PRINT_PROGRAM], { cwd: ROOT }).toString().trim();

function parseOptions(): { readonly against: string | undefined; readonly filter: string } {
  const { values } = parseArgs({ options: { against: { type: 'string' }, filter: { type: 'string', default: '' } } });
  const { against, filter } = values;
  if (!Object.keys(SIMULATIONS).some((name) => name.includes(filter)))
    throw new Error(
      `no simulation has "${filter}" in its name. The names are:\n${Object.keys(SIMULATIONS).join('\n')}`,
    );
  if (against !== undefined && !existsInGit(`${against}^{commit}`))
    throw new Error(`${against} is not a commit of this repository`);
  if (against !== undefined && !existsInGit(`${against}:${PRINT_PROGRAM}`))
    throw new Error(`${against} has no fingerprints. The oldest commit with them is ${findFirstCommit()}`);
  return { against, filter };
}

/** Writes the files of a commit into a folder. It gets its own packages only if they differ from the installed ones. */
function checkOut(commit: string, folder: string): void {
  const archive = join(folder, 'sources.tar');
  execFileSync('git', ['archive', '--output', archive, commit], { cwd: ROOT });
  execFileSync('tar', ['-xf', archive], { cwd: folder });
  const readLockfile = (root: string): string => readFileSync(join(root, 'package-lock.json'), 'utf8');
  if (readLockfile(folder) === readLockfile(ROOT))
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  else execFileSync('npm', ['ci', '--ignore-scripts', '--engine-strict=false', '--prefer-offline'], { cwd: folder });
}

const formatLine = ({ hash, name, figures }: FingerprintLine): string =>
  `${(hash ?? 'failed').padEnd(8)}  ${name.padEnd(NAME_WIDTH)}  ${figures}`.trimEnd();

/** Returns whether every simulation has passed. */
async function print(filter: string): Promise<boolean> {
  const lines = await takeFingerprints(ROOT, filter);
  for (const line of lines) console.log(formatLine(line));
  return lines.every(({ hash }) => hash !== null);
}

/** Prints the lines that differ, like `diff`. Returns whether none does. */
async function compare(commit: string, filter: string): Promise<boolean> {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-fingerprints-'));
  try {
    checkOut(commit, folder);
    const [before, after] = await Promise.all([takeFingerprints(folder, filter), takeFingerprints(ROOT, filter)]);
    const differences = listDifferences(before, after);
    for (const name of differences) {
      for (const line of before) if (line.name === name) console.log(`- ${formatLine(line)}`);
      for (const line of after) if (line.name === name) console.log(`+ ${formatLine(line)}`);
    }
    if (differences.length === 0)
      console.log(`The fingerprints are identical to ${commit} (${after.length} compared).`);
    else console.log(`The fingerprints of ${commit} (-) and the working tree (+) differ in ${differences.length}.`);
    return differences.length === 0;
  } finally {
    removeOwn(folder);
  }
}

const options = parseOrPrintUsage(parseOptions, USAGE);
if (options !== null) {
  const { against, filter } = options;
  const isOk = against === undefined ? await print(filter) : await compare(against, filter);
  process.exitCode = isOk ? 0 : 1;
}
