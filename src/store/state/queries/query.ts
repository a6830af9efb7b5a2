import type Database from 'better-sqlite3';
import type { EntityRef } from '../../../tasks/log/entry.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import type { Overlay } from '../overlay.ts';
import type { ProjectionPage } from '../positions.ts';
import type { ProjectionCounts } from '../rows/rows.ts';

/** An index query. Both threads load the definition: the worker calls `prepare`, and the main thread calls `read`. */
export interface Query<Request extends unknown[], Response, Args extends unknown[], Result> {
  /** Prepares the statements, and returns the handler for one request. A request must do a bounded amount of work. */
  prepare(database: Database.Database): (...request: Request) => Response;
  /** Implements the method of `Projection`. */
  read(context: QueryContext<Request, Response>, ...args: Args): Promise<Result>;
}

/** What the projection offers to every query on the main thread. */
export interface QueryHost {
  readonly overlay: Overlay;
  /** Flushes, unless a write has failed. */
  flush(): Promise<void>;
  flushedCounts(): ProjectionCounts;
  /** Loads entities into the cache without pinning them. */
  load(refs: readonly EntityRef[]): Promise<void>;
  readTaskSummary(taskId: TaskId): Promise<TaskSummary | undefined>;
}

export interface QueryContext<Request extends unknown[], Response> extends QueryHost {
  /** Calls the query's handler in the worker. The overlay matches the response only while `onResponse` runs. */
  request<T>(request: Request, onResponse: (response: Response) => T): Promise<T>;
}

/** Infers the types of a query from its two functions. This needs a type annotation on the parameter of `prepare`. */
export const defineQuery = <Request extends unknown[], Response, Args extends unknown[], Result>(
  query: Query<Request, Response, Args, Result>,
): Query<Request, Response, Args, Result> => query;

/** Defines a query that reads only the file, either after a new flush or as of the last one. */
export const defineFileQuery = <Args extends unknown[], Result>(
  asOf: 'new-flush' | 'last-flush',
  prepare: (database: Database.Database) => (...args: Args) => Result,
): Query<Args, Result, Args, Result> => ({
  prepare,
  async read({ flush, request }, ...args) {
    if (asOf === 'new-flush') await flush();
    return request(args, (response) => response);
  },
});

export type PageRequest<Position, Filter> = [after: Position | null, limit: number, filter: Filter];

/**
 * A list query that merges the file with memory. Each step requests the rows after a position from the file. When the
 * response arrives, rows with unflushed changes are skipped, and the changed entities in the same range are added. No
 * entity is missed, because a change stays in its layer until its commit is acknowledged, which happens after this
 * response.
 */
export interface MergedQuery<Row, Position, Item> {
  /** Converts a row, or returns undefined if the entity has an unflushed change. */
  fromFile(row: Row): Item | undefined;
  /**
   * Returns the entities with unflushed changes, in any order. If there are many, the result may cover only a prefix of
   * the range. `wanted` items are enough.
   */
  inMemory(
    after: Position | null,
    through: Position | null,
    wanted: number,
  ): Iterable<Item> | PartialRange<Item, Position>;
  position(item: Item): Position;
  compare(a: Position, b: Position): number;
  /** Ends the list before its limit. */
  isFull?(items: readonly Item[]): boolean;
}

export interface PartialRange<Item, Position> {
  readonly items: Iterable<Item>;
  readonly through: Position | null;
}

export const readMerged = <Row, Position, Filter, Item>(
  ...args: Parameters<typeof readMergedPage<Row, Position, Filter, Item>>
): Promise<readonly Item[]> => readMergedPage(...args).then(({ rows }) => rows);

interface ScanOptions {
  readonly signal?: AbortSignal | undefined;
  readonly betweenSteps?: (() => Promise<void>) | undefined;
  /** The scan stops after this many steps, so the page can be short. */
  readonly stepsMax?: number;
}

export async function readMergedPage<Row, Position, Filter, Item>(
  { request }: QueryContext<PageRequest<Position, Filter>, ProjectionPage<Row, Position>>,
  [start, limit, filter]: NoInfer<PageRequest<Position, Filter>>,
  { fromFile, inMemory, position, compare, isFull }: MergedQuery<Row, NoInfer<Position>, Item>,
  { signal, betweenSteps, stepsMax = Number.POSITIVE_INFINITY }: ScanOptions = {},
): Promise<ProjectionPage<Item, Position>> {
  const items: Item[] = [];
  let after = start;
  for (let steps = 0; items.length < limit && steps < stepsMax; steps += 1) {
    if (steps > 0 && betweenSteps !== undefined) await betweenSteps();
    signal?.throwIfAborted();
    const from = after;
    const through = await request([from, limit - items.length, filter], (step) => {
      const unflushed = inMemory(from, step.through, limit - items.length);
      const { items: changed, through: end } =
        'through' in unflushed ? unflushed : { items: unflushed, through: step.through };
      const isInRange = (at: Position): boolean =>
        (from === null || compare(at, from) > 0) && (end === null || compare(at, end) <= 0);
      const found: Item[] = [];
      for (const row of step.rows) {
        const item = fromFile(row);
        if (item !== undefined && isInRange(position(item))) found.push(item);
      }
      for (const item of changed) if (isInRange(position(item))) found.push(item);
      found.sort((a, b) => compare(position(a), position(b)));
      items.push(...found);
      return end;
    });
    after = through;
    if (through === null || isFull?.(items) === true) break;
  }
  const last = items[limit - 1];
  return { rows: items.slice(0, limit), through: last === undefined ? after : position(last) };
}
