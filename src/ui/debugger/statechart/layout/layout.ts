import elkModule, { type ELK, type ElkEdgeSection, type ElkExtendedEdge, type ElkNode } from 'elkjs/lib/elk.bundled.js';
import { type Chart, type ChartState, type ChartTransition, formatTransition } from '../../../../../machines/chart.ts';
import type { ArrowLayout, ChartLayout, LabelLayout, LayoutBox, StateLayout } from '../chart-layout.ts';
import type { Point } from './routing.ts';

/**
 * Lays out the detailed diagram of a machine. ELK positions the boxes and arrows, so that few arrows cross and
 * labels cover nothing (docs/decisions/0001-packages.md).
 */

/** The width of a character in the dashboard's monospace font, at the chart font size. No fallback font is wider. */
export const CHAR_WIDTH = 6.7;
export const LINE_HEIGHT = 15;
const TITLE_CHAR_WIDTH = 8.2;
const TITLE_HEIGHT = 26;
const PAD = 10;
const START = 'start';
export const ANY = '';
const ANY_TITLE = 'any state';
export const ANY_SIZE = { width: ANY_TITLE.length * CHAR_WIDTH + 2 * PAD, height: LINE_HEIGHT + PAD };

const OPTIONS = {
  'elk.algorithm': 'layered',
  'elk.direction': 'DOWN',
  'elk.edgeRouting': 'ORTHOGONAL',
  'elk.layered.spacing.nodeNodeBetweenLayers': '26',
  'elk.spacing.nodeNode': '28',
  'elk.spacing.edgeNode': '14',
  'elk.spacing.edgeEdge': '12',
  'elk.layered.spacing.edgeNodeBetweenLayers': '14',
  'elk.layered.spacing.edgeEdgeBetweenLayers': '12',
  'elk.spacing.edgeLabel': '4',
  'elk.edgeLabels.inline': 'false',
  'elk.layered.edgeLabels.sideSelection': 'ALWAYS_DOWN',
  'elk.layered.nodePlacement.strategy': 'NETWORK_SIMPLEX',
  'elk.layered.thoroughness': '60',
  // Machines list their states in lifecycle order, and the chart keeps that order.
  'elk.layered.cycleBreaking.strategy': 'MODEL_ORDER',
  'elk.layered.considerModelOrder.strategy': 'PREFER_EDGES',
  'elk.padding': '[top=12,left=12,bottom=12,right=12]',
};

// The package's types wrongly describe an ES module. The import returns the class itself.
const elk = new (elkModule as unknown as new () => ELK)();

export async function drawChart(chart: Chart): Promise<ChartLayout> {
  const boxes = chart.states.map(boxOf);
  const arrows = chart.arrows.map(({ from, to, moves }, at) => ({
    id: `arrow-${at}`,
    from: from ?? ANY,
    to,
    lines: moves.flatMap(linesOf),
  }));
  const nodes: ElkNode[] = boxes.map(({ id, width, height }) => ({ id: `state-${id}`, width, height }));
  if (arrows.some(({ from }) => from === ANY)) {
    nodes.push({ id: `state-${ANY}`, ...ANY_SIZE });
  }
  const graph: ElkNode = {
    id: chart.name,
    layoutOptions: OPTIONS,
    children: [{ id: START, width: 10, height: 10 }, ...nodes],
    edges: [
      { id: START, sources: [START], targets: [`state-${chart.initial}`] },
      ...arrows.map(({ id, from, to, lines }) => ({
        id,
        sources: [`state-${from}`],
        targets: [`state-${to}`],
        labels: [{ id: `${id}-label`, text: id, width: widthOf(lines), height: lines.length * LINE_HEIGHT }],
      })),
    ],
  };
  const placed: ElkNode = await elk.layout(graph);
  const start = nodeOf(placed, START);
  const box = new Map(boxes.map((one) => [one.id, one]));
  const states = (placed.children ?? [])
    .filter(({ id }) => id !== START)
    .map((node) => toDrawnState(node, box.get(node.id.slice('state-'.length))));
  const lines = new Map(arrows.map((arrow) => [arrow.id, arrow]));
  const drawn = (placed.edges ?? []).map((edge): ArrowLayout => {
    const arrow = lines.get(edge.id);
    if (arrow === undefined) return { from: [], to: chart.initial, path: pathOf(edge), lines: [] };
    const label = edge.labels?.[0];
    return {
      from: [arrow.from],
      to: arrow.to,
      path: pathOf(edge),
      lines: placeLines(arrow.lines, { x: roundToTenth(label?.x), y: roundToTenth(label?.y) }),
    };
  });
  return {
    name: chart.name,
    width: Math.ceil(placed.width ?? 0),
    height: Math.ceil(placed.height ?? 0),
    states,
    groups: [],
    arrows: drawn,
    start: { x: roundToTenth(start.x) + 5, y: roundToTenth(start.y) + 5 },
  };
}

