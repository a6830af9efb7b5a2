import type { TracedMessage, TraceRecord } from '../../trace/format.ts';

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
  readonly #inFlightMsMax: number;

  constructor(inFlightMsMax = SANDBOX_LATENCY_MS_MAX) {
    this.#inFlightMsMax = inFlightMsMax;
  }

  /**
   * Marks the in-flight messages that arrived in this line or have timed out. `moment` is the index of the next moment.
   */
  trackDeliveries(line: TraceRecord, moment: number): void {
    for (const arrow of this.#inFlight.keys()) {
      if (line.atMs - arrow.sentMs <= this.#inFlightMsMax) continue;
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
      const category = CATEGORY_BY_KIND[message.kind];
      if (category === undefined || message.says.entries === 0) continue;
      const { node: from, atMs: sentMs } = line;
      const { peer: to } = message;
      const arrow: MessageArrow = {
        from,
        to,
        category,
        sentAt: moment,
        sentMs,
        arrivedAt: null,
        isLost: !canReach(to),
      };
      this.all.push(arrow);
      this.#inFlight.set(arrow, message);
    }
  }
}

const CATEGORY_BY_KIND: Readonly<Record<string, MessageArrow['category']>> = {
  'pre-vote': 'vote',
  'pre-vote-answer': 'vote',
  vote: 'vote',
  'vote-answer': 'vote',
  append: 'task',
  appended: 'task',
};

const isSameMessage = (one: TracedMessage, other: TracedMessage): boolean =>
  one.kind === other.kind && one.term === other.term && JSON.stringify(one.says) === JSON.stringify(other.says);
