/**
 * The files that mutants patch. Most belong to the Raft core. Bugs in the driver around the core are patched into the
 * simulator's own simplified driver.
 */
export const CONF_CHANGE_FILE = 'src/raft/conf-change.ts';
export const CORE_FILE = 'src/raft/core.ts';
export const SIM_DISK_FILE = 'src/sim/disk.ts';
export const ELECTION_FILE = 'src/raft/election.ts';
export const FOLLOWER_FILE = 'src/raft/follower.ts';
export const MEMBERSHIP_FILE = 'src/raft/membership.ts';
export const SIM_SNAPSHOT_CHUNKS_FILE = 'src/sim/snapshot-pieces.ts';
export const SIM_PROCESS_FILE = 'src/sim/raft-process.ts';
export const PROGRESS_FILE = 'src/raft/progress.ts';
export const QUORUM_FILE = 'src/raft/quorum.ts';
export const READ_INDEX_FILE = 'src/raft/read-index.ts';
export const SNAPSHOT_RECEIVER_FILE = 'src/raft/snapshot-receiver.ts';
export const LEADER_FILE = 'src/raft/leader.ts';
export const ROLE_MACHINE_FILE = 'machines/raft-role.ts';
export const SNAPSHOT_SENDER_FILE = 'src/raft/snapshot-sender.ts';
export const STEP_FILE = 'src/raft/step.ts';
export const TRANSFER_FILE = 'src/raft/leadership-transfer.ts';
export const EFFECTS_FILE = 'src/raft/effects.ts';
