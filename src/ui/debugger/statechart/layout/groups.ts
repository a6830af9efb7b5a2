import type { ChartEdge, ChartTransition } from '../../../../../machines/chart.ts';

/** Finds the states that share transitions, so that a diagram can draw them inside one box, with one arrow. */

/** An arrow from one state or, if `from` has several, from the box around them. */
export interface GroupedEdge extends Omit<ChartEdge, 'from'> {
  readonly from: readonly string[];
}

/** A box that saves a single arrow does not make a diagram easier to read. */
const ARROWS_SAVED_MIN = 2;

/**
 * Adds the box that saves the most arrows (the larger one in a tie), until none saves enough. Boxes can be nested, but
 * never intersect.
 */
export function groupEdges(edges: readonly GroupedEdge[]): readonly GroupedEdge[] {
  const [best] = edges
    .flatMap(({ to, moves }) => moves.map((move) => findSources(edges, to, move)))
    .filter((group) => group.length > 1 && edges.every(({ from }) => isNestedOrDisjoint(from, group)))
    .toSorted((a, b) => b.length - a.length)
    .map((group) => extractSharedEdges(edges, group))
    .toSorted((a, b) => a.length - b.length);
  return best !== undefined && edges.length - best.length >= ARROWS_SAVED_MIN ? groupEdges(best) : edges;
}

/**
 * Moves the transitions that all states of a group have from their own arrows to arrows of the group. An arrow from a
 * group's dashed box therefore applies to every state inside it.
 */
function extractSharedEdges(edges: readonly GroupedEdge[], group: readonly string[]): readonly GroupedEdge[] {
  return edges
    .flatMap((edge) => {
      if (edge.from.length > 1 || !includesAll(group, edge.from)) return [edge];
      const shared = edge.moves.filter((move) => includesAll(findSources(edges, edge.to, move), group));
      const own = { ...edge, moves: edge.moves.filter((move) => !shared.includes(move)) };
      return edge.from[0] === group[0] ? [{ from: group, to: edge.to, moves: shared }, own] : [own];
    })
    .filter(({ moves }) => moves.length > 0);
}

/** Returns the states that have a transition on an arrow of their own. */
const findSources = (edges: readonly GroupedEdge[], to: string, { event, guard }: ChartTransition): readonly string[] =>
  edges
    .filter((edge) => edge.from.length === 1 && edge.to === to)
    .filter(({ moves }) => moves.some((move) => move.event === event && move.guard === guard))
    .flatMap(({ from }) => from);

export const includesAll = (all: readonly string[], some: readonly string[]): boolean =>
  some.every((id) => all.includes(id));

const isNestedOrDisjoint = (a: readonly string[], b: readonly string[]): boolean =>
  includesAll(a, b) || includesAll(b, a) || !a.some((id) => b.includes(id));
