import { unreachable } from '../../../lib/base/invariant.ts';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { toSnakeCase } from '../../../lib/text/snake-case.ts';
import { formatTimestamp } from '../../../lib/text/timestamp.ts';
import type { ClusterId, Configuration, Entry, LogIndex, Member, Term } from '../../../raft/types.ts';
import { toLimitJson } from '../../../tasks/cluster/named-limits.ts';
import { type ClusterOperation, redactForAudit } from '../../../tasks/cluster/operation.ts';
import type { AttemptMeasurement, ExecutionFailed, TaskEvent } from '../../../tasks/evolve/event.ts';
import type { EntryContent } from '../../../tasks/log/entry.ts';
import { decodeEntry } from '../../../tasks/log/entry-codec.ts';
import { maskHealthCheck } from '../../../tasks/notifications/masked-definition.ts';
import type { TaskDefinition, TaskId } from '../../../tasks/task.ts';

/** A decoded log entry, together with the outcome of its decisions. */
interface DecodedFeedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly body: /** `refused` holds the indexes of the decisions that had no effect. */
    | { readonly kind: 'events'; readonly content: EntryContent; readonly refused: readonly number[] }
    | { readonly kind: 'term-started' }
    | { readonly kind: 'configuration'; readonly configuration: Configuration };
}

/** The fields that all events of one entry share. */
interface EntryHeader {
  readonly clusterId: ClusterId;
  readonly index: LogIndex;
  readonly term: Term;
  /** The entry's log time. Null for Raft's own entries, which have none. */
  readonly atMs: number | null;
}

type EventPayload =
  PublishedEvent | { readonly type: 'TermStarted' | 'MembersChanged'; readonly details: EventDetails };

/** An event as subscribers see it. Its JSON text is built lazily and shared by all subscribers. */
export class FeedEvent {
  readonly kind: EventKind;
  readonly taskId: TaskId | null;
  /** The index of the event within its entry. */
  readonly event: number;
  /** The due time of a preclaimed run, at which subscribers see this claim event. Null for all other events. */
  readonly visibleAtMs: number | null;
  readonly #entry: EntryHeader;
  readonly #payload: EventPayload;
  readonly #by: string | null;
  #text: string | null = null;

  constructor(entry: EntryHeader, event: number, kind: EventKind, payload: EventPayload, by: string | null) {
    this.kind = kind;
    this.taskId = 'taskId' in payload ? payload.taskId : null;
    this.event = event;
    const isPreclaim = payload.type === 'ExecutionClaimed' && payload.scheduledAtMs > (entry.atMs ?? 0);
    this.visibleAtMs = isPreclaim ? payload.scheduledAtMs : null;
    this.#entry = entry;
    this.#payload = payload;
    this.#by = by;
  }

  get term(): Term {
    return this.#entry.term;
  }

  /** The numbers of the runs that this event refers to. */
  get runs(): readonly number[] {
    const payload = this.#payload;
    return 'runs' in payload ? payload.runs : 'run' in payload ? [payload.run] : [];
  }

  get id(): string {
    const { clusterId, term, index } = this.#entry;
    return formatEventId(clusterId, { term, index, event: this.event });
  }

  /** The event as one line of JSON. */
  get text(): string {
    if (this.#text === null) {
      const atMs = this.visibleAtMs ?? this.#entry.atMs;
      const at = atMs === null ? null : new Date(atMs).toISOString();
      const details = 'details' in this.#payload ? this.#payload.details : detailsOf(this.#payload);
      this.#text = JSON.stringify({ id: this.id, kind: this.kind, at, by: this.#by, ...details });
    }
    return this.#text;
  }
}

/**
 * Decodes a log entry for the feed. Returns null for an entry of a newer xcron version, which was never applied here.
 */
export function decodeFeedEntry(
  { index, term, kind, data }: Entry,
  refused: readonly number[],
): DecodedFeedEntry | null {
  if (kind === 'term-started') return { index, term, body: { kind } };
  if (kind === 'configuration')
    return { index, term, body: { kind, configuration: JSON.parse(data) as Configuration } };
  const decoded = decodeEntry(data);
  return decoded.ok ? { index, term, body: { kind, content: decoded.value, refused } } : null;
}

export function toFeedEvents(clusterId: ClusterId, { index, term, body }: DecodedFeedEntry): readonly FeedEvent[] {
  const header = { clusterId, index, term };
  if (body.kind === 'term-started') return [consensusEvent({ ...header, atMs: null }, 'TermStarted', { term })];
  if (body.kind === 'configuration')
    return [consensusEvent({ ...header, atMs: null }, 'MembersChanged', membersDetails(body.configuration))];
  const { content, refused } = body;
  const entry = { ...header, atMs: content.atMs };
  const events: FeedEvent[] = [];
  // Unpublished events are counted too, so that event ids stay stable if those events are published in the future.
  let at = 0;
  for (const [decisionIndex, decision] of content.pairs.entries()) {
    const isRefused = refused.length > 0 && refused.includes(decisionIndex);
    for (const event of decision.events) {
      if (!isRefused && isPublished(event)) events.push(new FeedEvent(entry, at, event.type, event, decision.by));
      at += 1;
    }
  }
  return events;
}

