import { unreachable } from '../../invariant.ts';
import type { ClusterId, Configuration, Entry, LogIndex, Member, Term } from '../../raft/types.ts';
import { ok, type Result, refused } from '../../result.ts';
import type { EntryContent } from '../../tasks/entry.ts';
import { decodeEntry } from '../../tasks/entry-text.ts';
import type { AttemptMeasurement, ExecutionFailed, TaskEvent } from '../../tasks/event.ts';
import { toLimitJson } from '../../tasks/named-limits.ts';
import type { ClusterOperation } from '../../tasks/operation.ts';
import type { TaskDefinition, TaskId } from '../../tasks/task.ts';

/** The content of an entry, with what became of it. */
interface ToldEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly says: /** `refused` are the places of the decisions that had no effect. */
    | { readonly kind: 'events'; readonly content: EntryContent; readonly refused: readonly number[] }
    | { readonly kind: 'term-started' }
    | { readonly kind: 'configuration'; readonly configuration: Configuration };
}

/** The fields that all events of one entry share. */
interface EntryShared {
  readonly clusterId: ClusterId;
  readonly index: LogIndex;
  readonly term: Term;
  /** The time in the log. Null for entries of consensus, which have none. */
  readonly atMs: number | null;
}

type Said = TaskEvent | { readonly type: 'TermStarted' | 'MembersChanged'; readonly details: EventDetails };

/** One event as readers see it. Its text is made when somebody needs it, and then used for all readers. */
export class FeedEvent {
  readonly kind: EventKind;
  readonly taskId: TaskId | null;
  /** The place in the entry. */
  readonly event: number;
  /** Set if a run was claimed ahead of its due time. For readers it begins at that time. */
  readonly beginsAtMs: number | null;
  readonly #entry: EntryShared;
  readonly #said: Said;
  readonly #by: string | null;
  #text: string | null = null;

  constructor(entry: EntryShared, event: number, kind: EventKind, said: Said, by: string | null) {
    this.kind = kind;
    this.taskId = 'taskId' in said ? said.taskId : null;
    this.event = event;
    const isAhead = said.type === 'ExecutionClaimed' && said.scheduledAtMs > (entry.atMs ?? 0);
    this.beginsAtMs = isAhead ? said.scheduledAtMs : null;
    this.#entry = entry;
    this.#said = said;
    this.#by = by;
  }

  get term(): Term {
    return this.#entry.term;
  }

  /** The runs of its task that it is about. */
  get runs(): readonly number[] {
    const said = this.#said;
    return 'runs' in said ? said.runs : 'run' in said ? [said.run] : [];
  }

  get id(): string {
    const { clusterId, term, index } = this.#entry;
    return eventIdOf(clusterId, { term, index, event: this.event });
  }

  /** One line of JSON. */
  get text(): string {
    if (this.#text === null) {
      const atMs = this.beginsAtMs ?? this.#entry.atMs;
      const at = atMs === null ? null : new Date(atMs).toISOString();
      const details = 'details' in this.#said ? this.#said.details : detailsOf(this.#said);
      this.#text = JSON.stringify({ id: this.id, kind: this.kind, at, by: this.#by, ...details });
    }
    return this.#text;
  }
}

/** Returns null for an entry that a newer xcron has written. It was never applied here. */
export function toldEntry({ index, term, kind, data }: Entry, refused: readonly number[]): ToldEntry | null {
  if (kind === 'term-started') return { index, term, says: { kind } };
  if (kind === 'configuration')
    return { index, term, says: { kind, configuration: JSON.parse(data) as Configuration } };
  const decoded = decodeEntry(data);
  return decoded.ok ? { index, term, says: { kind, content: decoded.value, refused } } : null;
}

