import assert from 'node:assert/strict';
import { test } from 'node:test';
import { machines } from '../../machines/all.ts';
import { buildChart, formatEventType, formatTransition } from '../../machines/chart.ts';
import { drawAllCharts } from '../../ops/statecharts/all.ts';
import { CHAR_WIDTH, LINE_HEIGHT } from '../../ops/statecharts/layout.ts';
import type { ChartLayout } from '../../src/ui/statechart/chart-layout.ts';

const drawn = await drawAllCharts();
const chart = (name: string): ChartLayout =>
  drawn.find((one) => one.name === name) ?? assert.fail(`${name} is not drawn`);

for (const [name, machine] of Object.entries(machines)) {
  test(`the ${name} statechart shows every state, transition, guard and action`, () => {
    const { states, arrows } = chart(name);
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

  test(`the ${name} statechart fits its bounds, and no boxes or labels overlap`, () => {
    const { width, height, states, arrows } = chart(name);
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
    for (const { path } of arrows) assert.match(path, /^M[\d. ]+(?:[LQ][\d. ]+)+$/);
  });
}
