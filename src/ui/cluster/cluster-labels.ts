import { formatWholeSeconds } from '../../lib/text/format-duration.ts';
import type { MemberChange } from '../../tasks/cluster/cluster-history.ts';
import type { ClusterHistoryResponse, ClusterResponse, MemberResponse, Target } from '../api/responses.ts';
import type { LiveEvent } from '../live/live-events.ts';
import { describeFailureReason } from '../runs/run-labels.ts';
import { formatTargetName } from './target-labels.ts';

/** The short label of a live event, and the tone to show it in. */
interface EventLabel {
  readonly label: string;
  readonly tone: 'good' | 'bad' | 'warn' | 'accent' | 'idle';
}

const text = (value: unknown): string => (typeof value === 'string' || typeof value === 'number' ? String(value) : '');

/** The events that have only one wording. A name in braces stands for that field of the event. */
const LABEL_TEMPLATES: Readonly<Record<string, EventLabel>> = {
  TaskCreated: { label: 'created', tone: 'accent' },
  TaskUpdated: { label: 'updated', tone: 'accent' },
  TaskResumed: { label: 'resumed', tone: 'accent' },
  TaskCancelled: { label: 'cancelled', tone: 'idle' },
  TaskRemoved: { label: 'deleted after its retention period', tone: 'idle' },
  RunsReplaced: { label: 'runs for the previous due time will not be retried', tone: 'idle' },
  DueTimeHurried: { label: 'the waiting run is being sent now', tone: 'accent' },
  DueTimesSkipped: { label: 'due times did not run', tone: 'warn' },
  ExecutionsWithdrawn: { label: 'early claims were withdrawn', tone: 'idle' },
  SuccessMissed: { label: 'no run succeeded before the success deadline', tone: 'bad' },
  HistoryPruned: { label: 'old runs were deleted', tone: 'idle' },
  TaskReplanned: { label: 'the next run was recalculated', tone: 'idle' },
  SchedulingPaused: { label: 'all scheduling was paused', tone: 'warn' },
  SchedulingResumed: { label: 'all scheduling was resumed', tone: 'accent' },
  MembersChanged: { label: 'the members changed', tone: 'accent' },
  ExecutionRequested: { label: 'run {run} was started manually', tone: 'accent' },
  ExecutionOpened: { label: 'run {run} is due and waits for its upstream tasks', tone: 'idle' },
  ExecutionRevived: { label: 'run {run} is being retried', tone: 'accent' },
  ExecutionClaimed: { label: 'run {run} is due and was claimed by {node_id}', tone: 'idle' },
  AttemptClaimed: { label: 'attempt {attempt} of run {run} was claimed by {node_id}', tone: 'idle' },
  ExecutionDoubted: { label: 'run {run}: it is unknown whether the callback arrived', tone: 'bad' },
  AttemptLost: {
    label: 'attempt {attempt} of run {run} was lost because its node exited or was unreachable',
    tone: 'warn',
  },
  AttemptWithheld: { label: 'attempt {attempt} of run {run} was not sent, because the task changed', tone: 'idle' },
  RunPutOff: { label: 'a missed run is postponed until {until}, after the excluded days', tone: 'idle' },
  ClockJumped: { label: 'the clock jumped from {from} to {to}', tone: 'warn' },
  NodeStarted: { label: '{node_id} started', tone: 'accent' },
  LeaderElected: { label: '{node_id} became the leader', tone: 'accent' },
  NodeDrained: { label: '{node_id} was drained', tone: 'warn' },
  NodeUndrained: { label: '{node_id} was undrained', tone: 'accent' },
  LimitSet: { label: 'the limit {name} was set', tone: 'accent' },
  LimitRemoved: { label: 'the limit {name} was removed', tone: 'accent' },
  CalendarSet: { label: 'the calendar {name} was set', tone: 'accent' },
  CalendarRemoved: { label: 'the calendar {name} was removed', tone: 'accent' },
  TokenCreated: { label: 'the token {name} was created', tone: 'accent' },
  TokenRevoked: { label: 'the token {name} was revoked', tone: 'accent' },
  TermStarted: { label: 'a leader was elected for term {term}', tone: 'accent' },
  gap: { label: 'some events are missing', tone: 'warn' },
};