export function eventsOf(clusterId: ClusterId, { index, term, says }: ToldEntry): readonly FeedEvent[] {
  const where = { clusterId, index, term };
  if (says.kind === 'term-started') return [consensusEvent({ ...where, atMs: null }, 'TermStarted', { term })];
  if (says.kind === 'configuration')
    return [consensusEvent({ ...where, atMs: null }, 'MembersChanged', membersDetails(says.configuration))];
  const { content, refused } = says;
  const entry = { ...where, atMs: content.atMs };
  const events: FeedEvent[] = [];
  // This also counts events that are not told, so that the places stay the same if they are told one day.
  let at = 0;
  for (const [place, pair] of content.pairs.entries()) {
    const isRefused = refused.length > 0 && refused.includes(place);
    for (const event of pair.events) {
      if (!isRefused && isTold(event)) events.push(new FeedEvent(entry, at, event.type, event, pair.by));
      at += 1;
    }
  }
  return events;
}

const consensusEvent = (entry: EntryShared, type: 'TermStarted' | 'MembersChanged', details: EventDetails): FeedEvent =>
  new FeedEvent(entry, 0, type, { type, details }, null);

/**
 * The fields of an event that readers see, with the names of the API. The callback of a task is left out: its URL,
 * headers and body may contain secrets, and so may the answer of a target (I11). Null means that the event is not told.
 */
type EventDetails = Readonly<Record<string, unknown>>;

const instant = (ms: number | null): string | null => (ms === null ? null : new Date(ms).toISOString());

function detailsOf(event: TaskEvent): EventDetails | null {
  switch (event.type) {
    case 'TaskCreated':
    case 'TaskUpdated':
      return { task_id: event.taskId, ...labels(event.definition), next_at: instant(event.nextAtMs) };
    case 'TaskPaused':
      return { task_id: event.taskId, reason: event.reason };
    case 'TaskResumed':
      return { task_id: event.taskId, next_at: instant(event.nextAtMs) };
    case 'TaskCancelled':
    case 'TaskRemoved':
      return { task_id: event.taskId };
    case 'ExecutionRequested':
      return {
        task_id: event.taskId,
        run: event.run,
        execution_id: event.executionId,
        ...(event.backfill === undefined ? {} : { scheduled_at: instant(event.backfill.scheduledAtMs) }),
      };
    case 'DueTimesSkipped':
      return { task_id: event.taskId, from: instant(event.fromMs), through: instant(event.throughMs) };
    case 'ExecutionClaimed':
      return {
        ...attempt(event),
        execution_id: event.executionId,
        node_id: event.nodeId,
        scheduled_at: instant(event.scheduledAtMs),
        next_at: instant(event.nextAtMs),
      };
    case 'AttemptClaimed':
      return { ...attempt(event), node_id: event.nodeId };
    case 'ExecutionSucceeded':
    case 'ExecutionFailed':
      return measured(event);
    case 'AttemptFailed':
      return { ...measured(event), next_attempt_at: instant(event.nextAttemptAtMs) };
    case 'ExecutionDoubted':
      return { ...attempt(event), error: event.error };
    case 'JobAwaited':
      return { ...attempt(event), deadline_at: instant(event.silentAtMs), progress: event.word?.progress ?? null };
    case 'AttemptLost':
    case 'AttemptWithheld':
      return { ...attempt(event), next_attempt_at: instant(event.nextAttemptAtMs) };
    case 'SuccessMissed':
      return attempt(event);
    case 'RunPutOff':
      return { task_id: event.taskId, run: event.run ?? null, until: instant(event.untilMs) };
    case 'DueTimeHurried':
      return { task_id: event.taskId };
    case 'ExecutionRevived':
      return { task_id: event.taskId, run: event.run };
    case 'RunsReplaced':
    case 'ExecutionsWithdrawn':
    case 'HistoryPruned':
      return { task_id: event.taskId, runs: event.runs };
    case 'TaskReplanned':
      return { task_id: event.taskId, next_at: instant(event.nextAtMs) };
    case 'ClockJumped':
      return { from: instant(event.fromMs), to: instant(event.toMs) };
    case 'NodeStarted':
      return { node_id: event.nodeId, instance: event.instance, incarnation: event.incarnation };
    case 'LeaderElected':
      return { node_id: event.nodeId, term: event.term, before: event.before, cause: event.cause, asked_by: event.by };
    case 'MembersRecorded':
      return {
        changes: event.changes.map(({ nodeId, kind, change, by }) => ({ node_id: nodeId, kind, change, asked_by: by })),
      };
    case 'NodeDrained':
    case 'NodeUndrained':
      return { node_id: event.nodeId };
    case 'LimitSet':
      return { name: event.name, limit: toLimitJson(event.limit) };
    case 'LimitRemoved':
      return { name: event.name };
    case 'CalendarSet':
    case 'CalendarRemoved':
      return { name: event.name };
    case 'TargetSet': {
      const { target, concurrency, healthCheck } = event;
      return { target, concurrency, ...(healthCheck === undefined ? {} : { health_check: healthCheck }) };
    }
    case 'TargetsChanged':
      return {
        down: event.down.map(({ target, sinceMs, reason }) => ({ target, since: instant(sinceMs), reason })),
        back: event.back.map((one) => ({
          target: one.target,
          since: instant(one.sinceMs),
          reason: one.reason,
          back_at: instant(one.backAtMs),
          delivered: one.delivered,
          waiting: one.waiting,
        })),
        forsaken: event.forsaken ?? [],
      };
    case 'TokenCreated': {
      const { name, role, tags = null, namespace = null, expiresAtMs = null } = event;
      return { name, role, tags, namespace, expires_at: instant(expiresAtMs) };
    }
    case 'TokenRevoked':
      return { name: event.name };
    case 'SchedulingPaused':
    case 'SchedulingResumed':
      return {};
    case 'OperationRequested':
      return operationDetails(event.operation);
    case 'OperationEnded': {
      const { kind: outcome } = event.end;
      const reason = event.end.kind === 'refused' ? event.end.reason : null;
      return { ...operationDetails(event.operation), outcome, reason };
    }
    case 'CommandDone':
    case 'ReportKeyChosen':
    case 'IdempotencyKeysExpired':
    case 'TasksLookedThrough':
    case 'WaitingTold':
    case 'RunsRemembered':
    case 'ExecutionFellDue':
    case 'CalendarFollowed':
    case 'SuccessExpected':
      return null;
    default:
      return unreachable(event);
  }
}

