import type { NoteRecord } from '../../trace/format.ts';
import type { MessageArrow } from './message-arrows.ts';
import { TARGET_LANE } from './simulated-target.ts';

/** Builds the arrows of callback requests and their responses, between the nodes and the target. */
export class CallbackArrows {
  readonly all: MessageArrow[] = [];
  /** The request or the response that is in flight, by attempt. */
  readonly #inFlight = new Map<string, MessageArrow>();

  /** Handles a note that was narrated as `moment`. */
  track({ kind, node, atMs, says = {} }: NoteRecord, moment: number, isReachable: (node: string) => boolean): void {
    const key = `${says.webhookId}/${says.attempt}`;
    const sender = String(says.sender);
    const add = (from: string, to: string): void => {
      const arrow: MessageArrow = {
        from,
        to,
        category: 'task',
        sentAt: moment,
        sentMs: atMs,
        arrivedAt: null,
        isLost: !isReachable(sender),
      };
      this.all.push(arrow);
      this.#inFlight.set(key, arrow);
    };
    const arrow = this.#inFlight.get(key);
    this.#inFlight.delete(key);
    if (arrow !== undefined && kind === 'callback timed out') arrow.isLost = true;
    else if (arrow !== undefined) Object.assign(arrow, { arrivedAt: moment, isLost: false });
    if (kind === 'callback sent') add(sender, TARGET_LANE);
    if (kind === 'callback received') add(TARGET_LANE, sender);
    if (kind === 'stopped')
      for (const response of this.#inFlight.values()) if (response.to === node) response.isLost = true;
  }
}
