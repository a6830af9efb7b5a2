import type { StepRecord, TracedMessage, TraceRecord } from '../../trace/format.ts';

/** A message in the sequence diagram, attached to a narrated moment. */
export interface MessageArrow {
  readonly from: string;
  readonly to: string;
  /** `task` messages replicate tasks or acknowledge that they are on disk; `vote` messages belong to an election. */
  readonly category: 'vote' | 'task';
  /** The index of the moment in which the message was sent. */
  readonly sentAt: number;
  readonly sentMs: number;
  /**
   * The index of the first moment after the arrival (that moment may not exist yet), or null if the message has not
   * arrived.
   */
  arrivedAt: number | null;
  isLost: boolean;
  /** Whether the trace shows neither an arrival nor a loss, because the receiver's records are missing. */
  hasNoData?: boolean;
}

/** The maximum message latency in the sandbox. An identical message that arrives later is a different message. */
const SANDBOX_LATENCY_MS_MAX = 5;

/**
 * Matches the narrated messages with their deliveries. Messages have no IDs in a trace, so matching relies on FIFO
 * order between two nodes.
 */
export class MessageArrowMatcher {
  readonly all: MessageArrow[] = [];
  readonly #inFlight = new Map<MessageArrow, TracedMessage>();

  /**
   * Marks the in-flight messages that arrived in this line or have timed out. `moment` is the index of the next moment.
   */
  trackDeliveries(line: TraceRecord, moment: number): void {
    for (const arrow of this.#inFlight.keys()) {
      if (line.atMs - arrow.sentMs <= SANDBOX_LATENCY_MS_MAX) continue;
      arrow.isLost = true;
      this.#inFlight.delete(arrow);
    }
    if (line.what !== 'step') return;
    for (const message of line.got ?? []) {
      const found = [...this.#inFlight].find(
        ([{ from, to }, sent]) => from === message.peer && to === line.node && isSameMessage(sent, message),
      )?.[0];
      if (found === undefined) continue;
      found.arrivedAt = moment;
      found.isLost = false;
      this.#inFlight.delete(found);
    }
  }

  /**
   * Adds arrows for the messages sent by a line that was narrated as `moment`. `canReach` returns whether a node is
   * currently reachable.
   */
  addArrows(line: TraceRecord, moment: number, canReach: (node: string) => boolean): void {
    if (line.what !== 'step') return;
    for (const message of line.sent ?? []) {
      const arrow = createArrow(line, message, moment);
      if (arrow === null) continue;
      arrow.isLost = !canReach(arrow.to);
      this.all.push(arrow);
      this.#inFlight.set(arrow, message);
    }
  }
}

/** Returns the arrow of a sent message, or null if such messages are not drawn. */
export function createArrow({ node, atMs }: StepRecord, message: TracedMessage, moment: number): MessageArrow | null {
  const category = CATEGORY_BY_KIND[message.kind];
  if (category === undefined || message.says.entries === 0) return null;
  return { from: node, to: message.peer, category, sentAt: moment, sentMs: atMs, arrivedAt: null, isLost: false };
}

const CATEGORY_BY_KIND: Readonly<Record<string, MessageArrow['category']>> = {
  'pre-vote': 'vote',
  'pre-vote-answer': 'vote',
  vote: 'vote',
  'vote-answer': 'vote',
  append: 'task',
  appended: 'task',
};

export const isSameMessage = (one: TracedMessage, other: TracedMessage): boolean =>
  one.kind === other.kind && one.term === other.term && JSON.stringify(one.says) === JSON.stringify(other.says);
