import { type Mutant, mutant } from '../mutant.ts';
import { READ_INDEX_FILE, SIM_PROCESS_FILE } from './sources.ts';

/** Mutants for linearizable reads. */

export const READ_MUTANTS: readonly Mutant[] = [
  mutant(
    'a read before the first commit of the term',
    'known bug 18',
    READ_INDEX_FILE,
    ' || core.commitIndex < leading.termStartIndex) return;',
    ') return;',
  ),
  mutant(
    'a read without a round of heartbeats',
    'known bug 18',
    READ_INDEX_FILE,
    'if (isSoleVoter(core.voters, core.self)) for',
    'if (core.round >= 0) for',
  ),
  mutant(
    'a late response confirms a newer read',
    'known bug 19',
    READ_INDEX_FILE,
    'ackedRound ?? 0) >= round)',
    'ackedRound ?? 0) > 0)',
  ),
  {
    ...mutant(
      'a read joins a round that runs',
      'known bug 19',
      READ_INDEX_FILE,
      '  else leading.reads.waiting.push(incomingReads);',
      '  else if (leading.reads.confirming !== null) (leading.reads.confirming.batches as ReadIndexBatch[]).push(incomingReads);\n  else leading.reads.waiting.push(incomingReads);',
    ),
    // None of the first 600 seeds catches this.
    script: 'test/raft/bugs-reads.test.ts',
  },
  mutant(
    'a read shows a state that is not there yet',
    'known bug 18',
    SIM_PROCESS_FILE,
    'this.#readsReady.push({ index: effect.index, settle });',
    'this.#readsReady.push({ index: 0, settle });',
  ),
];