interface Box {
  readonly id: string;
  readonly state: ChartState;
  readonly width: number;
  readonly height: number;
  readonly lines: readonly Line[];
}

type Line = Omit<LabelLayout, 'x' | 'y'>;

export function boxOf(state: ChartState): Box {
  const lines = [
    ...state.entry.map((action) => ({ text: `entry / ${action}`, event: null })),
    ...state.selfTransitions.flatMap(linesOf),
    ...state.exit.map((action) => ({ text: `exit / ${action}`, event: null })),
  ];
  const width = Math.max(widthOf(lines), state.id.length * TITLE_CHAR_WIDTH, 70) + 2 * PAD;
  const height = TITLE_HEIGHT + lines.length * LINE_HEIGHT + 4;
  return { id: state.id, state, width: Math.ceil(width), height, lines };
}

export const linesOf = (move: ChartTransition): readonly Line[] =>
  formatTransition(move).map((text) => ({ text, event: move.event }));

export const widthOf = (lines: readonly { readonly text: string }[]): number =>
  Math.max(0, ...lines.map(({ text }) => text.length * CHAR_WIDTH));

export const placeLines = (lines: readonly Line[], { x, y }: Point): readonly LabelLayout[] =>
  lines.map((line, row) => ({ ...line, x, y: y + (row + 0.75) * LINE_HEIGHT }));

/** Without a `box`, returns the "any state" box. */
export function toDrawnState({ x, y, width = 0, height = 0 }: Partial<LayoutBox>, box?: Box): StateLayout {
  const at = { x: roundToTenth(x), y: roundToTenth(y), width, height };
  if (box === undefined)
    return {
      ...at,
      id: ANY,
      title: ANY_TITLE,
      description: 'These transitions apply in every state.',
      isFinal: false,
      lines: [],
    };
  const { state, lines } = box;
  return {
    ...at,
    id: state.id,
    title: state.id,
    description: state.description,
    isFinal: state.isFinal,
    lines: lines.map((line, row) => ({
      ...line,
      x: at.x + PAD,
      y: at.y + TITLE_HEIGHT + (row + 0.7) * LINE_HEIGHT,
    })),
  };
}

function nodeOf({ children = [] }: ElkNode, id: string): ElkNode {
  const found = children.find((child) => child.id === id);
  if (found === undefined) throw new Error(`${id} was given no place`);
  return found;
}

const CORNER_RADIUS = 7;

/** Returns the SVG path of an edge. Corners are rounded, which makes arrows easier to follow. */
function pathOf({ sections = [] }: ElkExtendedEdge): string {
  return sections.map(sectionPath).join(' ');
}

function sectionPath({ startPoint, bendPoints = [], endPoint }: ElkEdgeSection): string {
  const format = ({ x, y }: Point): string => `${roundToTenth(x)} ${roundToTenth(y)}`;
  const corners = bendPoints.map((corner, at) => {
    const enter = stepToward(corner, bendPoints[at - 1] ?? startPoint);
    const leave = stepToward(corner, bendPoints[at + 1] ?? endPoint);
    return `L${format(enter)}Q${format(corner)} ${format(leave)}`;
  });
  return `M${format(startPoint)}${corners.join('')}L${format(endPoint)}`;
}

function stepToward(from: Point, to: Point): Point {
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const step = length === 0 ? 0 : Math.min(CORNER_RADIUS, length / 2) / length;
  return { x: from.x + (to.x - from.x) * step, y: from.y + (to.y - from.y) * step };
}

const roundToTenth = (value: number | undefined): number => Math.round((value ?? 0) * 10) / 10;
