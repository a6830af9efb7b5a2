import { type Mutant, mutant } from '../mutant.ts';
import { CONF_CHANGE_FILE, CORE_FILE, EFFECTS_FILE, LEADER_FILE, QUORUM_FILE, ROLE_MACHINE_FILE } from './sources.ts';

/** Mutants for membership changes. */

export const MEMBERSHIP_MUTANTS: readonly Mutant[] = [
  mutant(
    'the members change before the term’s first commit',
    'known bug 5',
    CONF_CHANGE_FILE,
    'if (core.commitIndex < leading.termStartIndex) return',
    'if (core.commitIndex < 0 && leading.termStartIndex > 0) return',
  ),
  mutant(
    'two changes at once',
    'thesis §4.1',
    CONF_CHANGE_FILE,
    'if (isChangingMembers(core)) return',
    'if (isChangingMembers(core) && core.round < 0) return',
  ),
  mutant(
    'the quorum switches late',
    'known bug 6',
    EFFECTS_FILE,
    'core.voters = voterSetsOf(configuration);',
    'core.voters = voterSetsOf(core.configurations.at(-2)?.configuration ?? configuration);',
  ),
  mutant(
    'a truncated configuration stays in force',
    'known bug 7',
    EFFECTS_FILE,
    '      this.#activateConfiguration(before?.configuration ?? { members: [] }, before?.index ?? 0);\n',
    '',
  ),
  mutant(
    'a node that starts takes the oldest configuration',
    'known bug 9',
    CORE_FILE,
    'const configuration = start.configurations.at(-1)?.configuration',
    'const configuration = start.configurations.at(0)?.configuration',
  ),
  {
    name: 'one majority is enough while the configuration is joint',
    from: 'paper §6',
    patches: [
      {
        file: QUORUM_FILE,
        find: 'hasMajority(incoming, has) && (outgoing === null || hasMajority(outgoing, has));',
        put: 'hasMajority(incoming, has) && outgoing !== undefined;',
      },
      {
        file: QUORUM_FILE,
        find: 'return outgoing === null ? newer : Math.min(newer, majorityIndex(outgoing, reached));',
        put: 'return outgoing === undefined ? 0 : newer;',
      },
    ],
  },
  mutant(
    'a removed leader counts itself',
    'known bug 11',
    LEADER_FILE,
    'const reached = quorumIndex(core.voters, (voter) => {',
    'const incoming = [...new Set([...core.voters.incoming, core.self])];\n  const reached = quorumIndex({ ...core.voters, incoming }, (voter) => {',
  ),
  mutant(
    'a removed leader stays',
    'known bug 11',
    CONF_CHANGE_FILE,
    'if (wasMember) ctx.removed = true;',
    'if (wasMember && core.leading === null) ctx.removed = true;',
  ),
  mutant(
    'a wiped voter comes back under its old instance',
    'known bug 32',
    'src/sim/world.ts',
    '    host.instance = nextInstance(host.instance);\n',
    '',
  ),
  {
    ...mutant(
      'a node that was removed and added again refuses its vote',
      'known bug 12',
      ROLE_MACHINE_FILE,
      'VOTE_GRANTED: voteTransition,\n      },\n    },\n  },\n});',
      '},\n    },\n  },\n});',
    ),
    script: 'test/raft/readded-member.test.ts',
  },
  mutant(
    'a removed node does not detect that it was added again',
    'known bug 14',
    ROLE_MACHINE_FILE,
    "        READMITTED: 'learner',\n",
    '',
  ),
  {
    ...mutant(
      'a learner that is not running is promoted',
      'thesis §4.2.1',
      CONF_CHANGE_FILE,
      "if (kind !== 'learner' || !hasCaughtUp(core, leading, nodeId)) continue;",
      "if (kind !== 'learner') continue;",
    ),
    // The cluster merely waits for that learner, and in a random run every node eventually comes back.
    script: 'test/raft/edge-cases.test.ts',
  },
];
