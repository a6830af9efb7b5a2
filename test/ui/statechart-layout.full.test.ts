import assert from 'node:assert/strict';
import { test } from 'node:test';
import { machines } from '../../machines/all.ts';
import { buildChart, formatEventType, formatTransition, iterateTransitions } from '../../machines/chart.ts';
import {
  type ArrowLayout,
  type ChartLayout,
  COMPACT_SIZE_MAX,
  findArrows,
  type LayoutBox,
} from '../../src/ui/debugger/statechart/chart-layout.ts';
import { drawAllCharts } from '../../src/ui/debugger/statechart/layout/all.ts';
import { groupEdges } from '../../src/ui/debugger/statechart/layout/groups.ts';
import { CHAR_WIDTH, LINE_HEIGHT } from '../../src/ui/debugger/statechart/layout/layout.ts';
import type { Point } from '../../src/ui/debugger/statechart/layout/routing.ts';
import type { Transition } from '../../src/ui/debugger/statechart/transition.ts';

const drawn = await drawAllCharts();
const chart = (name: string, kind: 'compact' | 'detailed'): ChartLayout =>
  drawn.find((one) => one.name === name)?.[kind] ?? assert.fail(`${name} is not drawn`);

/** Returns points along a path of the form `M start Q control end`. */
function sampleCurve(path: string): readonly Point[] {
  const [x0, y0, x1, y1, x2, y2] = path.slice(1).split(/[ Q]/).map(Number);
  assert.ok(Number.isFinite(y2), path);
  return Array.from({ length: 201 }, (_, index) => {
    const t = index / 200;
    const blend = (a: number, b: number, c: number): number => (1 - t) ** 2 * a + 2 * t * (1 - t) * b + t ** 2 * c;
    return { x: blend(x0, x1, x2), y: blend(y0, y1, y2) };
  });
}

const contains = (box: LayoutBox, { x, y, width = 0, height = 0 }: Point & Partial<LayoutBox>): boolean =>
  box.x <= x && box.y <= y && x + width <= box.x + box.width && y + height <= box.y + box.height;

const intersects = (a: LayoutBox, b: LayoutBox): boolean =>
  a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

const grow = ({ x, y, width, height }: LayoutBox, by: number): LayoutBox => ({
  x: x - by,
  y: y - by,
  width: width + 2 * by,
  height: height + 2 * by,
});

const listArrows = ({ arrows }: ChartLayout): readonly ArrowLayout[] => arrows.filter(({ from }) => from.length > 0);

/** Reads an arrow from its geometry alone: it applies to each state within the box on whose border it starts. */
function expandArrow({ states, groups }: ChartLayout, { path, lines }: ArrowLayout): readonly Transition[] {
  const findStates = (point: Point): readonly string[] => {
    const boxes = [...states, ...groups].filter(
      (box) => contains(grow(box, 1), point) && !contains(grow(box, -1), point),
    );
    assert.equal(boxes.length, 1, `each end of ${path} is on one border`);
    return states.filter((state) => contains(boxes[0], state)).map(({ id }) => id);
  };
  const points = sampleCurve(path);
  const targets = findStates(points[points.length - 1]);
  return findStates(points[0]).flatMap((from) =>
    targets.flatMap((to) => lines.map(({ text }) => ({ from, to, event: text }))),
  );
}

function countCrossings(arrows: readonly ArrowLayout[]): number {
  const isLeftOf = (a: Point, b: Point, p: Point): boolean => (b.x - a.x) * (p.y - a.y) > (b.y - a.y) * (p.x - a.x);
  const curves = arrows.map(({ path }) => sampleCurve(path).filter((_, index) => index % 5 === 0));
  const segments = curves.flatMap((points, curve) =>
    points.slice(1).map((end, at) => ({ curve, start: points[at], end })),
  );
  return segments.flatMap((a) =>
    segments.filter(
      (b) =>
        a.curve < b.curve &&
        isLeftOf(a.start, a.end, b.start) !== isLeftOf(a.start, a.end, b.end) &&
        isLeftOf(b.start, b.end, a.start) !== isLeftOf(b.start, b.end, a.end),
    ),
  ).length;
}

