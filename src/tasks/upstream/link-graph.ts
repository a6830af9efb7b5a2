import { SetMap } from '../../lib/collections/set-map.ts';
import { getNamespacedKey, type NamespacedKey, toNamespacedKey } from '../namespaced-key.ts';
import type { TaskId } from '../task.ts';
import type { DefinitionSummary } from '../task-summary.ts';
import { isInherited } from './upstream.ts';

/** A task with `after`. */
export interface Link {
  readonly taskId: TaskId;
  readonly key: NamespacedKey | null;
  readonly after: readonly NamespacedKey[];
  readonly tags: readonly string[];
  readonly inheritsSchedule: boolean;
}

/** The tasks with `after`, except for cancelled ones. The leader derives it from their definitions. */
export class LinkGraph {
  readonly #links = new Map<TaskId, Link>();
  readonly #byKey = new Map<NamespacedKey, Link>();
  readonly #dependents = new SetMap<NamespacedKey, Link>();

  get size(): number {
    return this.#links.size;
  }

  has(taskId: TaskId): boolean {
    return this.#links.has(taskId);
  }

  /** Replaces what is known of a task. Without `after`, the task leaves the graph. */
  set(taskId: TaskId, definition: DefinitionSummary): void {
    this.delete(taskId);
    const { namespace, tags, schedule } = definition;
    const after = definition.after?.map((key) => toNamespacedKey(namespace, key));
    if (after === undefined) return;
    const link = { taskId, key: getNamespacedKey(definition), after, tags, inheritsSchedule: isInherited(schedule) };
    this.#links.set(taskId, link);
    if (link.key !== null) this.#byKey.set(link.key, link);
    for (const key of after) this.#dependents.add(key, link);
  }

  delete(taskId: TaskId): void {
    const link = this.#links.get(taskId);
    if (link === undefined) return;
    this.#links.delete(taskId);
    if (link.key !== null && this.#byKey.get(link.key) === link) this.#byKey.delete(link.key);
    for (const key of link.after) this.#dependents.delete(key, link);
  }

  /** Whether the task with this key has exactly these links. */
  hasLinks(key: NamespacedKey, after: readonly NamespacedKey[]): boolean {
    const known = this.#byKey.get(key)?.after;
    return known?.length === after.length && known.every((one, at) => one === after[at]);
  }

  /** The tasks that name this key in `after`. */
  dependentsOf(key: NamespacedKey): ReadonlySet<Link> {
    return this.#dependents.get(key);
  }

  /** Yields the tasks that wait for this key, directly or not, nearest first. `follows` selects the links to follow. */
  *descendantsOf(root: NamespacedKey, follows = (_link: Link, _key: NamespacedKey) => true): Generator<Link, void> {
    const keys = new Set([root]);
    const seen = new Set<Link>();
    for (const key of keys) {
      for (const link of this.dependentsOf(key)) {
        if (seen.has(link) || !follows(link, key)) continue;
        seen.add(link);
        if (link.key !== null) keys.add(link.key);
        yield link;
      }
    }
  }

  /** Counts the keys that a task would wait for, directly or not, if `changed.key` ran after `changed.after`. */
  countAncestors({ after }: Link, changed: Pick<Link, 'key' | 'after'>): number {
    const keys = new Set(after);
    for (const key of keys)
      for (const earlier of (key === changed.key ? changed : this.#byKey.get(key))?.after ?? []) keys.add(earlier);
    return keys.size;
  }
}
