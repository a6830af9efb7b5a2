import type { Mutant } from './mutant.ts';
import { ELECTION_MUTANTS } from './mutants/elections.ts';
import { LOG_MUTANTS } from './mutants/logs.ts';
import { DATA_LOSS_MUTANTS } from './mutants/losses.ts';
import { MEMBERSHIP_MUTANTS } from './mutants/members.ts';
import { READ_MUTANTS } from './mutants/reads.ts';

/**
 * Bugs that other Raft implementations had, and some that the paper warns about. They test the simulator, which should
 * catch all of them.
 */
export const MUTANTS: readonly Mutant[] = [
  ...ELECTION_MUTANTS,
  ...LOG_MUTANTS,
  ...MEMBERSHIP_MUTANTS,
  ...READ_MUTANTS,
  ...DATA_LOSS_MUTANTS,
];