const consensusEvent = (entry: EntryHeader, type: 'TermStarted' | 'MembersChanged', details: EventDetails): FeedEvent =>
  new FeedEvent(entry, 0, type, { type, details }, null);

/**
 * The fields of an event that subscribers see, under their API names. A task's callback and a target's response are
 * omitted, because URLs, headers and bodies may contain secrets (I11). Unpublished events have null instead of details.
 */
type EventDetails = Readonly<Record<string, unknown>>;

function detailsOf(event: PublishedEvent): EventDetails {
  switch (event.type) {
    case 'TaskCreated':
    case 'TaskUpdated':
      return { task_id: event.taskId, ...labelDetails(event.definition), next_at: formatTimestamp(event.nextAtMs) };
    case 'TaskPaused':
      return { task_id: event.taskId, reason: event.reason };
    case 'TaskResumed':
      return { task_id: event.taskId, next_at: formatTimestamp(event.nextAtMs) };
    case 'TaskCancelled':
    case 'TaskRemoved':
      return { task_id: event.taskId };
    case 'ExecutionRequested':
      return {
        task_id: event.taskId,
        run: event.run,
        execution_id: event.executionId,
        ...(event.backfill === undefined ? {} : { scheduled_at: formatTimestamp(event.backfill.scheduledAtMs) }),
      };
    case 'ExecutionOpened':
      return {
        task_id: event.taskId,
        run: event.run,
        execution_id: event.executionId,
        scheduled_at: formatTimestamp(event.scheduledAtMs),
        next_at: formatTimestamp(event.nextAtMs),
      };
    case 'UpstreamChecked':
      return {
        task_id: event.taskId,
        run: event.run,
        upstream: event.upstream.map(({ key, state, executionId = null }) => ({
          key,
          state,
          execution_id: executionId,
        })),
        released: event.isReleased === true,
      };
    case 'DueTimesSkipped':
      return { task_id: event.taskId, from: formatTimestamp(event.fromMs), through: formatTimestamp(event.throughMs) };
    case 'ExecutionClaimed':
      return {
        ...attempt(event),
        execution_id: event.executionId,
        node_id: event.nodeId,
        scheduled_at: formatTimestamp(event.scheduledAtMs),
        next_at: formatTimestamp(event.nextAtMs),
      };
    case 'AttemptClaimed':
      return { ...attempt(event), node_id: event.nodeId };
    case 'ExecutionSucceeded':
    case 'ExecutionFailed':
      return resultDetails(event);
    case 'AttemptFailed':
      return { ...resultDetails(event), next_attempt_at: formatTimestamp(event.nextAttemptAtMs) };
    case 'ExecutionDoubted':
      return { ...attempt(event), error: event.error };
    case 'JobAwaited':
      return {
        ...attempt(event),
        deadline_at: formatTimestamp(event.silentAtMs),
        progress: event.word?.progress ?? null,
      };
    case 'AttemptLost':
    case 'AttemptWithheld':
      return { ...attempt(event), next_attempt_at: formatTimestamp(event.nextAttemptAtMs) };
    case 'SuccessMissed':
      return attempt(event);
    case 'RunPutOff':
      return { task_id: event.taskId, run: event.run ?? null, until: formatTimestamp(event.untilMs) };
    case 'DueTimeHurried':
      return { task_id: event.taskId };
    case 'ExecutionRevived':
      return { task_id: event.taskId, run: event.run };
    case 'RunsReplaced':
    case 'ExecutionsWithdrawn':
    case 'HistoryPruned':
      return { task_id: event.taskId, runs: event.runs };
    case 'TaskReplanned':
      return { task_id: event.taskId, next_at: formatTimestamp(event.nextAtMs) };
    case 'ClockJumped':
      return { from: formatTimestamp(event.fromMs), to: formatTimestamp(event.toMs) };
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
      return {
        target,
        concurrency,
        ...(healthCheck === undefined ? {} : { health_check: maskHealthCheck(healthCheck) }),
      };
    }
    case 'TargetsChanged':
      return {
        down: event.down.map(({ target, sinceMs, reason }) => ({ target, since: formatTimestamp(sinceMs), reason })),
        back: event.back.map((one) => ({
          target: one.target,
          since: formatTimestamp(one.sinceMs),
          reason: one.reason,
          back_at: formatTimestamp(one.backAtMs),
          delivered: one.delivered,
          waiting: one.waiting,
        })),
        forsaken: event.forsaken ?? [],
      };
    case 'TokenCreated': {
      const { name, role, tags = null, namespace = null, expiresAtMs = null } = event;
      return { name, role, tags, namespace, expires_at: formatTimestamp(expiresAtMs) };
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
    default:
      return unreachable(event);
  }
}

