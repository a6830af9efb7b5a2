import { type Mutant, mutant } from '../mutant.ts';
import {
  CORE_FILE,
  FOLLOWER_FILE,
  LEADER_FILE,
  PROGRESS_FILE,
  ROLE_MACHINE_FILE,
  SIM_DISK_FILE,
  SIM_PROCESS_FILE,
  SIM_SNAPSHOT_CHUNKS_FILE,
  SNAPSHOT_RECEIVER_FILE,
  SNAPSHOT_SENDER_FILE,
} from './sources.ts';

/** Mutants for data loss handling and snapshots. */

export const DATA_LOSS_MUTANTS: readonly Mutant[] = [
  mutant(
    'a recovering node votes',
    'known bug 30',
    ROLE_MACHINE_FILE,
    "CAUGHT_UP: 'follower',",
    "CAUGHT_UP: 'follower',\n        VOTE_GRANTED: voteTransition,",
  ),
  mutant(
    'a lost tail is forgotten at the start',
    'known bug 30',
    CORE_FILE,
    "if (recovering) return 'recovering';",
    '',
  ),
  mutant(
    'a leader does not see that a log was lost',
    'known bug 30',
    LEADER_FILE,
    'if (message.round > progress.matchRound && message.durableIndex < progress.matchIndex) {',
    'if (message.round < 0) {',
  ),
  mutant(
    'a snapshot is installed over a longer log',
    'paper §7',
    SNAPSHOT_RECEIVER_FILE,
    'if (head.index > core.commitIndex && termAt(core.log, head.index) !== head.term) return false;',
    'if (head.index >= 0) return false;',
  ),
  mutant(
    'a peer is not appended to any more after a snapshot',
    'known bug 31',
    PROGRESS_FILE,
    "(progress.state === 'snapshot' && matchIndex >= (progress.snapshot?.head.index ?? 0))",
    "(progress.state === 'snapshot' && matchIndex < 0)",
  ),
  {
    ...mutant(
      'a node stops recovering too soon',
      'known bug 30',
      FOLLOWER_FILE,
      'if (core.matched.index < index || core.durableIndex < index) return;',
      'if (core.matched.index + index < 1) return;',
    ),
    // At most one run in a hundred catches this, because the leader must disappear at exactly the right moment.
    script: 'test/raft/bugs-recovering.test.ts',
  },
  {
    name: 'a corrupt row is not detected',
    from: 'known bug 30',
    patches: [
      { file: SIM_DISK_FILE, find: '      throw new RowDamaged(index);\n', put: '' },
      {
        file: SIM_DISK_FILE,
        find: 'if (noticed.length === 0) return null;',
        put: 'if (noticed.length >= 0) return null;',
      },
    ],
  },
  {
    name: 'neither the chunks nor the assembled snapshot are verified',
    from: 'paper §7',
    patches: [
      {
        file: SIM_SNAPSHOT_CHUNKS_FILE,
        find: 'if (piece.offset !== kept.offset || !isWhole) return kept;',
        put: 'if (piece.offset !== kept.offset) return kept;',
      },
      { file: SIM_PROCESS_FILE, find: 'if (state.hash !== made.hash) {', put: 'if (Number.isNaN(state.hash)) {' },
    ],
  },
  mutant(
    'a heartbeat commits an entry without comparing its term',
    'found here: a log that went back',
    FOLLOWER_FILE,
    'commitTo(ctx, Math.min(message.commitIndex, matchedIndex(core, ctx.term)));',
    'commitTo(ctx, Math.min(message.commitIndex, core.log.lastIndex));',
  ),
  {
    ...mutant(
      'a log of the right length is accepted although it does not match the state',
      'found here: a log that went back',
      SIM_DISK_FILE,
      'if (this.termAt(this.state.index) !== this.state.term) {',
      'if (this.state.index > this.lastIndex) {',
    ),
    // The old log must end between two flushes of the state, which hardly ever happens by chance.
    script: 'test/sim/disk.test.ts',
  },
  {
    ...mutant(
      'a start compares only the lengths of log and state',
      'found here: a log that went back',
      'src/store/log/log-store.ts',
      'return log.termAt(appliedIndex) === end.term;',
      'return log.termAt(appliedIndex) !== undefined;',
    ),
    script: 'test/store/log/log-store.test.ts',
  },
  mutant(
    'a corrupt snapshot chunk is not requested again',
    'known bug 31',
    SNAPSHOT_RECEIVER_FILE,
    '  if (receiving.pendingWrites === 0) receiving.acceptedOffset = offset;\n  else receiving',
    '  receiving',
  ),
  // These need a member that was removed, re-added, and then lost its log back to the removal, which rarely happens by
  // chance.
  {
    ...mutant(
      'a recovering node is removed by an old configuration, and votes',
      'known bug 30',
      ROLE_MACHINE_FILE,
      "CAUGHT_UP: 'follower',\n",
      "CAUGHT_UP: 'follower',\n        REMOVED: 'removed',\n",
    ),
    script: 'test/raft/recovering-and-removed.test.ts',
  },
  {
    ...mutant(
      'a removed node does not detect that its log is incomplete',
      'known bug 30',
      ROLE_MACHINE_FILE,
      "READMITTED: 'learner',\n        LOG_LOST: 'recovering',\n",
      "READMITTED: 'learner',\n",
    ),
    script: 'test/raft/recovering-and-removed.test.ts',
  },
  {
    ...mutant(
      'a snapshot contains a configuration that is not committed',
      'paper §7',
      SNAPSHOT_SENDER_FILE,
      'configurationAt(ctx.core.configurations, head.index);',
      'configurationAt(ctx.core.configurations, head.index + Number.MAX_SAFE_INTEGER);',
    ),
    script: 'test/raft/bugs-rare-sequences.test.ts',
  },
  {
    ...mutant(
      'a transfer ends when another copy becomes the newest',
      'known bug 31',
      SNAPSHOT_SENDER_FILE,
      'if (piece === null) {',
      'if (piece === null || leading.snapshot?.snapshotId !== snapshotId) {',
    ),
    script: 'test/raft/bugs-snapshots.test.ts',
  },
  {
    ...mutant(
      'snapshot chunks count although the disk has not confirmed them',
      'known bug 31',
      SNAPSHOT_RECEIVER_FILE,
      'receiving.acceptedOffset = offset;',
      'receiving.acceptedOffset = receiving.writtenOffset;',
    ),
    script: 'test/raft/bugs-snapshots.test.ts',
  },
  {
    ...mutant(
      'a damaged snapshot is sent again and again',
      'known bug 31',
      SNAPSHOT_RECEIVER_FILE,
      'offset: 0, refused: true',
      'offset: 0',
    ),
    script: 'test/raft/bugs-snapshots.test.ts',
  },
  mutant(
    'a node that rejected a corrupt snapshot hangs',
    'known bug 31',
    SNAPSHOT_RECEIVER_FILE,
    '  core.receiving = null;\n  ctx.send(receiving.from',
    '  ctx.send(receiving.from',
  ),
  mutant(
    'a late acknowledgement hides that snapshot chunks are lost',
    'known bug 31',
    PROGRESS_FILE,
    "if (progress.state !== 'snapshot') progress.waitingSinceMs =",
    'progress.waitingSinceMs =',
  ),
];