/** `response` replaces the status of the event, which for a job is a detail of the worker protocol. */
export function describeEvent(event: LiveEvent, response = text(event.status)): EventLabel {
  const field = (name: string): string => text(event[name]);
  const run = `run ${field('run')}`;
  const showsError = field('error') !== '' && (event.error !== 'job_failed' || response === '');
  const reason = showsError ? describeFailureReason(field('error')) : response;
  const suffix = reason === '' ? '' : `: ${reason}`;
  const template = LABEL_TEMPLATES[event.kind];
  if (template !== undefined)
    return { ...template, label: template.label.replace(/\{(\w+)\}/g, (_, name: string) => field(name)) };
  switch (event.kind) {
    case 'TaskPaused':
      return { label: event.reason === 'gone' ? 'paused: its target returned 410' : 'paused', tone: 'warn' };
    case 'UpstreamChecked':
      return event.released === true
        ? { label: `${run} was released, because its upstream tasks have succeeded`, tone: 'accent' }
        : { label: `the upstream tasks of ${run} were checked`, tone: 'idle' };
    case 'ExecutionSucceeded':
      return { label: `${run} succeeded${suffix}`, tone: 'good' };
    case 'AttemptFailed':
      return { label: `attempt ${field('attempt')} of ${run} failed${suffix}`, tone: 'warn' };
    case 'ExecutionFailed':
      return { label: `${run} failed permanently${suffix}`, tone: 'bad' };
    case 'JobAwaited':
      return {
        label: `${run} is running at its target${field('progress') && `: ${field('progress')} %`}`,
        tone: 'accent',
      };
    case 'MembersRecorded':
      return { label: describeMemberChanges(event), tone: 'accent' };
    case 'TargetSet': {
      if ('health_check' in event) return { label: `a health check of ${field('target')} was changed`, tone: 'accent' };
      return { label: `the concurrency limit of ${field('target')} was set`, tone: 'accent' };
    }
    case 'TargetsChanged':
      return describeTargetChanges(event);
    case 'OperationRequested':
      return { label: `requested: ${field('operation').replaceAll('-', ' ')}`, tone: 'idle' };
    case 'OperationEnded':
      return describeOperationEnd(field('operation'), field('outcome'), field('reason'));
    default:
      return { label: event.kind, tone: 'idle' };
  }
}

function describeOperationEnd(operation: string, outcome: string, reason: string): EventLabel {
  const what = operation.replaceAll('-', ' ');
  if (outcome === 'done') return { label: `${what}: done`, tone: 'idle' };
  return outcome === 'refused'
    ? { label: `${what} was rejected: ${reason}`, tone: 'warn' }
    : { label: `${what}: the outcome is unknown`, tone: 'warn' };
}

const MEMBER_CHANGE_LABELS: Readonly<Record<MemberChange['change'], string>> = {
  known: 'is a member',
  joined: 'joined',
  returned: 'rejoined with a new data directory',
  promoted: 'became a voter',
  removed: 'was removed',
  stopped: 'was stopped',
  silent: 'is unreachable',
  answers: 'is reachable again',
};

type MemberChangeResponse = Pick<MemberChange, 'change'> & { readonly node_id: string };

const describeMemberChanges = ({ changes = [] }: LiveEvent): string =>
  `members: ${(changes as readonly MemberChangeResponse[]).map(({ node_id, change }) => `${node_id} ${MEMBER_CHANGE_LABELS[change]}`).join(', ')}`;

/** Names only the first target of each group. The Targets page lists all targets that are down. */
function describeTargetChanges({ down = [], back = [] }: LiveEvent): EventLabel {
  const summarize = (targets: unknown, one: string, many: string): readonly string[] => {
    const [first, ...others] = targets as readonly Target[];
    if (first === undefined) return [];
    return [`${formatTargetName(first)} ${others.length === 0 ? one : `and ${others.length} more ${many}`}`];
  };
  const downLabels = summarize(down, 'is down', 'are down');
  const label = [...downLabels, ...summarize(back, 'has recovered', 'have recovered')].join('; ');
  return { label, tone: downLabels.length > 0 ? 'bad' : 'good' };
}