const labels = ({ namespace, name, tags }: TaskDefinition): EventDetails => ({
  ...(namespace == null ? {} : { namespace }),
  name,
  tags,
});

const attempt = ({ taskId, run, attempt }: Pick<AttemptMeasurement, 'taskId' | 'run' | 'attempt'>): EventDetails => ({
  task_id: taskId,
  run,
  attempt,
});

const measured = (event: AttemptMeasurement | ExecutionFailed): EventDetails => ({
  ...attempt(event),
  started_at: instant(event.startedAtMs),
  ended_at: instant(event.endedAtMs),
  status: event.status,
  error: event.error,
});

/** The id of the request is left out, because it concerns only the one who made it. */
function operationDetails({ type, ...rest }: ClusterOperation): EventDetails {
  const details = Object.entries(rest).map(([name, value]) => [inSnakeCase(name), value] as const);
  return { operation: type, details: Object.fromEntries(details) };
}

const inSnakeCase = (name: string): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

/** `joint` is true while the voters of the old configuration count as well (paper §6). */
const membersDetails = ({ members, outgoing }: Configuration): EventDetails => ({
  members: members.map(({ nodeId, instance, kind }: Member) => ({ node_id: nodeId, instance, kind })),
  joint: outgoing !== undefined,
});

/** Events that concern only the log itself. */
const UNTOLD = [
  'CommandDone',
  'ReportKeyChosen',
  'IdempotencyKeysExpired',
  'TasksLookedThrough',
  'WaitingTold',
  'RunsRemembered',
  'ExecutionFellDue',
  'CalendarFollowed',
  'SuccessExpected',
] as const;
type Untold = (typeof UNTOLD)[number];
/** Events that come from consensus itself. */
type OfConsensus = 'TermStarted' | 'MembersChanged';

