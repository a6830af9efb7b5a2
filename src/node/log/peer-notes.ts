import type { ConnectedWorkers } from '../../dispatch/receivers.ts';
import { invariant } from '../../invariant.ts';
import { APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, READS_WAITING_MAX, SNAPSHOT_CHUNK_BYTES } from '../../raft/limits.ts';
import { isConfiguration } from '../../raft/membership.ts';
import type { Message, SnapshotMetadata } from '../../raft/messages.ts';
import type { Configuration, LogIndex, MemberId, Term } from '../../raft/types.ts';
import type { Command, CommandId } from '../../tasks/command.ts';
import type { JobReport } from '../../tasks/job.ts';
import type { AdminOperationOutcome, ClusterOperation } from '../../tasks/operation.ts';
import type { AttemptOutcome } from '../../tasks/outcome.ts';
import type { TaskId } from '../../tasks/task.ts';
import { BATCH_BYTES_MAX } from '../../transport/limits.ts';
import type { PeerBatch } from '../../transport/transport.ts';
import type { OneOfMany, OperationOutcome, SeenTargets, SubmitOutcome, WriteCommand } from '../api.ts';
import { ENTRY_BYTES_MAX, ENTRY_PAIRS_MAX, HTTP_URL_CHARS_MAX, PAIR_CHARS_MAX } from '../limits.ts';
import type { TracePage, TracePlace, TraceSpan } from './tracing.ts';

/**
 * The questions of nodes to their leader, apart from consensus. A question is repeated until it is answered, so it may
 * arrive several times or never.
 */
export type Ask =
  | { readonly type: 'submit'; readonly command: Command; readonly by: string }
  /** Many tasks of one request. */
  | { readonly type: 'submit-many'; readonly commands: readonly WriteCommand[]; readonly by: string }
  | { readonly type: 'report'; readonly report: AttemptReport }
  | { readonly type: 'operate'; readonly operation: ClusterOperation; readonly by: string }
  /** "This is the result of an operation." It comes from the node that carried it out. */
  | {
      readonly type: 'operation-ended';
      readonly requestId: CommandId;
      readonly end: AdminOperationOutcome;
      readonly nodeId: string;
    }
  /** The targets that are away. With a URL, they are also tried now. */
  | { readonly type: 'targets'; readonly retry: string | null }
  /** "I have started. Make that known, so that I can get claims." */
  | { readonly type: 'start'; readonly nodeId: string; readonly instance: string; readonly incarnation: number };

/** The result of an attempt, from the node that made it. */
export interface AttemptReport {
  readonly taskId: TaskId;
  readonly run: number;
  readonly attempt: number;
  /** A report of the target comes from the node that got it. */
  readonly outcome: AttemptOutcome | JobReport;
}

/** The state of a member, as another one sees it. */
export interface Sighting {
  readonly member: MemberId;
  readonly httpUrl: string | null;
  readonly matchIndex: LogIndex | null;
  readonly lagMs: number | null;
  readonly alive: boolean;
}

/** The limit of requests in flight of one incarnation of a node. */
export interface InFlightLimit {
  readonly max: number;
  readonly incarnation: number;
}

export type Answer =
  /** `takesMany`: this leader understands `submit-many`. One of an earlier version does not, and does not say so. */
  | { readonly type: 'submitted'; readonly outcome: SubmitOutcome; readonly takesMany?: true }
  | { readonly type: 'submitted-many'; readonly outcomes: readonly OneOfMany[] }
  | { readonly type: 'operated'; readonly outcome: OperationOutcome }
  | { readonly type: 'targets'; readonly seen: SeenTargets }
  /** It is committed, now or before. */
  | { readonly type: 'taken' }
  | { readonly type: 'not-leading' };

/**
 * Notes that nodes send to each other. `term` is the term of the leader that is asked. No other leader does what the
 * question asks for, even if a copy of it arrives later.
 */
export type PeerNote =
  /** Versions without the setting `max_in_flight` neither send nor read `inFlight`. */
  | { readonly kind: 'here'; readonly httpUrl: string; readonly inFlight?: InFlightLimit }
  | { readonly kind: 'seen'; readonly members: readonly Sighting[] }
  | { readonly kind: 'ask'; readonly askId: CommandId; readonly ask: Ask; readonly term: Term }
  | { readonly kind: 'answer'; readonly askId: CommandId; readonly answer: Answer; readonly term: Term }
  /** "These programs are connected to me, since this start of mine." */
  | { readonly kind: 'receiving'; readonly programs: ConnectedWorkers; readonly incarnation: number }
  /** "This start of mine is about to end." */
  | { readonly kind: 'retiring'; readonly incarnation: number }
  /** The answer to that. The log has no claim for the ending node after this entry. */
  | { readonly kind: 'retired'; readonly lastIndex: LogIndex }
  /** Somebody wants to see the trace of the receiver, and the answer to that. */
  | {
      readonly kind: 'trace-asked';
      readonly askId: number;
      readonly place: TracePlace | null;
      readonly span?: TraceSpan;
    }
  | { readonly kind: 'trace-told'; readonly askId: number; readonly page: TracePage }
  | StateAsked
  | StateTold;

