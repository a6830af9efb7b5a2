import { type NonVoterKind, SENDER_NODE } from '../../raft/types.ts';
import type { MemberResponse } from '../api/responses.ts';

/** An `xcron cluster` operation as the dashboard offers it: the request, and the texts of its confirmation dialog. */
export interface ClusterOperation {
  readonly verb: string;
  readonly input: Readonly<Record<string, unknown>>;
  /** The confirmation question, shown as the dialog title. */
  readonly title: string;
  /** The consequences of the operation, one sentence each. */
  readonly consequences: readonly string[];
  /** The label of the confirm button. The default is the title without its question mark. */
  readonly confirmLabel?: string;
  readonly danger?: true;
  /**
   * An override: if the node rejects the operation with `code`, the user can tick a checkbox with `label`, and the
   * operation is retried with `field` set to true.
   */
  readonly force?: { readonly code: string; readonly field: string; readonly label: string };
  readonly successMessage: string;
}

export const transferLeadership = (nodeId: string): ClusterOperation => ({
  verb: 'transfer',
  input: { node_id: nodeId },
  title: `Make ${nodeId} the leader?`,
  consequences: [
    `The current leader brings ${nodeId} up to date and then transfers leadership.`,
    'Writes are delayed by a few tens of milliseconds, but none are lost. No callback is sent twice.',
  ],
  successMessage: `${nodeId} is the leader.`,
});

export const drainNode = (nodeId: string): ClusterOperation => ({
  verb: 'drain',
  input: { node_id: nodeId },
  title: `Drain ${nodeId}?`,
  consequences: [
    `${nodeId} gets no new callbacks and cannot be the leader. If it is the leader now, another node takes over.`,
    'It finishes its in-flight callbacks. It stays a member and keeps its vote.',
  ],
  force: {
    code: 'would_leave_no_sender',
    field: 'accept_no_sender',
    label: 'Drain it anyway: all callbacks wait until a node can send them',
  },
  successMessage: `${nodeId} is drained.`,
});

export const undrainNode = (nodeId: string): ClusterOperation => ({
  verb: 'undrain',
  input: { node_id: nodeId },
  title: `Undrain ${nodeId}?`,
  consequences: [`${nodeId} resumes sending callbacks and may become the leader.`],
  successMessage: `${nodeId} is undrained.`,
});

export const promoteLearner = (nodeId: string): ClusterOperation => ({
  verb: 'promote',
  input: { node_id: nodeId },
  title: `Make ${nodeId} a voter?`,
  consequences: [`From then on, ${nodeId} counts toward the quorum. This only works once it is up to date.`],
  successMessage: `${nodeId} is a voter.`,
});

export const removeMember = ({ node_id: nodeId, kind }: MemberResponse): ClusterOperation => ({
  verb: 'remove',
  input: { node_id: nodeId },
  title: `Remove ${nodeId}?`,
  consequences: [
    `${nodeId} leaves the cluster and gets no more updates. Other nodes send the callbacks that it had claimed.`,
    ...(kind === 'voter' ? ['It is a voter, so it no longer counts toward the quorum.'] : []),
    'To rejoin, it has to be added again.',
  ],
  danger: true,
  force: {
    code: 'would_lose_majority',
    field: 'accept_lost_majority',
    label: 'Remove it anyway: nothing can be changed until enough voters are back',
  },
  successMessage: `${nodeId} is removed.`,
});

export const addMember = (nodeId: string, instance: string, kind: NonVoterKind): ClusterOperation => ({
  verb: 'add',
  input: { node_id: nodeId, instance, kind },
  title: `Add ${nodeId}?`,
  consequences: [
    kind === SENDER_NODE
      ? `${nodeId} gets a copy of the log and sends callbacks. It never votes.`
      : `${nodeId} gets a copy of the log, and becomes a voter automatically once it is up to date.`,
    'This is not necessary for an empty node that is started with --join.',
  ],
  successMessage: `${nodeId} is a member.`,
});

export const pauseScheduling: ClusterOperation = {
  verb: 'pause',
  input: {},
  title: 'Pause all scheduling?',
  consequences: [
    'No task in the whole cluster fires, and no run is retried, until you resume scheduling.',
    'You can still create and change tasks.',
  ],
  danger: true,
  successMessage: 'All scheduling is paused: nothing is sent.',
};

export const resumeScheduling: ClusterOperation = {
  verb: 'resume',
  input: {},
  title: 'Resume all scheduling?',
  consequences: [
    'Tasks fire again. If due times were missed, the misfire policy of each task decides which of them are sent. The others are listed in the Missed view of Runs.',
  ],
  successMessage: 'Scheduling is resumed.',
};

export const createSnapshot = (nodeId: string): ClusterOperation => ({
  verb: 'snapshot',
  input: { node_id: nodeId },
  title: `Create a snapshot on ${nodeId}?`,
  consequences: [
    `${nodeId} writes a copy of its state to its disk. Then it drops the log entries that the copy covers and that no other member needs.`,
    'Event consumers can then no longer read these older events from this node.',
  ],
  confirmLabel: 'Create the snapshot',
  successMessage: 'The snapshot is complete, and the log is compacted.',
});

export const LOG_LEVELS = ['error', 'warn', 'info', 'debug'] as const;

export const setLogLevel = (nodeId: string, level: string): ClusterOperation => ({
  verb: 'log-level',
  input: { node_id: nodeId, level },
  title: `Set the log level of ${nodeId} to ${level}?`,
  consequences: [`${nodeId} logs messages of level ${level} and above until it restarts.`],
  confirmLabel: `Set to ${level}`,
  successMessage: `The log level of ${nodeId} is ${level}.`,
});

export const setTrace = (nodeId: string, on: boolean): ClusterOperation => ({
  verb: 'trace',
  input: { node_id: nodeId, on },
  title: on ? `Trace consensus on ${nodeId}?` : `Stop tracing on ${nodeId}?`,
  consequences: on
    ? [
        `${nodeId} records the inputs and outputs of consensus in memory, for the debugger. This makes it slightly slower.`,
      ]
    : ['The recorded trace is deleted.'],
  confirmLabel: on ? 'Start tracing' : 'Stop tracing',
  successMessage: on ? `Tracing is on for ${nodeId}.` : `Tracing is off for ${nodeId}.`,
});
