import type { LayoutBox } from '../chart-layout.ts';

/** Routes curved arrows between boxes with fixed positions, and places each label on its arrow. */

export interface Point {
  readonly x: number;
  readonly y: number;
}

type Size = Pick<LayoutBox, 'width' | 'height'>;

type Boxes = Readonly<Record<'states' | 'groups', readonly LayoutBox[]>>;

interface Connection {
  readonly source: LayoutBox;
  readonly target: LayoutBox;
  readonly labelSize: Size;
}

export interface Route {
  /** The start, control and end point of a quadratic Bézier curve. */
  readonly curve: readonly [Point, Point, Point];
  readonly label: LayoutBox;
  /** Points along the curve, for collision tests. */
  readonly samples: readonly Point[];
  /** The part of the cost that does not depend on other arrows. */
  readonly cost: number;
}

/** The candidates: the distance of the control point from the straight line, and the label's place along the curve. */
const BENDS = [0, 20, 40, 60, 85, 110, 140, 180, 230].flatMap((bend) => (bend === 0 ? [0] : [bend, -bend]));
const LABEL_FRACTIONS = [0.5, 0.42, 0.58, 0.34, 0.66, 0.26, 0.74, 0.18, 0.82];
const COSTS = { overlap: 10_000, arrowUnderLabel: 300, closeEnds: 100, bendPixel: 0.4, labelOffCenter: 60 };
const CLEARANCE = 7;
const CORNER_SIZE = 14;
const SAMPLE_SPACING = 8;
const PASSES = 5;

/** Gives each arrow in turn its cheapest route, given the routes of the others. The result is deterministic. */
export function routeArrows<C extends Connection>(
  connections: readonly C[],
  boxes: Boxes,
  area: Size,
): ReadonlyMap<C, Route> {
  const candidates = new Map(connections.map((one) => [one, listCandidates(one, boxes, area)]));
  const routes = new Map<C, Route>();
  for (let pass = 0; pass < PASSES; pass += 1) {
    for (const [connection, options] of candidates) {
      routes.delete(connection);
      const others = [...routes.values()];
      let lowestCost = Number.POSITIVE_INFINITY;
      for (const route of options) {
        if (route.cost >= lowestCost) continue;
        const cost = others.reduce((sum, other) => sum + computeConflictCost(route, other), route.cost);
        if (cost >= lowestCost) continue;
        lowestCost = cost;
        routes.set(connection, route);
      }
    }
  }
  return routes;
}

function listCandidates(connection: Connection, { states, groups }: Boxes, area: Size): Route[] {
  const { source, target, labelSize } = connection;
  const length = distance(centerOf(source), centerOf(target));
  const obstacles = [...states, ...groups].filter((box) => !contains(box, source) && !contains(box, target));
  const drawCurve = groups.includes(source) ? drawFromGroup : drawFromState;
  const isOutside = ({ x, y, width = 0, height = 0 }: Point & Partial<Size>): boolean =>
    x < 1 || y < 1 || x + width >= area.width || y + height >= area.height;
  return BENDS.flatMap((bend) => {
    const curve = drawCurve(connection, bend);
    const control = curve[1];
    const pointAt = (t: number): Point =>
      interpolate(interpolate(curve[0], control, t), interpolate(control, curve[2], t), t);
    const count = Math.ceil(length / SAMPLE_SPACING);
    const samples = Array.from({ length: count + 1 }, (_, index) => pointAt(index / count));
    const isBlocked = samples.some(isOutside) || obstacles.some((box) => crosses(samples, box, CLEARANCE));
    return LABEL_FRACTIONS.map((fraction) => {
      const label = centerAt(pointAt(fraction), labelSize);
      const isOnBorder = groups.some((box) => overlaps(box, label) && !contains(box, label));
      const isCovered = isOutside(label) || isOnBorder || states.some((box) => overlaps(box, label));
      const cost =
        (Number(isBlocked) + Number(isCovered)) * COSTS.overlap +
        Math.abs(bend) * COSTS.bendPixel +
        Math.abs(fraction - 0.5) * COSTS.labelOffCenter;
      return { curve, label, samples, cost };
    });
  });
}

