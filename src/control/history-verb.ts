import { type Static, Type } from 'typebox';
import { unreachable } from '../invariant.ts';
import type { SchedulerNode } from '../node/api.ts';
import { type ClusterRecord, LEADERSHIP_CAUSES, type MemberChange } from '../tasks/cluster-history.ts';
import type { ClusterOperation, OperationRecord } from '../tasks/operation.ts';
import { done, type Verb } from './verb.ts';

/** The changes of members, with the names that the API has for them. */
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

const closed = { additionalProperties: false } as const;
const text = (description: string) => Type.Unsafe<string | null>({ type: ['string', 'null'], description });

const itemSchema = Type.Object(
  {
    at: Type.String({ format: 'date-time', description: 'When it happened, the last time.' }),
    times: Type.Integer({ minimum: 1, description: 'How often this happened with nothing else in between.' }),
    first_at: Type.String({ format: 'date-time', description: 'When it happened for the first of these times.' }),
    kind: Type.Unsafe<(typeof KINDS)[number]>({ type: 'string', enum: [...KINDS] }),
    what: Type.String({ description: 'What happened, in words.' }),
    why: text('Why it happened, in words; for an operation, what came of it.'),
    node_id: text('The node that it is about, if it is about one.'),
    by: text('Who asked for it, as in the audit. Null if nobody did.'),
    term: Type.Unsafe<number | null>({
      type: ['integer', 'null'],
      description: 'The term that a new leader began.',
    }),
    before: text('The leader before, as far as the new one knew it.'),
    cause: Type.Unsafe<(typeof LEADERSHIP_CAUSES)[number] | null>({
      type: ['string', 'null'],
      enum: [...LEADERSHIP_CAUSES, null],
      description:
        'Why there is a new leader. The one before handed over (`handed_over`), was `drained`, `stopped` or `removed`, its process had ended (`process_ended`), or it was `silent` for too long. `none_known`: the new leader had heard of none since its start.',
    }),
    request_id: text('The id under which the audit has this operation.'),
  },
  closed,
);
type Item = Static<typeof itemSchema>;
type Once = Omit<Item, 'times' | 'first_at'>;

const NOTHING = { node_id: null, by: null, term: null, before: null, cause: null, request_id: null } as const;