test('the statechart of a run has at least a third fewer arrows than pairs of connected states', () => {
  const arrowCount = listArrows(chart('execution', 'compact')).length;
  assert.ok(arrowCount <= (buildChart('execution', machines.execution).arrows.length * 2) / 3, `${arrowCount} arrows`);
});

test('crossings are counted for each point where two arrows intersect', () => {
  const arrows = ['M0 11Q50 11 100 11', 'M10 0Q50 90 90 0', 'M0 80Q50 80 100 80'];
  assert.equal(countCrossings(arrows.map((path) => ({ from: ['a'], to: 'b', path, lines: [] }))), 2);
});

test('transitions with different guards do not share an arrow', () => {
  const edges = ['a', 'b', 'c'].map((id) => ({ from: [id], to: 'z', moves: [{ event: 'E', guard: id, actions: [] }] }));
  assert.deepEqual(groupEdges(edges), edges);
});

test('a transition without a recorded event highlights each arrow that it may have followed', () => {
  const arrows = findArrows(chart('execution', 'compact'), { event: '', from: 'attempting', to: 'waiting' });
  assert.deepEqual(arrows.flatMap(({ lines }) => lines.map(({ text }) => text)).toSorted(), [
    'LOSE',
    'RELEASE',
    'RETRY',
  ]);
});

