import { parseArgs } from 'node:util';
import { ok, type Result, refused } from '../../src/lib/base/result.ts';
import { chooseSeed, RERUN_OPTIONS, type RunRecord } from '../runner/rerun.ts';
import { CHECK_SETS, type Check } from './checks.ts';

export const USAGE =
  'usage: npm run verify -- [--set ci|release] [--only NAME]… [--except NAME]… [--since COMMIT | --failed | --record] [--fresh-seeds | --seed N]';

const NAMES = { type: 'string', multiple: true } as const;
const OPTIONS = {
  ...RERUN_OPTIONS,
  set: { type: 'string' },
  only: NAMES,
  except: NAMES,
  record: { type: 'boolean' },
} as const;

export interface VerifyFlags {
  readonly selected: readonly string[];
  readonly seed: number;
  readonly isRerun: boolean;
  readonly isRecording: boolean;
  readonly since: string | undefined;
}

/** Selects from all `checks`. `last` is the record of earlier runs. */
export function parseVerifyFlags(
  args: readonly string[],
  checks: readonly Pick<Check, 'name' | 'set'>[],
  last: RunRecord | null,
): Result<VerifyFlags, string> {
  const flags = parseOptions(args);
  if (typeof flags === 'string') return refused(flags);
  if (flags.set !== undefined && !CHECK_SETS.some((set) => set === flags.set))
    return refused(`no set is called "${flags.set}"; there are ${CHECK_SETS.join(', ')}`);
  const names = checks.map(({ name }) => name);
  const split = (lists: readonly string[]) => lists.flatMap((list) => list.split(','));
  const only = split(flags.only ?? names);
  const except = split(flags.except ?? []);
  const unknown = [...only, ...except].find((name) => !names.includes(name));
  if (unknown !== undefined) return refused(`no check is called "${unknown}"; there are ${names.join(', ')}`);
  const { failed: isRerun = false, record: isRecording = false, since } = flags;
  if ([since !== undefined, isRerun, isRecording].filter(Boolean).length > 1)
    return refused('use only one of --since, --failed and --record');
  if (isRerun && last === null) return refused('--failed needs an earlier run in this clone');
  const seed = chooseSeed(flags, last);
  if (!seed.ok) return seed;
  // `--since` stands in for CI, unless the flags name other checks.
  const wanted = flags.set ?? (since !== undefined && flags.only === undefined ? 'ci' : undefined);
  const chosen = checks
    .filter(({ name, set }) => set === (wanted ?? set) && only.includes(name) && !except.includes(name))
    .map(({ name }) => name);
  if (chosen.length === 0) return refused('--set, --only and --except leave no check');
  return ok({
    selected: chosen.filter((name) => !isRerun || last?.unpassed.includes(name)),
    seed: seed.value,
    isRerun,
    isRecording,
    since,
  });
}

function parseOptions(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: OPTIONS }).values;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
