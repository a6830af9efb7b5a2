import { type Mutant, mutant } from '../mutant.ts';
import { DURABILITY_WAIT_LINE, skipDurabilityWait } from './durability-wait.ts';
import { EFFECTS_FILE, FOLLOWER_FILE, LEADER_FILE, SIM_DISK_FILE, SIM_PROCESS_FILE } from './sources.ts';

/** Mutants for log replication, durability and commits. */

export const LOG_MUTANTS: readonly Mutant[] = [
  mutant(
    'entries are acknowledged before they are durable',
    'I1',
    EFFECTS_FILE,
    DURABILITY_WAIT_LINE,
    skipDurabilityWait('appended'),
  ),
  mutant(
    'a leader counts entries that are not on its own disk',
    'I1',
    LEADER_FILE,
    'if (voter === core.self) return durableIndex;',
    'if (voter === core.self) return core.log.lastIndex;',
  ),
  mutant(
    'old entries are committed by counting',
    'known bug 1',
    LEADER_FILE,
    'return reached >= leading.termStartIndex ? reached : 0;',
    'return reached;',
  ),
  mutant(
    'the log before an append is not compared',
    'paper §5.3',
    FOLLOWER_FILE,
    'termAt(core.log, prevIndex) !== prevTerm',
    'prevIndex > core.log.lastIndex',
  ),
  mutant(
    'a stale append truncates',
    'known bug 26',
    FOLLOWER_FILE,
    '  while (at < entries.length && termAt(core.log, prevIndex + 1 + at) === entries[at]?.term) at += 1;\n',
    '',
  ),
  mutant(
    'truncated entries still count as durable',
    'known bug 26',
    EFFECTS_FILE,
    '    core.durableIndex = Math.min(core.durableIndex, index - 1);\n',
    '',
  ),
  mutant(
    'a write from before a truncation confirms the entries after it',
    'known bug 26',
    EFFECTS_FILE,
    '    for (const persist of core.pendingWrites) persist.lastIndex = Math.min(persist.lastIndex, index - 1);\n',
    '',
  ),
  mutant(
    'entries are applied before they are on the disk of the node',
    'known bug 29',
    EFFECTS_FILE,
    'Math.min(core.commitIndex, core.durableIndex)',
    'core.commitIndex',
  ),
  mutant(
    'lost messages are not sent again',
    'known bug 31',
    LEADER_FILE,
    'if (progress.waitingSinceMs === null) return;',
    'if (progress.waitingSinceMs !== null) return;',
  ),
  mutant(
    'heartbeats hide a disk that stalls',
    'known bug 25',
    LEADER_FILE,
    'return oldest !== undefined && ',
    'return oldest === undefined && core.monotonicMs < 0 && 0 < ',
  ),
  {
    ...mutant(
      'an append commits entries that it did not compare',
      'known bug 26',
      FOLLOWER_FILE,
      'commitTo(ctx, Math.min(message.commitIndex, matchIndex));',
      'commitTo(ctx, Math.min(message.commitIndex, core.log.lastIndex));',
    ),
    // Random runs never catch this. After rejections, the leader sends an append that starts exactly at the conflict,
    // so no append ends before it.
    script: 'test/raft/bugs-commit.test.ts',
  },
  {
    name: 'a heartbeat commits entries that were never compared',
    from: 'known bug 26',
    patches: [
      {
        file: LEADER_FILE,
        find: 'const commitIndex = Math.min(progress.matchIndex, core.commitIndex);',
        put: 'const { commitIndex } = core;',
      },
      {
        file: FOLLOWER_FILE,
        find: 'commitTo(ctx, Math.min(message.commitIndex, matchedIndex(core, ctx.term)));',
        put: 'commitTo(ctx, Math.min(message.commitIndex, core.log.lastIndex));',
      },
    ],
  },
  {
    ...mutant(
      'an acknowledgement that was held back leaves in a later term',
      'I1',
      EFFECTS_FILE,
      'if (message.term === this.term) this.#messages.push(message);',
      'this.#messages.push(message);',
    ),
    script: 'test/raft/bugs-rare-sequences.test.ts',
  },
  mutant(
    'entries that a turn appended and truncated again are still written',
    'known bug 26',
    EFFECTS_FILE,
    '    if (kept >= 0) this.#entries.length = kept;\n',
    '',
  ),
  mutant(
    'acknowledgements of non-voters are counted',
    'known bug 10',
    LEADER_FILE,
    'const reached = quorumIndex(core.voters, (voter) => {',
    'const incoming = [...new Set([...core.voters.incoming, ...leading.peers.keys()])];\n  const reached = quorumIndex({ ...core.voters, incoming }, (voter) => {',
  ),
  mutant(
    'a proposal is recognised by its index alone',
    'known bug 22',
    SIM_PROCESS_FILE,
    'settle(term === entry.term ?',
    'settle(term > 0 ?',
  ),
  mutant(
    'a node keeps running after a failed write',
    'known bug 24',
    SIM_PROCESS_FILE,
    'if (!this.#host.disk.write(write, done)) this.#world.failed(this.#host);',
    'if (!this.#host.disk.write(write, done)) done();',
  ),
  mutant(
    'an entry is applied twice: its index is not written with the state',
    'known bug 29',
    SIM_DISK_FILE,
    '    this.state = state;\n  }\n\n  compact',
    '    this.state = { ...state, index: Math.max(this.base.index, state.index - 1) };\n  }\n\n  compact',
  ),
  {
    ...mutant(
      'a peer whose log contradicts the base is probed forever',
      'known bug 31',
      LEADER_FILE,
      'index >= core.log.base.index; steps += 1',
      'index > core.log.base.index; steps += 1',
    ),
    // This needs a conflict within a few entries of the log's base. About 600 runs had none.
    script: 'test/raft/scripts.test.ts',
  },
];
