/**
 * The two tiers of tests. A file named `*.full.test.ts` is slow, or needs Linux or a system program. Every other file
 * needs only Node and a shell.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SYSTEM_TOOLS, type SystemTool } from '../../ops/tools/system-tools.ts';
import { parseImports } from '../lint/source-code.ts';

export const FULL_TIER_SUFFIX = '.full.test.ts';
export const isInFullTier = (path: string): boolean => path.endsWith(FULL_TIER_SUFFIX);

/** The folders of `test/` whose tests cover the tools that build and check xcron. */
export const TOOL_FOLDERS = ['bench', 'faults', 'ops', 'runner', 'verify'];
/** These tests are in neither tier. `npm run verify` runs them. */
export const isCheck = (path: string): boolean =>
  ['checks', 'lint', ...TOOL_FOLDERS].some((folder) => path.startsWith(`test/${folder}/`));

/** A file that runs a system program names its command in a line comment, after `@needs`. */
const NEEDS = /^\/\/ @needs (.+)$/gm;
const PRODUCT_CODE = /^(?:src|machines)\//;

/** Returns the programs that these files, and the test code that they import, declare. */
export function findNeededTools(files: readonly string[]): readonly SystemTool[] {
  const tools = new Set<SystemTool>();
  const reached = new Set(files);
  for (const file of reached) {
    const source = readFileSync(file, 'utf8');
    for (const [, command] of source.matchAll(NEEDS)) {
      const tool = SYSTEM_TOOLS.find((one) => one.command === command);
      if (tool === undefined) throw new Error(`${file} needs "${command}", which is not in SYSTEM_TOOLS`);
      tools.add(tool);
    }
    for (const { specifier, typeOnly } of parseImports(source)) {
      const imported = join(dirname(file), specifier);
      if (specifier.startsWith('.') && !typeOnly && !PRODUCT_CODE.test(imported)) reached.add(imported);
    }
  }
  return [...tools];
}