const labelDetails = ({ namespace, name, tags }: TaskDefinition): EventDetails => ({
  ...(namespace == null ? {} : { namespace }),
  name,
  tags,
});

const attempt = ({ taskId, run, attempt }: Pick<AttemptMeasurement, 'taskId' | 'run' | 'attempt'>): EventDetails => ({
  task_id: taskId,
  run,
  attempt,
});

const resultDetails = (event: AttemptMeasurement | ExecutionFailed): EventDetails => ({
  ...attempt(event),
  started_at: formatTimestamp(event.startedAtMs),
  ended_at: formatTimestamp(event.endedAtMs),
  status: event.status,
  error: event.error,
});

/**
 * Returns the event details of an admin operation. The request id is omitted, because it matters only to the caller.
 */
function operationDetails(operation: ClusterOperation): EventDetails {
  const { type, ...rest } = redactForAudit(operation);
  const details = Object.entries(rest).map(([name, value]) => [toSnakeCase(name), value] as const);
  return { operation: type, details: Object.fromEntries(details) };
}

/** `joint` is true during joint consensus, while the voters of the old configuration still count (paper §6). */
const membersDetails = ({ members, outgoing }: Configuration): EventDetails => ({
  members: members.map(({ nodeId, instance, kind }: Member) => ({ node_id: nodeId, instance, kind })),
  joint: outgoing !== undefined,
});

/** Events that Raft itself produces. */
type RaftEventKind = 'TermStarted' | 'MembersChanged';

type EventKind = keyof typeof KINDS;
type PublishedEvent = Extract<TaskEvent, { type: EventKind }>;

/** The published events. Their names must not change, because filters, NATS subjects and scripts contain them. */
const KINDS = {
  TaskCreated: true,
  TaskUpdated: true,
  TaskPaused: true,
  TaskResumed: true,
  TaskCancelled: true,
  TaskRemoved: true,
  ExecutionRequested: true,
  ExecutionOpened: true,
  UpstreamChecked: true,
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
} satisfies Partial<Record<TaskEvent['type'] | RaftEventKind, true>>;

export const EVENT_KINDS = Object.keys(KINDS) as readonly EventKind[];
const isPublished = (event: TaskEvent): event is PublishedEvent => Object.hasOwn(KINDS, event.type);

/**
 * A subscriber's position in the log. The log index and the event index are the same on every node, so a subscriber can
 * resume on another node. The term and the index identify the entry (paper §5.3). Event ids are opaque to clients.
 */
export interface EventPosition {
  readonly term: Term;
  readonly index: LogIndex;
  /** The index of the last event consumed in the entry. Null means that the whole entry was consumed. */
  readonly event: number | null;
}

export type EventIdErrorCode = 'malformed' | 'foreign';

/** This prefix length is enough to distinguish the event ids of two clusters. */
const CLUSTER_PREFIX_CHARS = 8;
/** A safe integer in base 36 has up to eleven digits. */
const EVENT_ID = /^([0-9A-Za-z_]{1,8})-([0-9a-z]{1,11})-([0-9a-z]{1,11})(?:-([0-9a-z]{1,11}))?$/;

const clusterPrefixOf = (clusterId: ClusterId): string =>
  clusterId.slice(0, CLUSTER_PREFIX_CHARS).replace(/[^0-9A-Za-z]/g, '_');

export function formatEventId(clusterId: ClusterId, { term, index, event }: EventPosition): string {
  const entry = `${clusterPrefixOf(clusterId)}-${term.toString(36)}-${index.toString(36)}`;
  return event === null ? entry : `${entry}-${event.toString(36)}`;
}

export function parseEventId(clusterId: ClusterId, text: string): Result<EventPosition, EventIdErrorCode> {
  const [, cluster, ...numbers] = EVENT_ID.exec(text) ?? [];
  const [term, index, event] = numbers.map((digits) =>
    digits === undefined ? undefined : Number.parseInt(digits, 36),
  );
  if (term === undefined || index === undefined || !numbers.every(isSafeBase36Integer)) return refused('malformed');
  if (cluster !== clusterPrefixOf(clusterId)) return refused('foreign');
  return ok({ term, index, event: event ?? null });
}

const isSafeBase36Integer = (digits: string | undefined): boolean =>
  digits === undefined || Number.isSafeInteger(Number.parseInt(digits, 36));
