import type { TracedMessage, TraceRecord } from '../../trace/format.ts';
import { ELECTION_MESSAGE_KINDS } from '../../trace/step-kinds.ts';
import type { TraceTimeRange } from '../../trace/trace-page.ts';
import { createArrow, isSameMessage, type MessageArrow } from '../sandbox/message-arrows.ts';

/** For each node, the time range in which its trace has every election message. Other nodes may lack any record. */
export type ElectionCoverage = ReadonlyMap<string, TraceTimeRange>;

/**
 * A message is lost only if the receiver's trace is complete from this long before it was sent until this long after,
 * and does not have it. The margin covers clock skew and network latency.
 */
const LOSS_MARGIN_MS = 2_000;

interface PendingMessage {
  readonly from: string;
  readonly message: TracedMessage;
  /** Null if the message is not drawn. */
  readonly arrow: MessageArrow | null;
}

/**
 * Matches the messages of a historical trace with their deliveries. Unlike the sandbox's trace, it has gaps, so a
 * missing delivery is not evidence of a loss.
 */
export class ReplayArrowMatcher {
  readonly #coverage: ElectionCoverage;
  readonly #arrows: MessageArrow[] = [];
  readonly #pending: PendingMessage[] = [];

  constructor(coverage: ElectionCoverage) {
    this.#coverage = coverage;
  }

  /** Takes the lines in causal order. `moment` is the index of the line's moment, or of the next one if it has none. */
  add(line: TraceRecord, moment: number, isNarrated: boolean): void {
    if (line.what !== 'step') return;
    for (const got of line.got ?? []) {
      // A retry is identical to the original, and is the more likely one to have arrived.
      const at = this.#pending.findLastIndex(
        ({ from, message }) => from === got.peer && message.peer === line.node && isSameMessage(message, got),
      );
      const arrow = at < 0 ? null : this.#pending.splice(at, 1)[0]?.arrow;
      if (arrow != null) arrow.arrivedAt = moment;
    }
    for (const message of line.sent ?? []) {
      const arrow = isNarrated ? createArrow(line, message, moment) : null;
      if (arrow !== null) this.#arrows.push(arrow);
      this.#pending.push({ from: line.node, message, arrow });
    }
  }

  /** Returns the arrows, after all lines have been added. */
  finish(): readonly MessageArrow[] {
    for (const { message, arrow } of this.#pending) {
      if (arrow === null) continue;
      const complete = this.#coverage.get(arrow.to);
      arrow.isLost =
        ELECTION_MESSAGE_KINDS.has(message.kind) &&
        complete !== undefined &&
        complete.fromMs <= arrow.sentMs - LOSS_MARGIN_MS &&
        complete.untilMs >= arrow.sentMs + LOSS_MARGIN_MS;
      arrow.hasNoData = !arrow.isLost;
    }
    return this.#arrows;
  }
}