/** "My state and its last copy are damaged. Give me a piece of yours." */
export interface StateAsked {
  readonly kind: 'state-asked';
  /** The copy from which the asking node already has a part. Null if it has none. */
  readonly snapshotId: string | null;
  readonly offset: number;
  /** The log of the asking node begins here, so an older copy is of no use. */
  readonly fromIndex: LogIndex;
}
/** A piece of a copy, or null while the copy is being made. */
export interface StateTold {
  readonly kind: 'state-told';
  readonly piece: {
    readonly head: SnapshotMetadata;
    readonly offset: number;
    /** In Base64. */
    readonly data: string;
    readonly checksum: number;
  } | null;
}

const ASKS: ReadonlySet<unknown> = new Set<Ask['type']>([
  'submit',
  'submit-many',
  'report',
  'start',
  'operate',
  'operation-ended',
  'targets',
]);
const ANSWERS: ReadonlySet<unknown> = new Set<Answer['type']>([
  'submitted',
  'submitted-many',
  'operated',
  'targets',
  'taken',
  'not-leading',
]);

/**
 * Returns null if this is not a note. It is dropped and counted then. The details of a question are checked where it is
 * decided.
 */
export function readNote(note: unknown): PeerNote | null {
  if (typeof note !== 'object' || note === null) return null;
  const { kind, askId, ask, answer, term, httpUrl, members, incarnation, lastIndex, place, page } = note as Readonly<
    Record<string, unknown>
  >;
  if (kind === 'trace-asked') {
    const { span = { fromMs: 0, untilMs: 0 } } = note as { readonly span?: unknown };
    const isWhole = (place === null || isPlace(place)) && areCounts(span, ['fromMs', 'untilMs']);
    return Number.isSafeInteger(askId) && isWhole ? (note as PeerNote) : null;
  }
  if (kind === 'trace-told') return Number.isSafeInteger(askId) && isTracePage(page) ? (note as PeerNote) : null;
  if (kind === 'state-asked') return isStateAsked(note) ? (note as PeerNote) : null;
  if (kind === 'state-told') return isStateTold(note) ? (note as PeerNote) : null;
  if (kind === 'receiving') {
    const { programs } = note as { readonly programs?: object };
    const isWhole = Object.values(programs ?? {}).every((program) => areCounts(program, ['places', 'sinceMs']));
    return typeof programs === 'object' && isWhole && Number.isSafeInteger(incarnation) ? (note as PeerNote) : null;
  }
  if (kind === 'retiring') return Number.isSafeInteger(incarnation) ? (note as PeerNote) : null;
  if (kind === 'retired') return Number.isSafeInteger(lastIndex) ? (note as PeerNote) : null;
  if (kind === 'here') return isUrl(httpUrl) && hasValidLimit(note) ? (note as PeerNote) : null;
  if (kind === 'seen') return Array.isArray(members) && members.every(isSighting) ? (note as PeerNote) : null;
  if (typeof askId !== 'string' || askId === '' || !Number.isSafeInteger(term)) return null;
  if (kind === 'ask') return isOneOf(ask, ASKS) ? (note as PeerNote) : null;
  if (kind === 'answer') return isOneOf(answer, ANSWERS) ? (note as PeerNote) : null;
  return null;
}

/** People see this URL and may follow it. */
const isUrl = (value: unknown): boolean =>
  typeof value === 'string' && value.length <= HTTP_URL_CHARS_MAX && /^https?:$/.test(URL.parse(value)?.protocol ?? '');

const areCounts = (value: unknown, names: readonly string[]): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' &&
  value !== null &&
  names.every((name) => Number.isSafeInteger((value as Readonly<Record<string, unknown>>)[name]));

function hasValidLimit({ inFlight }: { readonly inFlight?: unknown }): boolean {
  return inFlight === undefined || (areCounts(inFlight, ['max', 'incarnation']) && Number(inFlight.max) > 0);
}

const isPlace = (value: unknown): boolean => areCounts(value, ['epoch', 'line']);

/** The readers of the lines check their content. Nothing here depends on it. */
const isTracePage = (value: unknown): boolean =>
  areCounts(value, ['epoch', 'skipped']) &&
  Array.isArray(value.lines) &&
  value.lines.every((line) => areCounts(line, ['line']));

function isStateAsked(note: object): boolean {
  const { snapshotId } = note as Partial<StateAsked>;
  return areCounts(note, ['offset', 'fromIndex']) && (snapshotId === null || typeof snapshotId === 'string');
}

function isStateTold(note: object): boolean {
  const { piece } = note as Partial<StateTold>;
  if (piece === null) return true;
  if (!areCounts(piece, ['offset', 'checksum']) || typeof piece.data !== 'string') return false;
  const { head } = piece as Partial<NonNullable<StateTold['piece']>>;
  return (
    areCounts(head, ['index', 'term', 'bytes']) &&
    typeof head.snapshotId === 'string' &&
    isConfiguration((head.configuration ?? null) as SnapshotMetadata['configuration'] | null)
  );
}

