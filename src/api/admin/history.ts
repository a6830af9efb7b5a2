import { type Static, Type } from 'typebox';
import { unreachable } from '../../lib/base/invariant.ts';
import type { SchedulerNode } from '../../node/api.ts';
import { definitionOf } from '../../node/cluster/admin/operations/catalog.ts';
import {
  type ClusterRecord,
  LEADERSHIP_CAUSES,
  type MemberChange,
  UNNAMED_OPERATOR,
} from '../../tasks/cluster/cluster-history.ts';
import { downtimeOf } from '../../tasks/cluster/downtime.ts';
import { describeAbsences, describeLength, toDowntimeJson } from '../../tasks/cluster/downtime-format.ts';
import type { OperationRecord } from '../../tasks/cluster/operation.ts';
import { adminSuccess, defineOperation } from './operation.ts';
import { closedObject, enumSchema, nullable, nullableEnum, timestampSchema } from './schema-builders.ts';

/** Maps membership changes to their kinds in the API. */
const KIND_OF_CHANGE = {
  known: 'member_known',
  joined: 'member_joined',
  returned: 'member_returned',
  promoted: 'member_promoted',
  removed: 'member_removed',
  stopped: 'member_stopped',
  silent: 'member_silent',
  answers: 'member_answers',
} as const satisfies Readonly<Record<MemberChange['change'], string>>;

const KINDS = ['leader_elected', 'node_started', ...Object.values(KIND_OF_CHANGE), 'operation'] as const;

const itemSchema = closedObject({
  at: timestampSchema('When the event last occurred.'),
  times: Type.Integer({ minimum: 1, description: 'How many times in a row the event occurred.' }),
  first_at: timestampSchema('When the first of these consecutive events occurred.'),
  kind: enumSchema(KINDS),
  what: Type.String({ description: 'A human-readable description of the event.' }),
  why: nullable('string', 'A human-readable cause of the event; for an operation, its outcome.'),
  node_id: nullable('string', 'The node that the event concerns, if any.'),
  by: nullable('string', 'Who requested the change, as shown in the audit log. Null if it was not requested.'),
  term: nullable('integer', 'The term that a new leader began.'),
  before: nullable('string', 'The previous leader, if the new leader knew it.'),
  cause: nullableEnum(
    LEADERSHIP_CAUSES,
    'Why there is a new leader. The previous leader transferred leadership (`handed_over`), was `drained`, `stopped` or `removed`, it had exited or lost its connection (`process_ended`), or the new leader had lost contact with it (`silent`). `none_known`: the new leader had not seen a leader since it started.',
  ),
  request_id: nullable('string', 'The id of this operation in the audit log.'),
  downtime: Type.Optional(
    closedObject(
      {
        from: timestampSchema('When a leader was last known to work.'),
        to: timestampSchema('When the downtime ended.'),
        estimated: Type.Boolean({ description: 'Whether the downtime may have begun later than `from`.' }),
        absences: Type.Array(
          closedObject({
            node_id: Type.String({ description: 'The member that reports this about itself.' }),
            cause: Type.String({ description: 'Such as `no_nats`, `no_quorum`, `stalled`, `stopped` or `crashed`.' }),
            from: timestampSchema('When the absence began. A crash can be up to ten seconds later.'),
            to: timestampSchema('When the absence ended.'),
            unheard: Type.Array(Type.String(), { description: 'With `no_quorum`, the voters that sent it nothing.' }),
          }),
          { description: 'Why voters could not take part. Each reports this when it is back.' },
        ),
      },
      { description: 'The period without a working leader that this event ended. Absent if its start is unknown.' },
    ),
  ),
});
type HistoryItem = Static<typeof itemSchema>;
type HistoryEvent = Omit<HistoryItem, 'times' | 'first_at'>;

const NULL_FIELDS = { node_id: null, by: null, term: null, before: null, cause: null, request_id: null } as const;

function fromClusterRecord(record: ClusterRecord): HistoryEvent {
  const downtime = downtimeOf(record);
  const shared = {
    ...NULL_FIELDS,
    at: new Date(record.atMs).toISOString(),
    ...describeClusterRecord(record),
    ...(downtime && { downtime: toDowntimeJson(downtime) }),
    node_id: record.nodeId,
  };
  switch (record.type) {
    case 'leader': {
      const { by, term, before, cause } = record;
      return { ...shared, kind: 'leader_elected', by, term, before, cause };
    }
    case 'start':
      return { ...shared, kind: 'node_started' };
    case 'member':
      return { ...shared, kind: KIND_OF_CHANGE[record.change], by: record.by };
  }
}

const fromOperationRecord = (record: OperationRecord): HistoryEvent => ({
  ...NULL_FIELDS,
  at: new Date(record.atMs).toISOString(),
  kind: 'operation',
  ...describeOperationRecord(record),
  node_id: 'nodeId' in record.operation ? record.operation.nodeId : null,
  by: record.by,
  request_id: record.requestId,
});

/**
 * Merges the audit log with the cluster history, newest first. At equal timestamps, an operation precedes its effects.
 * Consecutive identical events collapse into one item, so that a node that restarted all night does not hide everything
 * else.
 */
function buildHistory(node: SchedulerNode): readonly HistoryItem[] {
  const all = [...node.view('operations').map(fromOperationRecord), ...node.view('history').map(fromClusterRecord)];
  const items: HistoryItem[] = [];
  for (const item of all.sort((a, b) => Date.parse(a.at) - Date.parse(b.at))) {
    const last = items.at(-1);
    const isRepeat = item.kind !== 'operation' && item.what === last?.what && item.why === last.why;
    if (isRepeat) items.pop();
    items.push({ ...item, times: isRepeat ? last.times + 1 : 1, first_at: isRepeat ? last.first_at : item.at });
  }
  return items.reverse();
}

