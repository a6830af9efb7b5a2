import assert from 'node:assert/strict';
import { test } from 'node:test';
import { machines } from '../../machines/all.ts';
import { buildChart, formatEventType, formatTransition } from '../../machines/chart.ts';
import { type ChartLayout, COMPACT_SIZE_MAX, type LabelLayout } from '../../src/ui/debugger/statechart/chart-layout.ts';
import { drawAllCharts } from '../../src/ui/debugger/statechart/layout/all.ts';
import { CHAR_WIDTH, LINE_HEIGHT } from '../../src/ui/debugger/statechart/layout/layout.ts';

const drawn = await drawAllCharts();
const chart = (name: string, kind: 'compact' | 'detailed'): ChartLayout =>
  drawn.find((one) => one.name === name)?.[kind] ?? assert.fail(`${name} is not drawn`);

/** Returns points along a path of the form `M start Q control end`. */
function sampleCurve(path: string): readonly { x: number; y: number }[] {
  const [x0, y0, x1, y1, x2, y2] = path.slice(1).split(/[ Q]/).map(Number);
  assert.ok(Number.isFinite(y2), path);
  return Array.from({ length: 201 }, (_, index) => {
    const t = index / 200;
    const blend = (a: number, b: number, c: number): number => (1 - t) ** 2 * a + 2 * t * (1 - t) * b + t ** 2 * c;
    return { x: blend(x0, x1, x2), y: blend(y0, y1, y2) };
  });
}

for (const [name, machine] of Object.entries(machines)) {
  test(`the detailed ${name} statechart shows every state, transition, guard and action`, () => {
    const { states, arrows } = chart(name, 'detailed');
    const texts = (from: string, to: string): readonly string[] =>
      from === to
        ? (states.find(({ id }) => id === from)?.lines ?? []).map(({ text }) => text)
        : (arrows.find((arrow) => arrow.from === from && arrow.to === to)?.lines ?? []).map(({ text }) => text);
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

  test(`the compact ${name} statechart shows every state and event, but no guard or action`, () => {
    const summarize = ({ states, arrows }: ChartLayout, read: (lines: readonly LabelLayout[]) => string[]) => [
      ...states.map(({ id, lines }) => [id, read(lines)]),
      ...arrows.map(({ from, to, lines }) => [from, to, read(lines)]),
    ];
    assert.deepEqual(
      summarize(chart(name, 'compact'), (lines) => lines.map(({ text }) => text)),
      summarize(chart(name, 'detailed'), (lines) => [...new Set(lines.flatMap(({ event }) => event ?? []))]),
    );
  });

  test(`the compact ${name} statechart fits the chart area, and no arrow crosses another state or label`, () => {
    const { width, height, states, arrows, start } = chart(name, 'compact');
    assert.ok(width <= COMPACT_SIZE_MAX.width && height <= COMPACT_SIZE_MAX.height, `${width} × ${height}`);
    assert.ok(start.x >= 5, 'the start point is cropped');
    for (const arrow of arrows.filter(({ from }) => from !== null)) {
      const obstacles = [
        ...states.filter(({ id }) => id !== arrow.from && id !== arrow.to),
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
