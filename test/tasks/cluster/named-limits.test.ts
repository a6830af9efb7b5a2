import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskEvent } from '../../../src/tasks/evolve/event.ts';
import { Scenario } from '../scenario.ts';

test('I4: named limits and target settings are stored sorted, and their state fields are omitted once the last one is removed', () => {
  const scenario = new Scenario();
  const { state } = scenario;
  const apply = (...events: readonly TaskEvent[]): void => scenario.apply({ requires: [], events, by: 'test' });
  const before = Object.keys(state.meta());
  const limit = { concurrency: 2 };
  for (const name of ['b', 'a', 'c']) {
    apply({ type: 'LimitSet', name, limit }, { type: 'TargetSet', target: `http://${name}`, concurrency: 400 });
  }
  apply({ type: 'TargetSet', target: 'http://a', concurrency: 2 });
  assert.deepEqual(Object.keys(state.meta().limits ?? {}), ['a', 'b', 'c']);
  assert.equal(
    JSON.stringify(state.meta().targets),
    '{"http://a":{"concurrency":2},"http://b":{"concurrency":400},"http://c":{"concurrency":400}}',
  );
  for (const name of ['c', 'a', 'b']) {
    apply({ type: 'LimitRemoved', name }, { type: 'TargetSet', target: `http://${name}`, concurrency: null });
  }
  assert.deepEqual(Object.keys(state.meta()), before);
});

test('I4: health checks are sorted, and the field is absent after the last one is removed', () => {
  const scenario = new Scenario();
  const { state } = scenario;
  const set = (path: string, url: string | null): void => {
    const healthCheck = { prefix: `http://a${path}`, url };
    const event = { type: 'TargetSet', target: 'http://a', concurrency: null, healthCheck } as const;
    scenario.apply({ requires: [], events: [event], by: 'test' });
  };
  const before = Object.keys(state.meta());
  for (const path of ['/b', '', '/a']) set(path, 'http://a/up');
  assert.deepEqual(Object.keys(state.meta().healthChecks ?? {}), ['http://a', 'http://a/a', 'http://a/b']);
  assert.equal(state.meta().targets, undefined);
  for (const path of ['', '/a', '/b']) set(path, null);
  assert.deepEqual(Object.keys(state.meta()), before);
});
