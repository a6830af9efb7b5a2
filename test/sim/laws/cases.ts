/** Lists the laws, draws a case of a law from a seed, and judges it. */
import * as fc from 'fast-check';
import { hashText, mix } from '../../../src/sim/hash.ts';
import { ACCOUNT_LAWS } from './families/accounts.ts';
import { ADVICE_LAWS } from './families/advice.ts';
import { CHAIN_LAWS } from './families/chains.ts';
import { DEPENDENCY_LAWS } from './families/dependencies.ts';
import { DRY_RUN_LAWS } from './families/dry-runs.ts';
import { EDIT_LAWS } from './families/edits.ts';
import { JOB_LAWS } from './families/jobs.ts';
import { LIMIT_LAWS } from './families/limits.ts';
import { SETTING_LAWS } from './families/settings.ts';
import { TASK_FILE_LAWS } from './families/task-files.ts';
import { ExcusedError, type Law, namesOf, Trial } from './law.ts';
import { anyScenario, type Scenario } from './scenario.ts';
import { TooExpensiveError } from './world/world.ts';

const LAWS = {
  ...SETTING_LAWS,
  ...EDIT_LAWS,
  ...DRY_RUN_LAWS,
  ...DEPENDENCY_LAWS,
  ...CHAIN_LAWS,
  ...ADVICE_LAWS,
  ...JOB_LAWS,
  ...LIMIT_LAWS,
  ...ACCOUNT_LAWS,
  ...TASK_FILE_LAWS,
} satisfies Record<string, Law>;

export type LawName = keyof typeof LAWS;

export const LAW_NAMES = namesOf(LAWS);

/** Everything that a check depends on. It is plain JSON, so that a replay command can hold it. */
export interface Case {
  readonly law: LawName;
  readonly choice?: unknown;
  readonly scenario: Scenario;
}

export type Verdict =
  { readonly kind: 'holds' | 'excused' | 'too expensive' } | { readonly kind: 'broken'; readonly message: string };

export function narrowCase(given: Case): Case {
  const { narrow }: Law = LAWS[given.law];
  return narrow === undefined ? given : { ...given, scenario: narrow(given.scenario) };
}

/** Each law gets another scenario from the same seed. */
export async function drawCase(law: LawName, seed: number): Promise<Case> {
  const { choices = fc.constant(undefined) }: Law = LAWS[law];
  const cases = fc.record({ law: fc.constant(law), choice: choices, scenario: anyScenario });
  const [drawn] = await fc.sample(fc.noBias(cases), { seed: mix(hashText(law), seed), numRuns: 1 });
  return narrowCase(drawn as Case);
}

/** `print` gets a description of each world. */
export async function judgeCase({ law, choice, scenario }: Case, print?: (text: string) => void): Promise<Verdict> {
  const { check }: Law = LAWS[law];
  try {
    await check(new Trial(scenario, print), choice);
    return { kind: 'holds' };
  } catch (error) {
    if (error instanceof ExcusedError) return { kind: 'excused' };
    if (error instanceof TooExpensiveError) return { kind: 'too expensive' };
    const { name, message, stack = message } = error as Error;
    return { kind: 'broken', message: name === 'AssertionError' ? message : stack };
  }
}

export const formatReplayCommand = (given: Case): string => `npm run sim -- --laws --case '${JSON.stringify(given)}'`;