export const RECENT_EVENTS_MAX = 20;
export const EVENT_RENDER_INTERVAL_MS = 200;

/** Prepends new events, newest first, and keeps at most RECENT_EVENTS_MAX. */
export function prependEvents(newest: readonly LiveEvent[], before: readonly LiveEvent[]): readonly LiveEvent[] {
  return [...newest.toReversed(), ...before].slice(0, RECENT_EVENTS_MAX);
}

/**
 * Formats a member's replication lag. Only the leader knows the lag and broadcasts it once per second, so on other
 * nodes the number is an upper bound. The lag of an unresponsive member is unknown.
 */
export function formatReplicationLag(
  { commit_index, role: localRole }: Pick<ClusterResponse, 'commit_index' | 'role'>,
  { match_index, role, alive }: Pick<MemberResponse, 'match_index' | 'role' | 'alive'>,
): string {
  if (!alive) return 'unknown';
  if (match_index === null) return '–';
  const behind = commit_index - match_index;
  return behind <= 0 || role === 'leader'
    ? 'up to date'
    : `${localRole === 'leader' ? '' : 'up to '}${behind} ${behind === 1 ? 'entry' : 'entries'}`;
}

/** Formats the time since the last contact with a member. A node that has no leader does not know this time. */
export function formatLastContact({ lag_ms, alive }: Pick<MemberResponse, 'lag_ms' | 'alive'>): string {
  if (lag_ms === null) return alive ? '–' : 'unknown';
  return lag_ms < 1_000 ? `${lag_ms} ms ago` : `${formatWholeSeconds(lag_ms)} ago`;
}

/**
 * A member is reported as unreachable only after this long without contact, because it may only have been busy for a
 * moment.
 */
const UNRESPONSIVE_AFTER_MS = 2_000;

export const listUnresponsiveNodeIds = (
  members: readonly Pick<MemberResponse, 'node_id' | 'alive' | 'lag_ms'>[],
): readonly string[] =>
  members
    .filter(({ alive, lag_ms }) => !alive && (lag_ms === null || lag_ms >= UNRESPONSIVE_AFTER_MS))
    .map(({ node_id }) => node_id);

/** Describes how many more voters may fail. Only voters count toward the quorum; other members only send callbacks. */
export function describeFaultTolerance(members: readonly Pick<MemberResponse, 'kind' | 'alive'>[]): string {
  const voters = members.filter(({ kind }) => kind === 'voter');
  const aliveCount = voters.filter(({ alive }) => alive).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  const spare = aliveCount - quorum;
  return `Other nodes send its callbacks. ${aliveCount} of ${voters.length} voters are reachable, and the quorum is ${quorum}: ${
    spare <= 0 ? 'if one more fails, no task fires' : `${spare} more may fail`
  }.`;
}

/** Nodes retain election traces for a week (`ELECTION_HISTORY_RETENTION_MS`). */
const ELECTION_RETENTION_MS = 7 * 24 * 3_600_000;

/**
 * Whether the nodes may still have the trace of this history item. Admin operations and the initial members have no
 * trace steps.
 */
export const canReplay = ({ kind, at }: ClusterHistoryResponse['items'][number], nowMs: number): boolean =>
  kind !== 'operation' && kind !== 'member_known' && nowMs - Date.parse(at) < ELECTION_RETENTION_MS;

const RECENT_INTERRUPTION_MS = 3_600_000;

/**
 * Returns the downtimes and leader changes of the last hour, newest first. The first election after a start is not a
 * change.
 */
export const findRecentInterruptions = (
  items: ClusterHistoryResponse['items'],
  nowMs: number,
): ClusterHistoryResponse['items'] =>
  items.filter(
    ({ kind, cause, at, downtime }) =>
      (downtime !== undefined || (kind === 'leader_elected' && cause !== 'none_known')) &&
      nowMs - Date.parse(at) < RECENT_INTERRUPTION_MS,
  );
