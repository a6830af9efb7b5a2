import { buildRunEntityRefs, type EntityRef, toPrefetchRef } from '../../tasks/log/entry.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { QueuedRef } from './queues/queue-key.ts';

const refsOf = ({ taskId, run }: QueuedRef): readonly EntityRef[] =>
  run === null ? [{ kind: 'task', taskId }] : buildRunEntityRefs(taskId, run);

/** Loads the stored task and execution of queued runs into the cache. They stay evictable, as bodies can be large. */
export class RowLoader {
  readonly #context: Pick<NodeContext, 'projection' | 'failed'>;
  readonly #onRead: () => void;
  /** Null while there is no scan. A restart replaces it, which discards the loads in flight. */
  #loads: { count: number } | null = null;

  constructor(context: Pick<NodeContext, 'projection' | 'failed'>, onRead: () => void) {
    this.#context = context;
    this.#onRead = onRead;
  }

  get isLoading(): boolean {
    return (this.#loads?.count ?? 0) > 0;
  }

  start(): void {
    this.#loads = { count: 0 };
  }

  stop(): void {
    this.#loads = null;
  }

  isLoaded(run: QueuedRef): boolean {
    return this.#context.projection.findMissing(refsOf(run)).length === 0;
  }

  load(runs: readonly QueuedRef[], done?: () => void): void {
    this.loadEntities(runs.flatMap(refsOf), done);
  }

  /** Loads the `needed` runs, and the others unless their bodies exceed the size limit of a batch (`toPrefetchRef`). */
  prefetch(runs: readonly QueuedRef[], done?: () => void, needed: readonly QueuedRef[] = []): void {
    this.loadEntities([...runs.flatMap(refsOf).map(toPrefetchRef), ...needed.flatMap(refsOf)], done);
  }

  /** Calls `visit` for each run while its rows are in memory. Runs that the prefetch skips are loaded one at a time. */
  loadEach(runs: readonly QueuedRef[], visit: (run: QueuedRef) => void, done: () => void, needed?: QueuedRef): void {
    const onLoaded = (): void => {
      const skipped = runs.filter((run) => !this.isLoaded(run));
      if (needed !== undefined) visit(needed);
      for (const run of runs) if (this.isLoaded(run)) visit(run);
      if (skipped.length === 0) done();
      else this.loadEach(skipped.slice(1), visit, done, skipped[0]);
    };
    this.prefetch(runs, onLoaded, needed === undefined ? [] : [needed]);
  }

  loadEntities(refs: readonly EntityRef[], done?: () => void): void {
    const loads = this.#loads;
    if (loads === null) return;
    loads.count += 1;
    this.#context.projection.load(refs, false).then(() => {
      loads.count -= 1;
      if (this.#loads !== loads) return;
      done?.();
      this.#onRead();
    }, this.#context.failed);
  }
}
