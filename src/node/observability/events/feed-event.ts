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
import type { TaskId } from '../../../tasks/task.ts';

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

type EventPayload = PublishedEvent | { readonly type: RaftEventKind; readonly details: EventDetails };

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

  constructor(entry: EntryHeader, event: number, payload: EventPayload, by: string | null) {
    this.kind = payload.type;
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
      if (!isRefused && isPublished(event)) events.push(new FeedEvent(entry, at, event, decision.by));
      at += 1;
    }
  }
  return events;
}

const consensusEvent = (entry: EntryHeader, type: RaftEventKind, details: EventDetails): FeedEvent =>
  new FeedEvent(entry, 0, { type, details }, null);

/**
 * The fields of an event that subscribers see, under their API names. A task's callback and a target's response are
 * omitted, because URLs, headers and bodies may contain secrets (I11).
 */
type EventDetails = Readonly<Record<string, unknown>>;

type EventOf<Type extends TaskEvent['type']> = TaskEvent & { readonly type: Type };

function definitionDetails({ taskId, definition, nextAtMs }: EventOf<'TaskCreated' | 'TaskUpdated'>): EventDetails {
  const { namespace, name, tags } = definition;
  return {
    task_id: taskId,
    ...(namespace == null ? {} : { namespace }),
    name,
    tags,
    next_at: formatTimestamp(nextAtMs),
  };
}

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
const RAFT_EVENT_KINDS = ['TermStarted', 'MembersChanged'] as const;
type RaftEventKind = (typeof RAFT_EVENT_KINDS)[number];

type EventKind = keyof typeof DETAILS | RaftEventKind;
type PublishedEvent = Extract<TaskEvent, { type: EventKind }>;

/** The published events. Their names must not change, because filters, NATS subjects and scripts contain them. */
const DETAILS = {
  TaskCreated: definitionDetails,
  TaskUpdated: definitionDetails,
  TaskPaused: ({ taskId, reason }) => ({ task_id: taskId, reason }),
  TaskResumed: ({ taskId, nextAtMs }) => ({ task_id: taskId, next_at: formatTimestamp(nextAtMs) }),
  TaskCancelled: ({ taskId }) => ({ task_id: taskId }),
  TaskRemoved: ({ taskId }) => ({ task_id: taskId }),
  ExecutionRequested: (event) => ({
    task_id: event.taskId,
    run: event.run,
    execution_id: event.executionId,
    ...(event.backfill === undefined ? {} : { scheduled_at: formatTimestamp(event.backfill.scheduledAtMs) }),
  }),
  ExecutionOpened: (event) => ({
    task_id: event.taskId,
    run: event.run,
    execution_id: event.executionId,
    scheduled_at: formatTimestamp(event.scheduledAtMs),
    next_at: formatTimestamp(event.nextAtMs),
  }),
  UpstreamChecked: (event) => ({
    task_id: event.taskId,
    run: event.run,
    upstream: event.upstream.map(({ key, state, executionId = null }) => ({ key, state, execution_id: executionId })),
    released: event.isReleased === true,
  }),
  ExecutionRevived: ({ taskId, run }) => ({ task_id: taskId, run }),
  DueTimeHurried: ({ taskId }) => ({ task_id: taskId }),
  RunPutOff: ({ taskId, run = null, untilMs }) => ({ task_id: taskId, run, until: formatTimestamp(untilMs) }),
  SuccessMissed: attempt,
  RunsReplaced: ({ taskId, runs }) => ({ task_id: taskId, runs }),
  DueTimesSkipped: (event) => ({
    task_id: event.taskId,
    from: formatTimestamp(event.fromMs),
    through: formatTimestamp(event.throughMs),
  }),
  ExecutionClaimed: (event) => ({
    ...attempt(event),
    execution_id: event.executionId,
    node_id: event.nodeId,
    scheduled_at: formatTimestamp(event.scheduledAtMs),
    next_at: formatTimestamp(event.nextAtMs),
  }),
  AttemptClaimed: (event) => ({ ...attempt(event), node_id: event.nodeId }),
  ExecutionSucceeded: resultDetails,
  AttemptFailed: (event) => ({ ...resultDetails(event), next_attempt_at: formatTimestamp(event.nextAttemptAtMs) }),
  ExecutionFailed: resultDetails,
  ExecutionDoubted: (event) => ({ ...attempt(event), error: event.error }),
  JobAwaited: (event) => ({
    ...attempt(event),
    deadline_at: formatTimestamp(event.silentAtMs),
    progress: event.word?.progress ?? null,
  }),
  AttemptLost: (event) => ({ ...attempt(event), next_attempt_at: formatTimestamp(event.nextAttemptAtMs) }),
  AttemptWithheld: (event) => ({ ...attempt(event), next_attempt_at: formatTimestamp(event.nextAttemptAtMs) }),
  ExecutionsWithdrawn: ({ taskId, runs }) => ({ task_id: taskId, runs }),
  HistoryPruned: ({ taskId, runs }) => ({ task_id: taskId, runs }),
  TaskReplanned: ({ taskId, nextAtMs }) => ({ task_id: taskId, next_at: formatTimestamp(nextAtMs) }),
  ClockJumped: ({ fromMs, toMs }) => ({ from: formatTimestamp(fromMs), to: formatTimestamp(toMs) }),
  NodeStarted: ({ nodeId, instance, incarnation }) => ({ node_id: nodeId, instance, incarnation }),
  LeaderElected: ({ nodeId, term, before, cause, by }) => ({ node_id: nodeId, term, before, cause, asked_by: by }),
  MembersRecorded: ({ changes }) => ({
    changes: changes.map(({ nodeId, kind, change, by }) => ({ node_id: nodeId, kind, change, asked_by: by })),
  }),
  NodeDrained: ({ nodeId }) => ({ node_id: nodeId }),
  NodeUndrained: ({ nodeId }) => ({ node_id: nodeId }),
  LimitSet: ({ name, limit }) => ({ name, limit: toLimitJson(limit) }),
  LimitRemoved: ({ name }) => ({ name }),
  TargetSet: ({ target, concurrency, healthCheck }) => ({
    target,
    concurrency,
    ...(healthCheck === undefined ? {} : { health_check: maskHealthCheck(healthCheck) }),
  }),
  CalendarSet: ({ name }) => ({ name }),
  CalendarRemoved: ({ name }) => ({ name }),
  TargetsChanged: (event) => ({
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
  }),
  TokenCreated({ name, role, tags = null, namespace = null, expiresAtMs = null }) {
    return { name, role, tags, namespace, expires_at: formatTimestamp(expiresAtMs) };
  },
  TokenRevoked: ({ name }) => ({ name }),
  SchedulingPaused: () => ({}),
  SchedulingResumed: () => ({}),
  OperationRequested: ({ operation }) => operationDetails(operation),
  OperationEnded: ({ operation, end }) => ({
    ...operationDetails(operation),
    outcome: end.kind,
    reason: end.kind === 'refused' ? end.reason : null,
  }),
} satisfies { readonly [Type in TaskEvent['type']]?: (event: EventOf<Type>) => EventDetails };

export const EVENT_KINDS = [...Object.keys(DETAILS), ...RAFT_EVENT_KINDS] as readonly EventKind[];
const isPublished = (event: TaskEvent): event is PublishedEvent => Object.hasOwn(DETAILS, event.type);
const detailsOf = (event: PublishedEvent): EventDetails =>
  (DETAILS[event.type] as (event: TaskEvent) => EventDetails)(event);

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
