import type { ClaimHolder, TaskEvent } from '../../../tasks/evolve/event.ts';

/** The number of open claims of one node incarnation. */
export interface HolderClaimCount extends ClaimHolder {
  open: number;
}

export const formatHolderKey = ({ nodeId, instance, incarnation }: ClaimHolder): string =>
  `${nodeId}/${instance ?? ''}/${incarnation}`;

/** Whether the event may come from a lost node, which can still send the attempt until its lease expires. */
export const mayBeFromLostNode = (event: TaskEvent): event is Extract<TaskEvent, { readonly attempt: number }> =>
  event.type === 'AttemptLost' ||
  event.type === 'ExecutionDoubted' ||
  ((event.type === 'AttemptFailed' || event.type === 'ExecutionFailed') && event.error === 'node_lost') ||
  (event.type === 'JobAwaited' && event.accepted === undefined);

/** Counts open claims per node incarnation. */
export class OpenClaimCounter {
  readonly #holders = new Map<string, HolderClaimCount>();
  #open = 0;

  get open(): number {
    return this.#open;
  }
  get all(): readonly ClaimHolder[] {
    return [...this.#holders.values()];
  }

  openClaimsOf(nodeId: string): number {
    let open = 0;
    for (const holder of this.#holders.values()) if (holder.nodeId === nodeId) open += holder.open;
    return open;
  }

  acquire(sender: ClaimHolder): HolderClaimCount {
    const key = formatHolderKey(sender);
    let holder = this.#holders.get(key);
    if (holder === undefined) {
      // The caller may pass a whole attempt, so only the identifying fields are copied.
      const { nodeId, instance, incarnation } = sender;
      holder = { nodeId, incarnation, ...(instance === undefined ? {} : { instance }), open: 0 };
      this.#holders.set(key, holder);
    }
    holder.open += 1;
    this.#open += 1;
    return holder;
  }

  release(holder: HolderClaimCount): void {
    holder.open -= 1;
    this.#open -= 1;
    if (holder.open === 0) this.#holders.delete(formatHolderKey(holder));
  }

  clear(): void {
    this.#holders.clear();
    this.#open = 0;
  }
}
