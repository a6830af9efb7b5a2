import type Database from 'better-sqlite3';
import type { IdempotencyRecord } from '../../../tasks/entities.ts';
import type { Execution } from '../../../tasks/execution.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import type { Overlay } from '../overlay.ts';
import { compareByCodePoint, compareTaskIds, type ProjectionPage, type RunRef } from '../positions.ts';
import { formatRunKey } from '../rows/rows.ts';
import { defineQuery, type PageRequest, readMerged } from './query.ts';

interface Keyset<Position> {
  readonly from: string;
  /** A condition, in which `@name` is a property of the filter. A scan is bounded only if the index covers it. */
  readonly where?: string;
  /** The index column for each property of a position, in index order. The first column must be numeric. */
  readonly keys: Readonly<Record<keyof Position, string>>;
  /** The expression for each further property of a row. */
  readonly columns?: Readonly<Record<string, string>>;
  readonly descending?: true;
}

export const RUN_KEYS = { taskId: 'task_id', run: 'run' };

/**
 * Prepares a paged scan of an index. There is one statement per key, `a = ? AND b > ?` and then `a > ?`, because in a
 * row-value comparison SQLite uses only the first column as an index bound. Paging through 10,000 rows of one instant
 * would then take quadratic time.
 */
export function prepareKeyset<Row extends Position, Position extends object = Row, Filter = void>(
  database: Database.Database,
  { from, where = 'true', keys, columns, descending }: Keyset<Position>,
): (...request: PageRequest<Position, Filter>) => ProjectionPage<Row, Position> {
  const [beyond, direction, edge] = descending
    ? ['<', 'DESC', Number.POSITIVE_INFINITY]
    : ['>', 'ASC', Number.NEGATIVE_INFINITY];
  // Task ids have 63 bits, so they are read as text and bound as BigInt.
  const selected = Object.entries<string>({ ...keys, ...columns }).map(
    ([name, column]) => `${name === 'taskId' ? `CAST(${column} AS TEXT)` : column} AS ${name}`,
  );
  const toParameters = (position: Position): unknown[] =>
    Object.keys(keys).map((name) => {
      const value = position[name as keyof Position];
      return name === 'taskId' ? BigInt(value as TaskId) : value;
    });
  const statements = Object.values<string>(keys).map((column, at, all) => {
    const bounds = [...all.slice(0, at).map((equal) => `${equal} = ?`), `${column} ${beyond} ?`];
    const order = all.slice(at).map((sorted) => `${sorted} ${direction}`);
    return database.prepare<unknown[], Row>(
      `SELECT ${selected.join()} FROM ${from} WHERE ${bounds.join(' AND ')} AND (${where})
       ORDER BY ${order.join()} LIMIT ?`,
    );
  });
  return (after, limit, filter) => {
    let rows: Row[] = [];
    const bounds = after === null ? [edge] : toParameters(after);
    for (const statement of statements.slice(0, bounds.length).reverse()) {
      if (rows.length < limit) rows = rows.concat(statement.all(...bounds, limit - rows.length, { ...filter }));
      bounds.pop();
    }
    return { rows, through: rows[limit - 1] ?? null };
  };
}

function createComparator<Position>({ keys, descending }: Keyset<Position>): (a: Position, b: Position) => number {
  const names = Object.keys(keys) as (keyof Position)[];
  return (a, b) => {
    const name = names.find((one) => a[one] !== b[one]);
    if (name === undefined) return 0;
    const [first, second] = descending ? [b[name], a[name]] : [a[name], b[name]];
    if (name === 'taskId') return compareTaskIds(first as TaskId, second as TaskId);
    return typeof first === 'string' ? compareByCodePoint(first, String(second)) : Number(first) - Number(second);
  };
}

/** The collection of the overlay whose entities yield the rows of a list. */
interface Source<Entity, Ref> {
  readonly collection: 'tasks' | 'executions' | 'keys';
  keyOf(row: Ref): string;
  /** Visits the unflushed changes. The entity is undefined if it was removed. */
  forEach(overlay: Overlay, visit: (entity: Entity | undefined) => void): void;
}

export const FROM_EXECUTIONS: Source<Execution, RunRef> = {
  collection: 'executions',
  keyOf: ({ taskId, run }) => formatRunKey(taskId, run),
  forEach: ({ executions }, visit) => executions.forEachUnflushed((_, { value }) => visit(value)),
};

/** For lists that cannot contain a task that is unchanged since its creation. Such tasks are not materialized. */
export const FROM_UPDATED_TASKS: Source<Task, Pick<Task, 'taskId'>> = {
  collection: 'tasks',
  keyOf: ({ taskId }) => taskId,
  forEach: ({ tasks }, visit) =>
    tasks.forEachUnflushed((_, change) => {
      if (change.note.createdBy === null) visit(change.value);
    }),
};

export const FROM_KEYS: Source<IdempotencyRecord, Pick<IdempotencyRecord, 'key'>> = {
  collection: 'keys',
  keyOf: ({ key }) => key,
  forEach: ({ keys }, visit) => keys.forEachUnflushed((_, { value }) => visit(value)),
};

interface List<Entity, Row, Key extends keyof Row, Filter> extends Omit<Keyset<Row>, 'keys'> {
  readonly keys: Readonly<Record<Key, string>>;
  readonly source: Source<Entity, NoInfer<Row>>;
  /** Returns the rows that the SQL would select for this entity. */
  rowsOf(entity: Entity, filter: Filter): readonly Row[];
}

/** Defines the query `(after, limit, filter) => rows`, which merges a scan of an index with the unflushed changes. */
export function defineList<Entity, Row extends object, Key extends keyof Row, Filter = void>(
  list: List<Entity, Row, Key, Filter>,
) {
  type Position = Pick<Row, Key>;
  const { source, rowsOf } = list;
  const compare = createComparator<Position>(list);
  const query = defineQuery({
    prepare: (database: Database.Database) => prepareKeyset<Row, Position, Filter>(database, list),
    read: (context, after: Position | null, limit: number, filter: Filter) =>
      readMerged<Row, Position, Filter, Row>(context, [after, limit, filter], {
        fromFile: (row) =>
          context.overlay[source.collection].unflushedChange(source.keyOf(row)) === undefined ? row : undefined,
        inMemory() {
          const rows: Row[] = [];
          source.forEach(context.overlay, (entity) => {
            if (entity !== undefined) rows.push(...rowsOf(entity, filter));
          });
          return rows;
        },
        position: (row) => row,
        compare,
      }),
  });
  return { ...query, source, rowsOf, compare };
}