type EventKind = Exclude<TaskEvent['type'], Untold> | OfConsensus;

/** These names must not change, because filters, NATS subjects and scripts contain them. */
const KINDS: Readonly<Record<EventKind, true>> = {
  TaskCreated: true,
  TaskUpdated: true,
  TaskPaused: true,
  TaskResumed: true,
  TaskCancelled: true,
  TaskRemoved: true,
  ExecutionRequested: true,
  ExecutionRevived: true,
  DueTimeHurried: true,
  RunPutOff: true,
  SuccessMissed: true,
  RunsReplaced: true,
  DueTimesSkipped: true,
  ExecutionClaimed: true,
  AttemptClaimed: true,
  ExecutionSucceeded: true,
  AttemptFailed: true,
  ExecutionFailed: true,
  ExecutionDoubted: true,
  JobAwaited: true,
  AttemptLost: true,
  AttemptWithheld: true,
  ExecutionsWithdrawn: true,
  HistoryPruned: true,
  TaskReplanned: true,
  ClockJumped: true,
  NodeStarted: true,
  LeaderElected: true,
  MembersRecorded: true,
  NodeDrained: true,
  NodeUndrained: true,
  LimitSet: true,
  LimitRemoved: true,
  TargetSet: true,
  CalendarSet: true,
  CalendarRemoved: true,
  TargetsChanged: true,
  TokenCreated: true,
  TokenRevoked: true,
  SchedulingPaused: true,
  SchedulingResumed: true,
  OperationRequested: true,
  OperationEnded: true,
  TermStarted: true,
  MembersChanged: true,
};

export const EVENT_KINDS = Object.keys(KINDS) as readonly EventKind[];
const isTold = (event: TaskEvent): event is Exclude<TaskEvent, { type: Untold }> =>
  !(UNTOLD as readonly string[]).includes(event.type);

/**
 * The place of a reader in the log. Index and place in the entry are the same on every node, so a reader can go on at
 * another one. Together with the term they identify the entry (paper §5.3). Clients must not look into the id.
 */
export interface EventPlace {
  readonly term: Term;
  readonly index: LogIndex;
  /** The last event of the entry that was seen. Null means all of them. */
  readonly event: number | null;
}

export type EventIdProblem = 'malformed' | 'foreign';

/** These are enough to tell the ids of two clusters apart. */
const CLUSTER_CHARS = 8;
/** A safe integer in base 36 has up to eleven digits. */
const EVENT_ID = /^([0-9A-Za-z_]{1,8})-([0-9a-z]{1,11})-([0-9a-z]{1,11})(?:-([0-9a-z]{1,11}))?$/;

const clusterOf = (clusterId: ClusterId): string => clusterId.slice(0, CLUSTER_CHARS).replace(/[^0-9A-Za-z]/g, '_');

export function eventIdOf(clusterId: ClusterId, { term, index, event }: EventPlace): string {
  const entry = `${clusterOf(clusterId)}-${term.toString(36)}-${index.toString(36)}`;
  return event === null ? entry : `${entry}-${event.toString(36)}`;
}

export function readEventId(clusterId: ClusterId, text: string): Result<EventPlace, EventIdProblem> {
  const [, cluster, ...numbers] = EVENT_ID.exec(text) ?? [];
  const [term, index, event] = numbers.map((digits) =>
    digits === undefined ? undefined : Number.parseInt(digits, 36),
  );
  if (term === undefined || index === undefined || !numbers.every(isSafe)) return refused('malformed');
  if (cluster !== clusterOf(clusterId)) return refused('foreign');
  return ok({ term, index, event: event ?? null });
}

const isSafe = (digits: string | undefined): boolean =>
  digits === undefined || Number.isSafeInteger(Number.parseInt(digits, 36));