function itemOfRecord(record: ClusterRecord): Once {
  const shared = {
    ...NOTHING,
    at: new Date(record.atMs).toISOString(),
    ...recordInWords(record),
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

const itemOfOperation = (record: OperationRecord): Once => ({
  ...NOTHING,
  at: new Date(record.atMs).toISOString(),
  kind: 'operation',
  ...operationInWords(record),
  node_id: 'nodeId' in record.operation ? record.operation.nodeId : null,
  by: record.by,
  request_id: record.requestId,
});

/**
 * Operations are kept in the audit. Where times are equal, they come before what they caused. A node that was restarted
 * all night is one item, so that it does not hide everything else.
 */
function itemsOf(node: SchedulerNode): readonly Item[] {
  const all = [...node.operations().map(itemOfOperation), ...node.history().map(itemOfRecord)];
  const items: Item[] = [];
  for (const item of all.sort((a, b) => Date.parse(a.at) - Date.parse(b.at))) {
    const last = items.at(-1);
    const isAgain = item.kind !== 'operation' && item.what === last?.what && item.why === last.why;
    if (isAgain) items.pop();
    items.push({ ...item, times: isAgain ? last.times + 1 : 1, first_at: isAgain ? last.first_at : item.at });
  }
  return items.reverse();
}

export const historyVerb: Verb = {
  name: 'history',
  access: 'read',
  about: 'cluster',
  summary:
    'List what happened to the cluster and why, newest first: leaders, starts of nodes, changes of members, and what operators asked for; it survives restarts',
  input: Type.Object({}, closed),
  output: Type.Object({ items: Type.Array(itemSchema) }, closed),
  errors: [],
  run: async (_input, { node }) => done({ items: itemsOf(node) }),
};

/** An event of the cluster in words: what happened, and its cause or result. */
interface Told {
  readonly what: string;
  readonly why: string | null;
}

/** `by` as in the audit. Without tokens, nobody knows who it was. */
function whoOf(by: string): string {
  if (by === 'anonymous') return 'somebody';
  if (by === 'nats') return 'somebody over NATS';
  return by === 'token' ? 'somebody with the token of the nodes' : by.replace(/^token:/, '');
}

export function recordInWords(record: ClusterRecord): Told {
  switch (record.type) {
    case 'leader':
      return {
        what: `${record.nodeId} became the leader${record.before === record.nodeId ? ' again' : ''}`,
        why: `${causeInWords(record)}${record.silentMs >= 1_000 ? `. Nobody led for ${roughly(record.silentMs)}` : ''}`,
      };
    case 'start':
      return { what: `${record.nodeId} was started`, why: null };
    case 'member':
      return changeInWords(record);
    default:
      return unreachable(record);
  }
}

function roughly(ms: number): string {
  const [unitMs, unit] = ms < 120_000 ? [1_000, 's'] : ms < 7_200_000 ? [60_000, 'min'] : [3_600_000, 'h'];
  return `${Math.round(ms / unitMs)} ${unit}`;
}

function causeInWords({ nodeId, before, cause, by }: Extract<ClusterRecord, { readonly type: 'leader' }>): string {
  if (before === nodeId) return 'it had lost contact with most voters for a while';
  switch (cause) {
    case 'handed_over':
      return by == null ? `${before} handed over` : `${before} handed over, because ${whoOf(by)} asked for it`;
    case 'drained':
      return `${before} handed over, because ${whoOf(by ?? 'anonymous')} drained it`;
    case 'stopped':
      return `${before} handed over, because it was being stopped`;
    case 'removed':
      return `${before} was removed from the cluster${by == null ? '' : ` by ${whoOf(by)}`}`;
    case 'process_ended':
      return `the process of ${before} had ended: it crashed, or was killed`;
    case 'silent':
      return `${before} was silent for too long: it was overloaded or cut off, or its machine had failed`;
    case 'none_known':
      return `it had just been started, and heard of no leader`;
    default:
      return unreachable(cause);
  }
}

function changeInWords({ nodeId, kind, change, by }: MemberChange): Told {
  const asked = by === null ? null : `${whoOf(by)} asked for it`;
  switch (change) {
    case 'known':
      return { what: `${nodeId} was a ${kind} when this history began`, why: null };
    case 'joined':
      return { what: `${nodeId} joined as a ${kind}`, why: asked ?? 'it was started to join' };
    case 'returned':
      return { what: `${nodeId} came back as a ${kind}`, why: asked ?? 'its data directory was empty' };
    case 'promoted':
      return { what: `${nodeId} became a ${kind}`, why: asked ?? 'it had caught up with the others' };
    case 'removed':
      return {
        what: kind === 'voter' ? `${nodeId} was removed, and voted no more` : `${nodeId} was removed`,
        why: asked ?? 'the cluster was begun anew without it',
      };
    case 'stopped':
      return { what: `${nodeId} was stopped`, why: null };
    case 'silent':
      return { what: `${nodeId} stopped answering`, why: 'it hung, was cut off, or had ended' };
    case 'answers':
      return { what: `${nodeId} answered again`, why: null };
    default:
      return unreachable(change);
  }
}

function operationInWords({ operation, by, ended }: OperationRecord): Told {
  const what = `${whoOf(by).replace(/^somebody/, 'Somebody')} asked to ${wishOf(operation)}`;
  switch (ended?.end.kind) {
    case 'done':
      return { what, why: 'done' };
    case 'refused':
      return { what, why: `refused: ${ended.end.reason}` };
    default:
      return { what, why: 'what came of it is not known' };
  }
}

function describeTargetChange({
  target,
  concurrency,
  healthCheck,
}: Extract<ClusterOperation, { type: 'set-target' }>): string {
  const changes = concurrency === undefined ? [] : [`set the concurrency of ${target}`];
  if (healthCheck !== undefined)
    changes.push(`${healthCheck.url === null ? 'remove' : 'set'} the health check of ${healthCheck.prefix}`);
  return changes.join(' and ');
}

function wishOf(operation: ClusterOperation): string {
  switch (operation.type) {
    case 'add-member':
      return `add ${operation.nodeId} as a ${operation.kind}`;
    case 'promote-member':
      return `make ${operation.nodeId} a voter`;
    case 'remove-member':
      return `remove ${operation.nodeId}`;
    case 'transfer-leadership':
      return `make ${operation.to ?? 'another node'} the leader`;
    case 'drain-node':
      return `drain ${operation.nodeId}`;
    case 'undrain-node':
      return `undrain ${operation.nodeId}`;
    case 'pause-scheduling':
      return 'pause all scheduling';
    case 'resume-scheduling':
      return 'resume all scheduling';
    case 'set-limit':
      return `set the limit ${operation.name}`;
    case 'remove-limit':
      return `remove the limit ${operation.name}`;
    case 'set-target':
      return describeTargetChange(operation);
    case 'set-calendar':
      return `set the calendar ${operation.name}`;
    case 'remove-calendar':
      return `remove the calendar ${operation.name}`;
    case 'create-token':
      return `create the token ${operation.name}`;
    case 'revoke-token':
      return `revoke the token ${operation.name}`;
    case 'compact-log':
      return `shorten the log of ${operation.nodeId}`;
    case 'back-up':
      return `back up ${operation.nodeId}`;
    case 'set-log-level':
      return `set the log level of ${operation.nodeId} to ${operation.level}`;
    case 'set-trace':
      return `${operation.on ? 'trace' : 'stop tracing'} consensus on ${operation.nodeId}`;
    default:
      return unreachable(operation);
  }
}
