import type { Command } from '../../tasks/decide/command.ts';
import { DEPENDENT_TASKS_MAX } from '../../tasks/limits.ts';
import { getNamespacedKey, type NamespacedKey, toNamespacedKey } from '../../tasks/namespaced-key.ts';
import type { LinkGraph } from '../../tasks/upstream/link-graph.ts';

interface LinkWrite {
  readonly key: NamespacedKey | null;
  readonly after: readonly NamespacedKey[];
  readonly isExclusive: boolean;
  readonly finished: Promise<void>;
}

/**
 * Orders the writes that may add a link, because two concurrent ones could form a cycle or pass a limit (U6).
 *
 * Such writes are decided one at a time, with two exceptions that keep a bulk write fast: a task that no other task
 * waits for, and a task that keeps its links. These wait only for the writes that they name or that name them.
 */
export class LinkLocks {
  /** In the order of their arrival. */
  readonly #writes = new Set<LinkWrite>();

  /** Calls `decide` when the earlier writes that conflict with this one have finished. */
  async run<Outcome>(command: Command, graph: LinkGraph, decide: () => Promise<Outcome>): Promise<Outcome> {
    const { promise: finished, resolve } = Promise.withResolvers<void>();
    const write = { ...this.#describe(command, graph), finished };
    const pending = [...this.#writes];
    // An exclusive write already waits for all that came before it.
    const lastExclusive = pending.findLastIndex(({ isExclusive }) => isExclusive);
    const earlier = pending.slice(Math.max(lastExclusive, 0)).filter((other) => conflict(write, other));
    this.#writes.add(write);
    try {
      await Promise.all(earlier.map((other) => other.finished));
      return await decide();
    } finally {
      this.#writes.delete(write);
      resolve();
    }
  }

  #describe(command: Command, graph: LinkGraph): Omit<LinkWrite, 'finished'> {
    // An update does not show which links its task has.
    if (!('draft' in command)) return { key: null, after: [], isExclusive: true };
    const { draft } = command;
    const key = getNamespacedKey(draft);
    const after = (draft.after ?? []).map((one) => toNamespacedKey(draft.namespace, one));
    const isNearLimit = graph.size + this.#writes.size >= DEPENDENT_TASKS_MAX;
    if (key === null) return { key, after, isExclusive: isNearLimit };

    const pending = [...this.#writes];
    // The graph does not show what the pending writes will change.
    if (pending.some((other) => other.isExclusive && other.key === null)) return { key, after, isExclusive: true };
    const keepsLinks = graph.hasLinks(key, after) && pending.every((other) => other.key !== key && !other.isExclusive);
    const isLeaf = graph.dependentsOf(key).size === 0 && pending.every((other) => !other.after.includes(key));
    return { key, after, isExclusive: !keepsLinks && (isNearLimit || !isLeaf) };
  }
}

function conflict(one: LinkWrite, other: LinkWrite): boolean {
  const names = ({ key, after }: LinkWrite, named: LinkWrite): boolean =>
    named.key !== null && (named.key === key || after.includes(named.key));
  return one.isExclusive || other.isExclusive || names(one, other) || names(other, one);
}
