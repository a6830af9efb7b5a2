/**
 * The source line in `turn.ts` that holds back messages until their writes are durable. `skipDurabilityWait` patches it
 * to let one message type through.
 */
export const DURABILITY_WAIT_LINE = 'if (!this.#hasWrites && core.pendingWrites.length === 0) this.send(to, body);';
export const skipDurabilityWait = (type: string): string =>
  `if (body.type === '${type}' || (!this.#hasWrites && core.pendingWrites.length === 0)) this.send(to, body);`;
