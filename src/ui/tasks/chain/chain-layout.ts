import type { ChainStep } from '../../api/responses.ts';

/**
 * Lays out a chain in one column for each depth. A line that skips a column gets a lane of its own there, so that it
 * passes behind no box. All sizes are in pixels.
 */

/** dependencies.css has the same size. */
export const BOX = { width: 164, height: 64 } as const;
const COLUMN_GAP = 36;
const ROW_GAP = 10;
const LANE_HEIGHT = 4;

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface ChainBox extends Point {
  /** The key of the task, or the id of a step that has none. */
  readonly name: string;
  /** Null for an upstream task outside the chain. */
  readonly step: ChainStep | null;
}

/** Leads from the right edge of a box, or the end of a lane, to the next column. Along a lane, it is horizontal. */
export interface ChainLine {
  readonly from: Point;
  readonly to: Point;
}

export interface ChainLayout {
  /** Upstream tasks come first. */
  readonly boxes: readonly ChainBox[];
  readonly lines: readonly ChainLine[];
  readonly width: number;
  readonly height: number;
}

/** A box or a lane. `sources` name the cells of the previous column that lead to it. */
type Cell = { readonly name: string; readonly sources: readonly string[] } & (
  | { readonly kind: 'box'; readonly step: ChainStep | null }
  | { readonly kind: 'lane' }
);

/** `steps` are ordered by depth. An upstream task outside the chain stands before the first step that names it. */
function assignColumns(steps: readonly ChainStep[]): readonly (readonly Cell[])[] {
  const columns: Cell[][] = [];
  const lastColumns = new Map<string, number>();
  const add = (column: number, cell: Cell): void => {
    while (columns.length <= column) columns.push([]);
    columns[column]?.push(cell);
    lastColumns.set(cell.name, column);
  };
  const offset = steps.some(({ depth, after }) => depth === 0 && after.length > 0) ? 1 : 0;
  for (const step of steps) {
    const column = step.depth + offset;
    for (const name of step.after) {
      const last = lastColumns.get(name);
      if (last === undefined) add(column - 1, { kind: 'box', name, step: null, sources: [] });
      else for (let at = last + 1; at < column; at += 1) add(at, { kind: 'lane', name, sources: [name] });
    }
    add(column, { kind: 'box', name: step.key ?? step.id, step, sources: step.after });
  }
  return columns;
}

export function layOutChain(steps: readonly ChainStep[]): ChainLayout {
  const boxes: ChainBox[] = [];
  const lines: ChainLine[] = [];
  let width = 0;
  let height = 0;
  let previousExits: ReadonlyMap<string, Point> = new Map();
  for (const [column, cells] of assignColumns(steps).entries()) {
    const x = column * (BOX.width + COLUMN_GAP);
    width = x + BOX.width;
    const exits = new Map<string, Point>();
    const linked = cells.map((cell) => ({ cell, starts: cell.sources.flatMap((one) => previousExits.get(one) ?? []) }));
    let y = 0;
    // Cells in the order of their sources cross the fewest lines.
    for (const { cell, starts } of linked.toSorted((one, other) => meanY(one.starts) - meanY(other.starts))) {
      const cellHeight = cell.kind === 'box' ? BOX.height : LANE_HEIGHT;
      // A cell is not above all its sources, so that a line without branches stays straight.
      if (starts.length > 0) y = Math.max(y, Math.min(...starts.map((start) => start.y)) - cellHeight / 2);
      const entry = { x, y: y + cellHeight / 2 };
      const exit = { x: width, y: entry.y };
      lines.push(...starts.map((from) => ({ from, to: entry })));
      if (cell.kind === 'box') boxes.push({ name: cell.name, step: cell.step, x, y });
      else lines.push({ from: entry, to: exit });
      exits.set(cell.name, exit);
      height = Math.max(height, y + cellHeight);
      y += cellHeight + ROW_GAP;
    }
    previousExits = exits;
  }
  return { boxes, lines, width, height };
}

/** A cell without sources comes last. */
const meanY = (points: readonly Point[]): number =>
  points.length === 0 ? Number.MAX_SAFE_INTEGER : points.reduce((sum, { y }) => sum + y, 0) / points.length;
