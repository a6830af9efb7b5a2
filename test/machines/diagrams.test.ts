import assert from 'node:assert/strict';
import { test } from 'node:test';
import { machines } from '../../machines/all.ts';
import { toMermaid } from '../../machines/mermaid.ts';

test('every state of every machine appears in its diagram and has a description', () => {
  for (const [name, machine] of Object.entries(machines)) {
    const drawn = toMermaid(machine);
    for (const state of Object.values(machine.root.states)) {
      assert.match(drawn, new RegExp(`\\b${state.key}\\b`), `${name}: ${state.key}`);
      if (name !== 'node' || state.key !== 'stopped')
        assert.ok(state.description, `${name}: ${state.key} has no description`);
    }
  }
});
