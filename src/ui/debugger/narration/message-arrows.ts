import type { NoteRecord, TracedMessage, TraceRecord } from '../../../trace/format.ts';

/** The lane of the server that receives the callbacks. */
export const TARGET_LANE = 'target';

interface Message {
  readonly from: string;
  readonly to: string;
  readonly kind: string;
  /** Messages have no IDs in a trace, so the sender's and the receiver's records are matched by route and content. */
  readonly key: string;
  /** `task` messages replicate or deliver tasks; `vote` messages belong to an election. Others are not drawn. */
  readonly category: 'vote' | 'task' | null;
}

/** A message in the sequence diagram, attached to a narrated moment. */
export interface MessageArrow extends Message {
  /** The index of the moment in which the message was sent. */
  readonly sentAt: number;
  readonly sentMs: number;
  /** The index of the first moment after the arrival, which may not exist yet. Null if the message has not arrived. */
  arrivedAt: number | null;
  isLost: boolean;
  /** Whether the trace shows neither an arrival nor a loss, because the receiver's records are missing. */
  hasNoData?: boolean;
}

/** Matches the narrated messages of a trace with their deliveries. */
export class ArrowMatcher {
  readonly all: MessageArrow[] = [];
  /** The undelivered messages by key, oldest first. Null stands for one that was not narrated. */
  readonly #undelivered = new Map<string, (MessageArrow | null)[]>();
  readonly #inFlight = new Set<MessageArrow>();

  /** Takes the lines in causal order. `moment` is the index of the line's moment, or of the next one if it has none. */
  add(line: TraceRecord, moment: number, isNarrated: boolean): void {
    const { got, sent } = listMessages(line);
    for (const { key } of got) {
      // A retry is identical to the original, and is the more likely one to have arrived.
      const arrow = this.#undelivered.get(key)?.pop();
      if (arrow == null) continue;
      arrow.arrivedAt = moment;
      arrow.isLost = false;
      this.#inFlight.delete(arrow);
    }
    for (const message of sent) {
      if (!isNarrated || message.category === null) {
        this.#undelivered.get(message.key)?.push(null);
        continue;
      }
      const arrow = { ...message, sentAt: moment, sentMs: line.atMs, arrivedAt: null, isLost: false };
      const copies = this.#undelivered.get(message.key) ?? [];
      copies.push(arrow);
      this.#undelivered.set(message.key, copies);
      this.#inFlight.add(arrow);
      this.all.push(arrow);
    }
  }

  /** A trace does not record losses, so its source decides what became of each message that has not arrived. */
  resolveUndelivered(classify: (arrow: MessageArrow) => 'in-flight' | 'lost' | 'no-data'): void {
    for (const arrow of this.#inFlight) {
      const outcome = classify(arrow);
      if (outcome === 'in-flight') continue;
      arrow.isLost = outcome === 'lost';
      arrow.hasNoData = outcome === 'no-data';
      this.#inFlight.delete(arrow);
    }
  }
}

type LineMessages = Readonly<Record<'got' | 'sent', readonly Message[]>>;

const NO_MESSAGES: LineMessages = { got: [], sent: [] };

export function listMessages(line: TraceRecord): LineMessages {
  if (line.what === 'note') return listCallbackMessages(line);
  if (line.what !== 'step') return NO_MESSAGES;
  return {
    got: (line.got ?? []).map((message) => toMessage(message.peer, line.node, message)),
    sent: (line.sent ?? []).map((message) => toMessage(line.node, message.peer, message)),
  };
}

function listCallbackMessages({ kind, says = {} }: NoteRecord): LineMessages {
  const content = { kind: 'callback', term: 0, says: { id: String(says.webhookId), attempt: Number(says.attempt) } };
  const request = toMessage(String(says.sender), TARGET_LANE, content);
  const response = toMessage(TARGET_LANE, String(says.sender), content);
  if (kind === 'callback sent') return { got: [], sent: [request] };
  if (kind === 'callback received') return { got: [request], sent: [response] };
  return kind === 'response received' ? { got: [response], sent: [] } : NO_MESSAGES;
}

function toMessage(from: string, to: string, { kind, term, says }: Omit<TracedMessage, 'peer'>): Message {
  const category = says.entries === 0 ? null : (CATEGORY_BY_KIND.get(kind) ?? null);
  return { from, to, kind, category, key: JSON.stringify([from, to, kind, term, says]) };
}

const CATEGORY_BY_KIND: ReadonlyMap<string, Message['category']> = new Map([
  ['pre-vote', 'vote'],
  ['pre-vote-answer', 'vote'],
  ['vote', 'vote'],
  ['vote-answer', 'vote'],
  ['append', 'task'],
  ['appended', 'task'],
  ['callback', 'task'],
]);