for (const [name, machine] of Object.entries(machines)) {
  test(`the detailed ${name} statechart shows every state, transition, guard and action`, () => {
    const { states, arrows } = chart(name, 'detailed');
    const texts = (from: string, to: string): readonly string[] =>
      from === to
        ? (states.find(({ id }) => id === from)?.lines ?? []).map(({ text }) => text)
        : (arrows.find((arrow) => arrow.from[0] === from && arrow.to === to)?.lines ?? []).map(({ text }) => text);
    assert.doesNotMatch(JSON.stringify(states), /unnamed|xstate\./);
    let transitionCount = 0;
    for (const state of Object.values(machine.root.states)) {
      const box = states.find(({ id }) => id === state.key);
      assert.ok(box !== undefined && box.isFinal === (state.type === 'final'), state.key);
      for (const [at, actions] of [
        ['entry', state.entry],
        ['exit', state.exit],
      ] as const) {
        for (const action of actions) {
          const { type } = (typeof action === 'string' ? { type: action } : action) as { readonly type: string };
          // XState adds these for delayed transitions.
          if (type.startsWith('xstate.')) continue;
          assert.ok(
            box.lines.some(({ text }) => text === `${at} / ${type}`),
            `${state.key} ${at} ${type}`,
          );
        }
      }
      for (const [event, transitions] of state.transitions) {
        for (const { target, guard, actions } of transitions) {
          const to = target?.[0]?.key ?? state.key;
          const names = actions.map((action) =>
            typeof action === 'string' ? action : (action as { type: string }).type,
          );
          const lines = formatTransition({
            event: formatEventType(event),
            guard: guard?.type ?? guard ?? null,
            actions: names,
          });
          for (const line of lines) assert.ok(texts(state.key, to).includes(line), `${state.key} → ${to}: ${line}`);
          transitionCount += 1;
        }
      }
    }
    for (const [event, transitions] of machine.root.transitions) {
      for (const to of transitions.flatMap(({ target = [] }) => target)) {
        transitionCount += 1;
        assert.ok(
          texts('', to.key).some((text) => text.startsWith(event)),
          event,
        );
      }
    }
    assert.ok(transitionCount >= Object.keys(machine.root.states).length, `${transitionCount} transitions`);
    assert.equal(buildChart(name, machine).states.length, Object.keys(machine.root.states).length);
  });

  test(`the compact ${name} statechart expands to exactly the transitions of its machine`, () => {
    const layout = chart(name, 'compact');
    const format = ({ from, event, to }: Transition): string => `${from} ${event} ${to}`;
    const defined = [machine.root, ...Object.values(machine.root.states)].flatMap((state) => {
      const from = state === machine.root ? '' : state.key;
      return [...iterateTransitions(state)]
        .map(({ event, transition }) => ({ from, event, to: transition.target?.[0]?.key ?? from }))
        .filter(({ to }) => to !== '');
    });
    const expanded = [
      ...listArrows(layout).flatMap((arrow) => expandArrow(layout, arrow)),
      ...layout.states.flatMap(({ id, lines }) => lines.map(({ text }) => ({ from: id, event: text, to: id }))),
    ];
    assert.deepEqual(expanded.map(format).toSorted(), [...new Set(defined.map(format))].toSorted());
    assert.deepEqual(
      layout.states.flatMap(({ id }) => id || []),
      Object.keys(machine.root.states),
    );
  });

  test(`each transition highlights its own arrow in the compact ${name} statechart`, () => {
    const layout = chart(name, 'compact');
    for (const arrow of listArrows(layout)) {
      for (const transition of expandArrow(layout, arrow)) {
        const from = transition.from || machine.root.initial.target[0].key;
        assert.deepEqual(findArrows(layout, { ...transition, from }), [arrow]);
      }
    }
  });

  test(`the compact ${name} statechart has at most two crossings, and nothing lies on the border of a group`, () => {
    const layout = chart(name, 'compact');
    const crossings = countCrossings(listArrows(layout));
    assert.ok(crossings <= 2, `${crossings} crossings`);
    const boxes = [...layout.states, ...layout.groups, ...layout.arrows.flatMap(({ labelBox }) => labelBox ?? [])];
    for (const group of layout.groups) {
      assert.ok(contains({ ...layout, x: 0, y: 0 }, grow(group, 1)), `${group.states} is cropped`);
      for (const box of boxes.filter((one) => intersects(one, group))) {
        assert.ok(contains(group, box) || contains(box, group), `${group.states} intersects ${JSON.stringify(box)}`);
      }
    }
  });

  test(`the compact ${name} statechart fits the chart area, and no arrow crosses another state or label`, () => {
    const { width, height, states, arrows, start } = chart(name, 'compact');
    assert.ok(width <= COMPACT_SIZE_MAX.width && height <= COMPACT_SIZE_MAX.height, `${width} × ${height}`);
    assert.ok(start.x >= 5, 'the start point is cropped');
    for (const arrow of arrows.filter(({ from }) => from.length > 0)) {
      const obstacles = [
        ...states.filter(({ id }) => (arrow.from.length > 1 || id !== arrow.from[0]) && id !== arrow.to),
        ...arrows.filter((other) => other !== arrow).flatMap(({ labelBox }) => labelBox ?? []),
      ];
      for (const { x, y } of sampleCurve(arrow.path)) {
        assert.ok(x >= 0 && y >= 0 && x <= width && y <= height, `${arrow.from} → ${arrow.to} is cropped`);
        const isCovered = obstacles.some(
          (box) => x > box.x && x < box.x + box.width && y > box.y && y < box.y + box.height,
        );
        assert.ok(!isCovered, `${arrow.from} → ${arrow.to} is covered at ${x}, ${y}`);
      }
    }
  });

  for (const kind of ['compact', 'detailed'] as const) {
    test(`the ${kind} ${name} statechart fits its bounds, and no boxes or labels overlap`, () => {
      const { width, height, states, arrows } = chart(name, kind);
      const labels = arrows
        .filter(({ lines }) => lines.length > 0)
        .map(({ from, to, lines }) => ({
          id: `${from} → ${to}`,
          x: lines[0]?.x ?? 0,
          y: (lines[0]?.y ?? 0) - LINE_HEIGHT * 0.75,
          width: Math.max(...lines.map(({ text }) => text.length * CHAR_WIDTH)),
          height: lines.length * LINE_HEIGHT,
        }));
      const boxes = [...states, ...labels];
      for (const box of boxes) {
        assert.ok(box.x >= 0 && box.y >= 0 && box.x + box.width <= width && box.y + box.height <= height, box.id);
        for (const other of boxes) {
          const isDisjoint =
            box.x + box.width <= other.x ||
            other.x + other.width <= box.x ||
            box.y + box.height <= other.y ||
            other.y + other.height <= box.y;
          assert.ok(other === box || isDisjoint, `${box.id} overlaps ${other.id}`);
        }
      }
      for (const state of states) {
        for (const { text } of state.lines) assert.ok(text.length * CHAR_WIDTH <= state.width, `${state.id}: ${text}`);
      }
      for (const { path } of arrows) assert.match(path, /^M[\d. ]+(?:[LQ][-\d. ]+)+$/);
    });
  }
}
