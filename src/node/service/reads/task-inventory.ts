import type { Clock } from '../../../lib/base/clock.ts';
import type { Projection } from '../../../store/state/projection.ts';
import { toTaskLabels } from '../../../store/state/rows/row-columns.ts';
import type { TaskFilter } from '../../../store/state/task-filter.ts';
import { resolveCallbackUrl } from '../../../tasks/callbacks/receiver.ts';
import { NOTIFICATION_TAG } from '../../../tasks/notifications/notification-tag.ts';
import { parseTargetKeys } from '../../../tasks/retries/outage.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { DefinitionSummary, TaskSummary } from '../../../tasks/task-summary.ts';
import { ResultCache } from './result-cache.ts';

/** The number of unfinished tasks that use each namespace, target, limit and calendar, without notifications. */
export interface TaskInventory {
  readonly namespaces: ReadonlyMap<string, number>;
  /** By origin, or by `xcron://NAME`. */
  readonly targets: ReadonlyMap<string, TargetTasks>;
  readonly limits: ReadonlyMap<string, number>;
  /** By the name in the schedule, which includes the task's namespace even if the calendar is global. */
  readonly calendars: ReadonlyMap<string, number>;
  /** False if the scan reached its limit. The counts are then lower bounds. */
  readonly isComplete: boolean;
}

interface TargetTasks {
  tasks: number;
  /** One URL without its query for each of the first routes of the target. */
  readonly urlsByRoute: Map<string, string>;
}

export type InventoryScope = Pick<TaskFilter, 'namespace' | 'within' | 'tag'>;

/** The maximum number of tasks that are scanned in each state. */
export const INVENTORY_TASKS_MAX = 5_000;
const PAGE_SIZE = 250;
const ROUTES_PER_TARGET_MAX = 100;
/** A result is cached for this multiple of the time that its scan took, if it took more than one page. */
const TTL_FACTOR = 20;
const CACHED_SCOPES_MAX = 64;

type TaskSource = Pick<Projection, 'listTaskSummaries'>;
type InventoryScan = TaskInventory & { readonly scanned: number };

export class TaskInventoryCache {
  readonly #projection: TaskSource;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #byScope = new Map<string, ResultCache<InventoryScan>>();

  constructor(projection: TaskSource, clock: Pick<Clock, 'monotonicMs'>) {
    this.#projection = projection;
    this.#clock = clock;
  }

  async read(scope: InventoryScope, signal?: AbortSignal): Promise<TaskInventory> {
    const key = JSON.stringify([scope.namespace, scope.within, scope.tag]);
    const cache =
      this.#byScope.get(key) ??
      new ResultCache(
        this.#clock,
        (shared) => scanTasks(this.#projection, scope, shared),
        ({ scanned }, durationMs) => (scanned > PAGE_SIZE ? TTL_FACTOR * durationMs : 0),
      );
    if (this.#byScope.size >= CACHED_SCOPES_MAX) this.#byScope.clear();
    this.#byScope.set(key, cache);
    const { scanned: _, ...inventory } = await cache.read(signal);
    return inventory;
  }
}

async function scanTasks(projection: TaskSource, scope: InventoryScope, signal: AbortSignal): Promise<InventoryScan> {
  const namespaces = new Map<string, number>();
  const limits = new Map<string, number>();
  const calendars = new Map<string, number>();
  const targets = new Map<string, TargetTasks>();
  let isComplete = true;
  let scanned = 0;
  for (const state of ['scheduled', 'paused'] as const) {
    let after: TaskId | null = null;
    for (let count = PAGE_SIZE; ; count += PAGE_SIZE) {
      const filter: TaskFilter = { ...scope, state, without: NOTIFICATION_TAG };
      const page: readonly TaskSummary[] = await projection.listTaskSummaries(filter, after, PAGE_SIZE, signal);
      for (const { definition } of page) {
        increment(namespaces, definition.namespace);
        increment(limits, definition.limit);
        for (const calendar of toTaskLabels(definition).calendars ?? []) increment(calendars, calendar);
        addTarget(targets, definition);
      }
      scanned += page.length;
      after = page.at(-1)?.taskId ?? null;
      if (page.length < PAGE_SIZE) break;
      if (count < INVENTORY_TASKS_MAX) continue;
      isComplete = false;
      break;
    }
  }
  return { namespaces, limits, calendars, targets, isComplete, scanned };
}

function increment(counts: Map<string, number>, name: string | null | undefined): void {
  if (name != null) counts.set(name, (counts.get(name) ?? 0) + 1);
}

function addTarget(targets: Map<string, TargetTasks>, definition: DefinitionSummary): void {
  const url = resolveCallbackUrl(definition);
  if (!URL.canParse(url)) return;
  const { origin, path, location } = parseTargetKeys(url);
  const target = targets.getOrInsertComputed(origin, () => ({ tasks: 0, urlsByRoute: new Map() }));
  target.tasks += 1;
  if (target.urlsByRoute.size < ROUTES_PER_TARGET_MAX) target.urlsByRoute.set(path, location);
}
