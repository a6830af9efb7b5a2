import { parseArgs } from 'node:util';
import { ok, type Result, refused } from '../../src/base/result.ts';
import { chooseSeed, RERUN_OPTIONS, type RunRecord } from '../runner/rerun.ts';

export const USAGE = 'usage: npm run verify -- [--only NAME]… [--except NAME]… [--failed] [--fresh-seeds | --seed N]';

const NAMES = { type: 'string', multiple: true } as const;
const OPTIONS = { ...RERUN_OPTIONS, only: NAMES, except: NAMES } as const;

export interface VerifyFlags {
  readonly selected: readonly string[];
  readonly seed: number;
  readonly isRerun: boolean;
}

/** Selects from the `names` of all checks. `last` is the record of earlier runs. */
export function parseVerifyFlags(
  args: readonly string[],
  names: readonly string[],
  last: RunRecord | null,
): Result<VerifyFlags, string> {
  const flags = parseOptions(args);
  if (typeof flags === 'string') return refused(flags);
  const split = (lists: readonly string[]) => lists.flatMap((list) => list.split(','));
  const [only, except] = [split(flags.only ?? names), split(flags.except ?? [])];
  const unknown = [...only, ...except].find((name) => !names.includes(name));
  if (unknown !== undefined) return refused(`no check is called "${unknown}"; there are ${names.join(', ')}`);
  const isRerun = flags.failed === true;
  if (isRerun && last === null) return refused('--failed needs an earlier run in this clone');
  const seed = chooseSeed(flags, last);
  if (!seed.ok) return seed;
  const chosen = names.filter((name) => only.includes(name) && !except.includes(name));
  if (chosen.length === 0) return refused('--only and --except leave no check');
  return ok({
    selected: chosen.filter((name) => !isRerun || last?.unpassed.includes(name)),
    seed: seed.value,
    isRerun,
  });
}

function parseOptions(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: OPTIONS }).values;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
