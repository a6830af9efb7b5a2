import type { MemberChange } from '../../tasks/cluster-history.ts';
import type { ClusterAnswer, HistoryAnswer, MemberAnswer, TargetAnswer } from '../api/answers.ts';
import type { LiveEvent } from '../live/live-events.ts';
import { isolated } from '../parts/names.ts';
import { durationInWords } from '../parts/relative-time.ts';
import { groupReasonInWords } from '../tasks/run-words.ts';
import { targetName } from './target-words.ts';

/** One event, described in a few words. */
interface EventWords {
  readonly words: string;
  readonly tone: 'good' | 'bad' | 'warn' | 'accent' | 'idle';
}

const text = (value: unknown): string => (typeof value === 'string' || typeof value === 'number' ? String(value) : '');

export function eventInWords(event: LiveEvent): EventWords {
  const of = (name: string): string => text(event[name]);
  const run = `run ${of('run')}`;
  const reason = groupReasonInWords(of('error') || of('status'));
  switch (event.kind) {
    case 'TaskCreated':
      return { words: named('created', event), tone: 'accent' };
    case 'TaskUpdated':
      return { words: named('changed', event), tone: 'accent' };
    case 'TaskPaused':
      return { words: event.reason === 'gone' ? 'paused: its target answered 410' : 'paused', tone: 'warn' };
    case 'TaskResumed':
      return { words: 'resumed', tone: 'accent' };
    case 'TaskCancelled':
      return { words: 'cancelled', tone: 'idle' };
    case 'TaskRemoved':
      return { words: 'deleted after its retention time', tone: 'idle' };
    case 'ExecutionRequested':
      return { words: `${run} was started by hand`, tone: 'accent' };
    case 'ExecutionRevived':
      return { words: `${run} is tried again`, tone: 'accent' };
    case 'RunsReplaced':
      return { words: 'runs for the time before are not tried again', tone: 'idle' };
    case 'DueTimeHurried':
      return { words: 'what was due and waited is sent now', tone: 'accent' };
    case 'DueTimesSkipped':
      return { words: 'due times were skipped', tone: 'warn' };
    case 'ExecutionClaimed':
      return { words: `${run} is due and sent by ${of('node_id')}`, tone: 'idle' };
    case 'AttemptClaimed':
      return { words: `attempt ${of('attempt')} of ${run} is sent by ${of('node_id')}`, tone: 'idle' };
    case 'ExecutionSucceeded':
      return { words: `${run} succeeded: ${of('status')}`, tone: 'good' };
    case 'AttemptFailed':
      return { words: `attempt ${of('attempt')} of ${run} failed: ${reason}`, tone: 'warn' };
    case 'ExecutionFailed':
      return { words: `${run} failed for good: ${reason}`, tone: 'bad' };
    case 'ExecutionDoubted':
      return { words: `${run}: it is unknown whether the callback arrived`, tone: 'bad' };
    case 'JobAwaited':
      return { words: `${run} is running at its target${of('progress') && `: ${of('progress')} %`}`, tone: 'accent' };
    case 'AttemptLost':
      return { words: `attempt ${of('attempt')} of ${run} was lost with its node`, tone: 'warn' };
    case 'AttemptWithheld':
      return { words: `attempt ${of('attempt')} of ${run} was not sent, because the task changed`, tone: 'idle' };
    case 'ExecutionsWithdrawn':
      return { words: 'early claims were withdrawn', tone: 'idle' };
    case 'RunPutOff':
      return { words: `a missed run waits until ${of('until')}, when the days off are over`, tone: 'idle' };
    case 'SuccessMissed':
      return { words: 'no run has succeeded in time', tone: 'bad' };
    case 'HistoryPruned':
      return { words: 'old executions were deleted', tone: 'idle' };
    case 'TaskReplanned':
      return { words: 'the next run was computed again', tone: 'idle' };
    case 'ClockJumped':
      return { words: `the clock jumped from ${of('from')} to ${of('to')}`, tone: 'warn' };
    case 'NodeStarted':
      return { words: `${of('node_id')} started`, tone: 'accent' };
    case 'LeaderElected':
      return { words: `${of('node_id')} leads`, tone: 'accent' };
    case 'MembersRecorded':
      return { words: changesInWords(event), tone: 'accent' };
    case 'NodeDrained':
      return { words: `${of('node_id')} was drained`, tone: 'warn' };
    case 'NodeUndrained':
      return { words: `${of('node_id')} sends callbacks again`, tone: 'accent' };
    case 'LimitSet':
      return { words: `the limit ${of('name')} was set`, tone: 'accent' };
    case 'LimitRemoved':
      return { words: `the limit ${of('name')} was removed`, tone: 'accent' };
    case 'CalendarSet':
      return { words: `the calendar ${of('name')} was set`, tone: 'accent' };
    case 'CalendarRemoved':
      return { words: `the calendar ${of('name')} was removed`, tone: 'accent' };
    case 'TargetSet': {
      if ('health_check' in event) return { words: `a health check of ${of('target')} was changed`, tone: 'accent' };
      return { words: `the concurrency of ${of('target')} was set`, tone: 'accent' };
    }
    case 'TargetsChanged':
      return targetsInWords(event);
    case 'TokenCreated':
      return { words: `the token ${of('name')} was created`, tone: 'accent' };
    case 'TokenRevoked':
      return { words: `the token ${of('name')} was revoked`, tone: 'accent' };
    case 'SchedulingPaused':
      return { words: 'all scheduling was paused', tone: 'warn' };
    case 'SchedulingResumed':
      return { words: 'all scheduling was resumed', tone: 'accent' };
    case 'OperationRequested':
      return { words: `requested: ${of('operation').replaceAll('-', ' ')}`, tone: 'idle' };
    case 'OperationEnded':
      return ended(of('operation'), of('outcome'), of('reason'));
    case 'TermStarted':
      return { words: `a leader was elected for term ${of('term')}`, tone: 'accent' };
    case 'MembersChanged':
      return { words: 'the members changed', tone: 'accent' };
    case 'gap':
      return { words: 'some events are missing', tone: 'warn' };
    default:
      return { words: event.kind, tone: 'idle' };
  }
}

