import { type Changes, isAffected } from '../runner/changes.ts';
import { isInSuite, listTierFiles } from '../runner/tiers.ts';
import { type Check, isFileArgument } from './checks.ts';

/** Returns the checks that the changes can affect, each with only its affected files. The static checks read all files. */
export const narrowChecks = (checks: readonly Check[], changes: Changes): readonly Check[] =>
  checks.flatMap((check): readonly Check[] => {
    const { lane, suite, command } = check;
    if (lane === 'static') return [check];
    // The runner of a suite selects its files itself.
    if (suite !== undefined)
      return listTierFiles().some((file) => isAffected(changes, file) && isInSuite(file, suite)) ? [check] : [];
    const [program, ...args] = command;
    const kept = args.filter((argument) => !isFileArgument(argument) || isAffected(changes, argument));
    return kept.some(isFileArgument) ? [{ ...check, command: [program, ...kept] }] : [];
  });
