import { ArrowDown, ArrowUp, ChevronsUpDown } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { useStackedRows } from './stacked-rows.ts';

export interface Column<Row> {
  readonly title: string;
  /** The header content, if it differs from the title. */
  readonly head?: ComponentChildren;
  readonly cell: (row: Row) => ComponentChildren;
  /** Lets the user sort the loaded rows by this value. A paginated list uses `serverSort` instead. */
  readonly sortBy?: ((row: Row) => SortValue) | undefined;
  /** Sorting that the server performs. `direction` is null while the list is sorted by something else. */
  readonly serverSort?: { readonly direction: SortDirection | null; readonly onSort: () => void };
  readonly isNumeric?: boolean;
  /** The column's cell in the row of totals. */
  readonly total?: (rows: readonly Row[]) => ComponentChildren;
}

export interface TableProps<Row> {
  /** The name of the table for screen readers. */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
}

const SORT_ICONS = { ascending: ArrowUp, descending: ArrowDown, none: ChevronsUpDown };

/** If the columns do not fit, each row is shown as a card, and each cell shows the title of its column. */
export function Table<Row>({ label, columns, rows, keyOf }: TableProps<Row>) {
  const [sort, setSort] = useState<{ readonly title: string; readonly direction: SortDirection } | null>(null);
  const { frame, isStacked } = useStackedRows();
  const sortBy = columns.find(({ title }) => title === sort?.title)?.sortBy;
  const sorted = sort === null || sortBy === undefined ? rows : sortRows(rows, sortBy, sort.direction);
  const classOf = ({ isNumeric }: Column<Row>) => (isNumeric === true ? 'numeric' : undefined);
  const renderHeader = (column: Column<Row>) => {
    const { title, head, serverSort, isNumeric } = column;
    const direction = serverSort?.direction ?? (sort?.title === title ? sort.direction : null);
    const isNextDescending = direction === null ? isNumeric === true : direction === 'ascending';
    const sortLocally = (): void => setSort({ title, direction: isNextDescending ? 'descending' : 'ascending' });
    const Icon = SORT_ICONS[direction ?? 'none'];
    return (
      <th key={title} scope="col" data-column={title} class={classOf(column)} aria-sort={direction ?? undefined}>
        {(serverSort ?? column.sortBy) === undefined ? (
          (head ?? title)
        ) : (
          <button type="button" class="sort-button" onClick={serverSort?.onSort ?? sortLocally}>
            {head ?? title}
            <Icon size={12} aria-hidden="true" />
          </button>
        )}
      </th>
    );
  };
  const renderCell = (column: Column<Row>, content: ComponentChildren) => (
    <td key={column.title} class={classOf(column)} data-column={column.title}>
      {content}
    </td>
  );
  return (
    <div ref={frame} class="table-scroll">
      <table class={isStacked ? 'table table-stacked' : 'table'} aria-label={label}>
        <thead>
          <tr>{columns.map(renderHeader)}</tr>
        </thead>
        <tbody>
          {sorted.map((row) => (
            <tr key={keyOf(row)}>{columns.map((column) => renderCell(column, column.cell(row)))}</tr>
          ))}
        </tbody>
        {columns.some(({ total }) => total !== undefined) ? (
          <tfoot>
            <tr>
              {columns.map((column, at) => renderCell(column, column.total?.(rows) ?? (at === 0 ? 'Total' : null)))}
            </tr>
          </tfoot>
        ) : null}
      </table>
    </div>
  );
}

type SortValue = string | number | null;
type SortDirection = 'ascending' | 'descending';

const collator = new Intl.Collator(undefined, { numeric: true });

/** Sorts rows stably. Rows without a value come last in both directions. */
function sortRows<Row>(rows: readonly Row[], sortBy: (row: Row) => SortValue, direction: SortDirection): Row[] {
  const sign = direction === 'ascending' ? 1 : -1;
  return rows.toSorted((one, other) => {
    const a = sortBy(one);
    const b = sortBy(other);
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    return sign * (typeof a === 'number' && typeof b === 'number' ? a - b : collator.compare(`${a}`, `${b}`));
  });
}