export const historyOperation = defineOperation({
  name: 'history',
  access: 'read',
  scope: 'cluster',
  summary:
    'List cluster events and their causes, newest first: leader elections, node starts, membership changes and admin operations; the history survives restarts',
  input: closedObject({}),
  output: closedObject({ items: Type.Array(itemSchema) }),
  run: async (_input, { node }) => adminSuccess({ items: buildHistory(node) }),
});

/** A human-readable description of a cluster event: what happened, and its cause or result. */
interface HistoryDescription {
  readonly what: string;
  readonly why: string | null;
}

/** Formats the `by` field of the audit log. Without named tokens, the actor cannot be identified. */
function describeActor(by: string): string {
  if (by === 'anonymous') return 'an anonymous client';
  if (by === UNNAMED_OPERATOR) return 'an operator';
  if (by === 'nats') return 'a client via NATS';
  return by === 'token' ? 'the root token' : by.replace(/^token:/, '');
}

export function describeClusterRecord(record: ClusterRecord): HistoryDescription {
  switch (record.type) {
    case 'leader':
      return {
        what: `${record.nodeId} became the leader${record.before === record.nodeId ? ' again' : ''}`,
        why: withDowntime(describeLeadershipCause(record), record),
      };
    case 'start':
      return { what: `${record.nodeId} was started`, why: null };
    case 'member': {
      const { what, why } = describeMemberChange(record);
      return { what, why: withDowntime(why, record) };
    }
    default:
      return unreachable(record);
  }
}

/** Appends the length of the downtime, and what the members have reported about it. */
function withDowntime(cause: string | null, record: ClusterRecord): string | null {
  const downtime = downtimeOf(record);
  if (downtime === null) return cause;
  const { fromMs, untilMs, absences } = downtime;
  const hasLostContact = record.type === 'leader' && record.cause === 'silent';
  // A record stored up to 0.7.0 counts from the last message that the winner had read, which may predate a stall.
  if (hasLostContact && untilMs - fromMs < 1_000 && absences.length === 0) return cause;
  // The previous leader may have been healthy.
  const wasWinnerAbsent = hasLostContact && absences.some(({ nodeId }) => nodeId === record.nodeId);
  return [wasWinnerAbsent ? null : cause, describeLength(downtime), ...describeAbsences(downtime)]
    .filter(Boolean)
    .join('. ');
}

function describeLeadershipCause({
  nodeId,
  before,
  cause,
  by,
}: Extract<ClusterRecord, { readonly type: 'leader' }>): string {
  if (before === nodeId) return 'it had lost contact with most voters for a while';
  switch (cause) {
    case 'handed_over':
      return by == null
        ? `${before} transferred leadership`
        : `${before} transferred leadership, because ${describeActor(by)} requested it`;
    case 'drained':
      return `${before} transferred leadership, because ${describeActor(by ?? 'anonymous')} drained it`;
    case 'stopped':
      return `${before} transferred leadership, because it was shutting down`;
    case 'removed':
      return `${before} was removed from the cluster${by == null ? '' : ` by ${describeActor(by)}`}`;
    case 'process_ended':
      return `${before} had exited, or lost its connection`;
    case 'silent':
      return `it had lost contact with ${before}`;
    case 'none_known':
      return 'it had seen no leader since its start';
    default:
      return unreachable(cause);
  }
}

function describeMemberChange({ nodeId, kind, change, by }: MemberChange): HistoryDescription {
  const requestedBy = by === null ? null : `${describeActor(by)} requested it`;
  switch (change) {
    case 'known':
      return { what: `${nodeId} was a ${kind} when this history began`, why: null };
    case 'joined':
      return { what: `${nodeId} joined as a ${kind}`, why: requestedBy ?? 'it was started to join the cluster' };
    case 'returned':
      return { what: `${nodeId} rejoined as a ${kind}`, why: requestedBy ?? 'its data directory was empty' };
    case 'promoted':
      return { what: `${nodeId} became a ${kind}`, why: requestedBy ?? 'it had caught up with the others' };
    case 'removed':
      return {
        what: kind === 'voter' ? `${nodeId} was removed as a voter` : `${nodeId} was removed`,
        why: requestedBy ?? 'the cluster was rebuilt without it',
      };
    case 'stopped':
      return { what: `${nodeId} was stopped`, why: null };
    case 'silent':
      return { what: `${nodeId} stopped responding`, why: 'it may have hung, exited or lost its connection' };
    case 'answers':
      return { what: `${nodeId} responded again`, why: null };
    default:
      return unreachable(change);
  }
}

function describeOperationRecord({ operation, by, ended }: OperationRecord): HistoryDescription {
  const actor = describeActor(by).replace(
    /^(?:an?|the) /,
    (article) => article.charAt(0).toUpperCase() + article.slice(1),
  );
  const { audit } = definitionOf(operation);
  const what = `${actor} asked to ${audit(operation, (infinitive) => infinitive)}`;
  switch (ended?.end.kind) {
    case 'done':
      return { what: `${actor} ${audit(operation, (_, past) => past)}`, why: 'done' };
    case 'refused':
      return { what, why: `refused: ${ended.end.reason}` };
    default:
      return { what, why: 'the outcome is unknown' };
  }
}