function drawFromState({ source, target }: Connection, bend: number): Route['curve'] {
  const from = centerOf(source);
  const to = centerOf(target);
  const length = distance(from, to);
  const middle = interpolate(from, to, 0.5);
  const control = { x: middle.x + ((to.y - from.y) / length) * bend, y: middle.y - ((to.x - from.x) / length) * bend };
  return [findBorderPoint(source, control), control, findBorderPoint(target, control)];
}

/** An arrow from a group is straight. It starts on the side that faces its target, moved along it by `shift`. */
function drawFromGroup({ source: { x, y, width, height }, target }: Connection, shift: number): Route['curve'] {
  const to = centerOf(target);
  const nearest = { x: clamp(to.x, x, x + width), y: clamp(to.y, y, y + height) };
  const start =
    Math.abs(to.x - nearest.x) > Math.abs(to.y - nearest.y)
      ? { x: nearest.x, y: clamp(to.y + shift, y + CORNER_SIZE, y + height - CORNER_SIZE) }
      : { x: clamp(to.x + shift, x + CORNER_SIZE, x + width - CORNER_SIZE), y: nearest.y };
  const end = findBorderPoint(target, start);
  return [start, interpolate(start, end, 0.5), end];
}

function computeConflictCost(a: Route, b: Route): number {
  let cost = overlaps(a.label, b.label) ? COSTS.overlap : 0;
  if (crosses(a.samples, b.label, 2)) cost += COSTS.arrowUnderLabel;
  if (crosses(b.samples, a.label, 2)) cost += COSTS.arrowUnderLabel;
  for (const end of [a.curve[0], a.curve[2]]) {
    if (distance(end, b.curve[0]) < CLEARANCE || distance(end, b.curve[2]) < CLEARANCE) cost += COSTS.closeEnds;
  }
  return cost;
}

/** Returns where the line from the center of a box to a point leaves the box. */
function findBorderPoint(box: LayoutBox, toward: Point): Point {
  const center = centerOf(box);
  const fraction = Math.min(box.width / Math.abs(toward.x - center.x), box.height / Math.abs(toward.y - center.y)) / 2;
  return interpolate(center, toward, fraction);
}

export const centerAt = ({ x, y }: Point, { width, height }: Size): LayoutBox => ({
  x: Math.round(x - width / 2),
  y: Math.round(y - height / 2),
  width,
  height,
});

const centerOf = ({ x, y, width, height }: LayoutBox): Point => ({ x: x + width / 2, y: y + height / 2 });

const distance = (a: Point, b: Point): number => Math.hypot(a.x - b.x, a.y - b.y);

const interpolate = (a: Point, b: Point, t: number): Point => ({ x: a.x + (b.x - a.x) * t, y: a.y + (b.y - a.y) * t });

const crosses = (points: readonly Point[], box: LayoutBox, margin: number): boolean =>
  points.some(
    ({ x, y }) =>
      x > box.x - margin && x < box.x + box.width + margin && y > box.y - margin && y < box.y + box.height + margin,
  );

const clamp = (value: number, min: number, max: number): number => Math.min(Math.max(value, min), max);

const contains = (a: LayoutBox, b: LayoutBox): boolean =>
  a.x <= b.x && a.y <= b.y && a.x + a.width >= b.x + b.width && a.y + a.height >= b.y + b.height;

const overlaps = (a: LayoutBox, b: LayoutBox): boolean =>
  a.x < b.x + b.width + CLEARANCE &&
  b.x < a.x + a.width + CLEARANCE &&
  a.y < b.y + b.height + CLEARANCE &&
  b.y < a.y + a.height + CLEARANCE;
