/**
 * The two tiers of tests. A file named `*.full.test.ts` is slow, or needs Linux or a system program. Every other file
 * needs only Node and a shell. Only the name decides, so `npm test` runs the same files on every machine.
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SYSTEM_TOOLS, type SystemTool } from '../../ops/tools/system-tools.ts';
import { listImportedFiles } from './dependencies.ts';

export const FULL_TIER_SUFFIX = '.full.test.ts';
export const isInFullTier = (path: string): boolean => path.endsWith(FULL_TIER_SUFFIX);

/** The folders of `test/` whose tests cover the tools that build and check xcron. */
export const TOOL_FOLDERS = ['bench', 'faults', 'ops', 'runner', 'verify'];
/** These tests are in neither tier. `npm run verify` runs them. */
export const isCheck = (path: string): boolean =>
  ['checks', 'lint', ...TOOL_FOLDERS].some((folder) => path.startsWith(`test/${folder}/`));

/** `full` is both tiers, `full-only` is what `quick` leaves out, and `thorough` is the randomized tests of both. */
export type Suite = 'quick' | 'full' | 'full-only' | 'thorough';

/** A file declares randomized tests itself, or through a contract suite. */
const RANDOMIZED_IMPORT = /\/randomized\.ts'|\/contract\//;

export function isInSuite(path: string, suite: Suite): boolean {
  if (suite === 'thorough') return RANDOMIZED_IMPORT.test(readFileSync(path, 'utf8'));
  return suite === 'full' || isInFullTier(path) === (suite === 'full-only');
}

/** Returns the test files of both tiers. */
export const listTierFiles = (): readonly string[] =>
  globSync(join('test', '**', '*.test.ts')).filter((path) => !isCheck(path));

/** A file that runs a system program names its command in a line comment, after `@needs`. */
const NEEDS = /^\/\/ @needs (.+)$/gm;

/** Returns the programs that these files, and the test code that they import, declare. */
export function findNeededTools(files: readonly string[]): readonly SystemTool[] {
  const tools = new Set<SystemTool>();
  for (const file of listImportedFiles(files))
    for (const [, command] of readFileSync(file, 'utf8').matchAll(NEEDS)) {
      const tool = SYSTEM_TOOLS.find((one) => one.command === command);
      if (tool === undefined) throw new Error(`${file} needs "${command}", which is not in SYSTEM_TOOLS`);
      tools.add(tool);
    }
  return [...tools];
}
