import type { Chart, ChartTransition } from '../../../../../machines/chart.ts';
import type { ArrowLayout, ChartLayout, GroupLayout, StateLayout } from '../chart-layout.ts';
import { COMPACT_SIZE_MAX } from '../chart-layout.ts';
import { groupEdges, includesAll } from './groups.ts';
import { ANY, ANY_SIZE, boxOf, LINE_HEIGHT, linesOf, placeLines, toDrawnState, widthOf } from './layout.ts';
import { POSITIONS } from './positions.ts';
import { centerAt, type Point, routeArrows } from './routing.ts';

const START_ARROW_LENGTH = 28;
const MARGIN = 8;
const GROUP_PADDING = 14;

/**
 * Lays out the default diagram of a machine: its states and events, within `COMPACT_SIZE_MAX`. ELK's layered layout
 * takes no size limit, and grows with the longest chain of states, so the states have fixed positions here.
 */
export function drawCompactChart(chart: Chart): ChartLayout {
  const positionOf = (id: string): Point => {
    const position = POSITIONS[chart.name]?.[id];
    if (position === undefined)
      throw new Error(`Add state "${id}" of ${chart.name} to src/ui/debugger/statechart/layout/positions.ts`);
    return { x: position[0], y: position[1] };
  };
  const states = chart.states.map((state) => {
    const box = boxOf({ ...state, entry: [], exit: [], selfTransitions: omitDetails(state.selfTransitions) });
    return toDrawnState(centerAt(positionOf(state.id), box), box);
  });
  if (chart.arrows.some(({ from }) => from === null)) states.push(toDrawnState(centerAt(positionOf(ANY), ANY_SIZE)));
  const getState = (id: string): StateLayout => {
    const state = states.find((one) => one.id === id);
    if (state === undefined) throw new Error(`${chart.name} has no state "${id}"`);
    return state;
  };
  const edges = groupEdges(chart.arrows.map((edge) => ({ ...edge, from: [edge.from ?? ANY] })));
  const members = [...new Set(edges.map(({ from }) => from))].filter((ids) => ids.length > 1);
  const groups = members.toSorted((a, b) => b.length - a.length).map((ids) => drawGroup(ids.map(getState), members));
  const connections = edges.map(({ from, to, moves }) => {
    const lines = omitDetails(moves).flatMap(linesOf);
    const labelSize = { width: widthOf(lines), height: lines.length * LINE_HEIGHT };
    const source = groups.find((group) => group.states.length === from.length && includesAll(from, group.states));
    return { from, source: source ?? getState(from[0] ?? ANY), target: getState(to), lines, labelSize };
  });
  const routes = routeArrows(connections, { states, groups }, COMPACT_SIZE_MAX);
  const arrows = [...routes].map(
    ([{ from, target, lines }, { curve, label }]): ArrowLayout => ({
      from,
      to: target.id,
      path: `M${formatPoint(curve[0])}Q${formatPoint(curve[1])} ${formatPoint(curve[2])}`,
      lines: placeLines(lines, label),
      labelBox: label,
    }),
  );
  const entry = { x: getState(chart.initial).x, y: positionOf(chart.initial).y };
  const start = { ...entry, x: entry.x - START_ARROW_LENGTH };
  const extremes = [...states, ...groups, ...routes.values().map(({ label }) => label)]
    .map(({ x, y, width, height }): Point => ({ x: x + width, y: y + height }))
    .concat(...routes.values().map(({ samples }) => samples));
  return {
    name: chart.name,
    width: Math.min(COMPACT_SIZE_MAX.width, Math.ceil(Math.max(...extremes.map(({ x }) => x))) + MARGIN),
    height: Math.min(COMPACT_SIZE_MAX.height, Math.ceil(Math.max(...extremes.map(({ y }) => y))) + MARGIN),
    states,
    groups,
    arrows: [
      { from: [], to: chart.initial, path: `M${formatPoint(start)}L${formatPoint(entry)}`, lines: [] },
      ...arrows,
    ],
    start,
  };
}

/** Returns the box around some states, with room for the groups that are nested in it. */
function drawGroup(boxes: readonly StateLayout[], groups: readonly (readonly string[])[]): GroupLayout {
  const states = boxes.map(({ id }) => id);
  const padding = GROUP_PADDING * groups.filter((group) => includesAll(states, group)).length;
  const x = Math.min(...boxes.map((box) => box.x)) - padding;
  const y = Math.min(...boxes.map((box) => box.y)) - padding;
  const width = Math.max(...boxes.map((box) => box.x + box.width)) + padding - x;
  const height = Math.max(...boxes.map((box) => box.y + box.height)) + padding - y;
  return { states, x, y, width, height };
}

/** Removes guards and actions, and merges the transitions that differed only in those. */
const omitDetails = (transitions: readonly ChartTransition[]): readonly ChartTransition[] =>
  [...new Set(transitions.map(({ event }) => event))].map((event) => ({ event, guard: null, actions: [] }));

const formatPoint = ({ x, y }: Point): string => `${Math.round(x)} ${Math.round(y)}`;