function isSighting(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { member, httpUrl, matchIndex, lagMs, alive } = value as Readonly<Record<string, unknown>>;
  const areNumbers = [matchIndex, lagMs].every((number) => number === null || typeof number === 'number');
  return typeof member === 'string' && (httpUrl === null || isUrl(httpUrl)) && areNumbers && typeof alive === 'boolean';
}

const isOneOf = (body: unknown, types: ReadonlySet<unknown>): boolean =>
  typeof body === 'object' && body !== null && types.has((body as Readonly<Record<string, unknown>>).type);

/**
 * Cuts what one turn has for another node into batches that the transport can carry (I10). Encoding everything twice to
 * know its size would cost more than sending it, so the sizes here are upper bounds. The text inside is JSON, which has
 * no control characters. Inside another JSON text, a character of it takes three bytes at most.
 */
const BYTES_PER_CHAR_MAX = 3;
/** Names and numbers around the data of an entry, and around the rest of a message. */
const ENTRY_FRAME_BYTES = 96;
const MESSAGE_FRAME_BYTES = 768;
const BATCH_FRAME_BYTES = 256;
const READ_ID_BYTES_MAX = 17;
/** Node id, instance and kind. */
const MEMBER_BYTES_MAX = 192;

/** A note with its size. The size is computed once, when the note is made. */
export interface MeasuredNote {
  readonly note: PeerNote;
  readonly bytes: number;
}

export const measured = (note: PeerNote): MeasuredNote => ({ note, bytes: bytesOfJson(note) });

/** An upper bound for the size of a value that is sent as JSON. */
export const bytesOfJson = (value: unknown): number => JSON.stringify(value).length * BYTES_PER_CHAR_MAX;

/** An upper bound for the size of a message, without encoding it. */
function bytesOfMessage(message: Message): number {
  switch (message.type) {
    case 'append':
      return message.entries.reduce((sum, { data }) => sum + bytesOfEntry(data.length), MESSAGE_FRAME_BYTES);
    case 'snapshot-chunk':
      return MESSAGE_FRAME_BYTES + base64Bytes(message.data.length) + bytesOfMembers(message.head.configuration);
    case 'read-index':
    case 'read-index-answer':
      return MESSAGE_FRAME_BYTES + message.readIds.length * READ_ID_BYTES_MAX;
    default:
      return MESSAGE_FRAME_BYTES;
  }
}

const bytesOfEntry = (chars: number): number => ENTRY_FRAME_BYTES + chars * BYTES_PER_CHAR_MAX;
const base64Bytes = (bytes: number): number => 4 * Math.ceil(bytes / 3);
const bytesOfMembers = ({ members, outgoing = [] }: Configuration): number =>
  (members.length + outgoing.length) * MEMBER_BYTES_MAX;

type Batch = Pick<PeerBatch, 'raft' | 'notes'>;

/**
 * Returns the batches in order. Messages come first, because notes can wait. A note that fits into no batch is not
 * sent, and `tooLarge` is called.
 */
export function* batchesOf(
  raft: readonly Message[],
  notes: readonly MeasuredNote[],
  tooLarge: () => void,
): Generator<Batch> {
  let batch: { readonly raft: Message[]; readonly notes: PeerNote[] } = { raft: [], notes: [] };
  let room = BATCH_BYTES_MAX - BATCH_FRAME_BYTES;
  const whole = room;
  function* take(bytes: number): Generator<Batch> {
    if (bytes > room) {
      yield batch;
      batch = { raft: [], notes: [] };
      room = whole;
    }
    room -= bytes;
  }
  for (const message of raft) {
    const bytes = bytesOfMessage(message);
    invariant(bytes <= whole, 'I10', `a message ${message.type} of up to ${bytes} bytes fits no batch`);
    yield* take(bytes);
    batch.raft.push(message);
  }
  for (const { note, bytes } of notes) {
    if (bytes > whole) {
      tooLarge();
      continue;
    }
    yield* take(bytes);
    batch.notes.push(note);
  }
  if (batch.raft.length > 0 || batch.notes.length > 0) yield batch;
}

/** The largest entry must fit into one batch, and so must all other messages. */
const room = BATCH_BYTES_MAX - BATCH_FRAME_BYTES - MESSAGE_FRAME_BYTES;
/** This adds the commas between the decisions and the text before the first one. */
const ENTRY_CHARS_MAX = Math.max(ENTRY_BYTES_MAX, PAIR_CHARS_MAX) + ENTRY_PAIRS_MAX + 64;
invariant(bytesOfEntry(ENTRY_CHARS_MAX) <= room, 'I10', 'the largest entry fits a batch');
invariant(
  APPEND_ENTRIES_MAX * ENTRY_FRAME_BYTES + APPEND_BYTES_MAX * BYTES_PER_CHAR_MAX <= room,
  'I10',
  'the largest append fits a batch',
);
invariant(READS_WAITING_MAX * READ_ID_BYTES_MAX <= room, 'I10', 'all reads that may wait fit a batch');
invariant(
  base64Bytes(SNAPSHOT_CHUNK_BYTES) + 2 * 64 * MEMBER_BYTES_MAX <= room,
  'I10',
  'a piece of a snapshot fits a batch',
);
