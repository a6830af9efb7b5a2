import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CircuitBreaker } from '../../../../src/node/scheduler/breaker/circuit-breaker.ts';
import { findTargetEvent } from '../../../../src/tasks/lifecycle.ts';

const createBreaker = () => new CircuitBreaker('http://a', { type: 'at_most_once' }, () => {});

test('a discarded breaker is up, whatever its state was', () => {
  for (const state of ['up', 'down', 'returning']) {
    const breaker = createBreaker();
    if (state !== 'up') breaker.open('502', 0, 0);
    if (state === 'returning') breaker.recover(1);
    assert.equal(breaker.state, state);
    breaker.discard();
    assert.equal(breaker.state, 'up');
  }
});

test('the state of a target cannot be assigned', () => {
  assert.throws(() => Object.assign(createBreaker(), { state: 'down' }), TypeError);
});

test('a target that is seen down and then up may have recovered in between, so no event is named', () => {
  assert.equal(findTargetEvent('down', 'up'), null);
  assert.equal(findTargetEvent('returning', 'up'), 'CATCH_UP');
});