function ended(operation: string, outcome: string, reason: string): EventWords {
  const what = operation.replaceAll('-', ' ');
  if (outcome === 'done') return { words: `${what}: done`, tone: 'idle' };
  return outcome === 'refused'
    ? { words: `${what} was refused: ${reason}`, tone: 'warn' }
    : { words: `${what}: the outcome is unknown`, tone: 'warn' };
}

const named = (what: string, { name }: LiveEvent): string =>
  typeof name === 'string' ? `${what}: ${isolated(name)}` : what;

const CHANGES: Readonly<Record<MemberChange['change'], string>> = {
  known: 'is a member',
  joined: 'joined',
  returned: 'came back with new data',
  promoted: 'became a voter',
  removed: 'was removed',
  stopped: 'was stopped',
  silent: 'does not answer',
  answers: 'answers again',
};

type ChangeAnswer = Pick<MemberChange, 'change'> & { readonly node_id: string };

const changesInWords = ({ changes = [] }: LiveEvent): string =>
  `members: ${(changes as readonly ChangeAnswer[]).map(({ node_id, change }) => `${node_id} ${CHANGES[change]}`).join(', ')}`;

/** Names one target of many. The first page lists all that do not answer. */
function targetsInWords({ down = [], back = [] }: LiveEvent): EventWords {
  const inWords = (targets: unknown, one: string, many: string): readonly string[] => {
    const [first, ...others] = targets as readonly TargetAnswer[];
    if (first === undefined) return [];
    return [`${targetName(first)} ${others.length === 0 ? one : `and ${others.length} more ${many}`}`];
  };
  const isDown = inWords(down, 'does not answer', 'do not answer');
  const words = [...isDown, ...inWords(back, 'answers again', 'answer again')].join('; ');
  return { words, tone: isDown.length > 0 ? 'bad' : 'good' };
}

export const KEPT = 20;
export const DRAWN_EVERY_MS = 200;

/** Puts the newest events first, and keeps only the latest KEPT. */
export function joined(newest: readonly LiveEvent[], before: readonly LiveEvent[]): readonly LiveEvent[] {
  return [...newest.toReversed(), ...before].slice(0, KEPT);
}

/**
 * Only the leader knows how far behind the others are. It reports this once a second, so on another node the number may
 * be too high. For a node that does not answer, it is unknown.
 */
export function behindInWords(
  { commit_index, role: own }: Pick<ClusterAnswer, 'commit_index' | 'role'>,
  { match_index, role, alive }: Pick<MemberAnswer, 'match_index' | 'role' | 'alive'>,
): string {
  if (!alive) return 'unknown';
  if (match_index === null) return '–';
  const behind = commit_index - match_index;
  return behind <= 0 || role === 'leader'
    ? 'up to date'
    : `${own === 'leader' ? '' : 'up to '}${behind} ${behind === 1 ? 'entry' : 'entries'}`;
}

/** Without a leader, a node forgets when it heard of the others. */
export function heardInWords({ lag_ms, alive }: Pick<MemberAnswer, 'lag_ms' | 'alive'>): string {
  if (lag_ms === null) return alive ? '–' : 'unknown';
  return lag_ms < 1_000 ? `${lag_ms} ms ago` : `${durationInWords(lag_ms)} ago`;
}

/** A node that was busy for a moment is not worth a word above the page. */
const SILENT_FROM_MS = 2_000;

export const silentIn = (members: readonly Pick<MemberAnswer, 'node_id' | 'alive' | 'lag_ms'>[]): readonly string[] =>
  members
    .filter(({ alive, lag_ms }) => !alive && (lag_ms === null || lag_ms >= SILENT_FROM_MS))
    .map(({ node_id }) => node_id);

/** How many more voters may fail. Only voters count for the majority; the other members only send callbacks. */
export function spareInWords(members: readonly Pick<MemberAnswer, 'kind' | 'alive'>[]): string {
  const voters = members.filter(({ kind }) => kind === 'voter');
  const heard = voters.filter(({ alive }) => alive).length;
  const needed = Math.floor(voters.length / 2) + 1;
  const spare = heard - needed;
  return `Other nodes send its callbacks. ${heard} of ${voters.length} voters answer, and ${needed} are needed: ${
    spare <= 0 ? 'if one more fails, no task fires' : `${spare} more may fail`
  }.`;
}

/** Nodes keep elections for a day (PAST_ELECTIONS_MS). */
const KEPT_MS = 24 * 3_600_000;

/** Whether the nodes may still know how this came about. Operations and the first members have no steps of their own. */
export const canReplay = ({ kind, at }: HistoryAnswer['items'][number], nowMs: number): boolean =>
  kind !== 'operation' && kind !== 'member_known' && nowMs - Date.parse(at) < KEPT_MS;
