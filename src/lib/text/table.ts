import displayWidth from 'fast-string-width';

type Row = readonly string[];

interface Column {
  /** The header comes first. */
  readonly cells: Row;
  readonly minWidth: number;
  width: number;
}

const GAP = '  ';
const WRAPPED_WIDTH_MIN = 16;
/** Ids and timestamps are never wrapped, so that they can be copied. */
const UNBREAKABLE = /^\d[\dTZ:.+-]*$/;
const TIMESTAMP_MILLISECONDS = /(?<=^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\.\d{3}(?=Z$)/;

/**
 * Formats rows as aligned columns, without trailing whitespace. A table that exceeds `width` loses its empty columns
 * and its milliseconds, and long cells wrap. If that is not enough, the `optional` columns are hidden in the given
 * order. As a last resort, each row becomes a list of fields.
 */
export function formatTable(headers: Row, rows: readonly Row[], width = Infinity, optional: Row = []): Row {
  const all = headers.map((header, index) => toColumn([header, ...rows.map((row) => row[index] ?? '')]));
  if (totalWidth(all, 'width') <= width) return formatColumns(all);
  let columns = all
    .filter(({ cells }) => cells.slice(1).some((cell) => cell !== '' && cell !== '-'))
    .map(({ cells }) => toColumn(cells.map((cell) => cell.replace(TIMESTAMP_MILLISECONDS, ''))));
  const hidden: string[] = [];
  for (const header of optional) {
    if (totalWidth(columns, 'minWidth') <= width) break;
    if (columns.some(({ cells }) => cells[0] === header)) hidden.push(header);
    columns = columns.filter(({ cells }) => cells[0] !== header);
  }
  if (totalWidth(columns, 'minWidth') > width) return formatRecords(headers, rows, width);
  while (totalWidth(columns, 'width') > width) {
    const shrinkable = columns.filter((column) => column.width > column.minWidth);
    shrinkable.reduce((widest, column) => (column.width > widest.width ? column : widest)).width -= 1;
  }
  const note =
    hidden.length === 0 ? [] : wrapText(`(a wider terminal or a pipe also shows ${hidden.join(', ')})`, width);
  return [...formatColumns(columns), ...note];
}

function toColumn(cells: Row): Column {
  const widest = (some: Row): number => some.reduce((width, cell) => Math.max(width, displayWidth(cell)), 0);
  const width = widest(cells);
  const unbreakableWidth = widest(cells.filter((cell) => UNBREAKABLE.test(cell)));
  return { cells, width, minWidth: Math.max(Math.min(width, WRAPPED_WIDTH_MIN), unbreakableWidth) };
}

const totalWidth = (columns: readonly Column[], measure: 'width' | 'minWidth'): number =>
  columns.reduce((sum, column) => sum + GAP.length + column[measure], -GAP.length);

const formatColumns = (columns: readonly Column[]): Row =>
  (columns[0]?.cells ?? []).flatMap((_, row) => {
    const wrapped = columns.map(({ cells, width }) => ({ lines: wrapText(cells[row] ?? '', width), width }));
    return Array.from({ length: Math.max(...wrapped.map(({ lines }) => lines.length)) }, (_, line) =>
      wrapped
        .map(({ lines, width }) => padText(lines[line] ?? '', width))
        .join(GAP)
        .trimEnd(),
    );
  });

const formatRecords = (headers: Row, rows: readonly Row[], width: number): Row =>
  rows.flatMap((row, index) => [
    ...(index === 0 ? [] : ['']),
    ...row.flatMap((cell, column) => (cell === '' ? [] : wrapText(`${headers[column]}${GAP}${cell}`, width))),
  ]);

const padText = (text: string, width: number): string => text + ' '.repeat(Math.max(0, width - displayWidth(text)));

/** Breaks a text after spaces, slashes and the parts of a name, and inside a word that is longer than a line. */
function wrapText(text: string, width: number): Row {
  if (displayWidth(text) <= width) return [text];
  const parts = text
    .split(/(?<=[ /]|\p{L}[-_])/u)
    .flatMap((word) => (displayWidth(word.trimEnd()) > width ? [...word] : [word]));
  const lines: string[] = [];
  let line = '';
  for (const part of parts) {
    if (displayWidth(line + part.trimEnd()) > width) {
      lines.push(line.trimEnd());
      line = '';
    }
    line += part;
  }
  return [...lines, line.trimEnd()];
}
