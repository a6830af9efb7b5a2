import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { ServiceRunner } from '../../../src/node/leader/service-runner.ts';

function startRunner(...services) {
  const world = { nowMs: 0, failures: [], term: new AbortController() };
  const runner = new ServiceRunner({
    services,
    monotonicMs: () => world.nowMs,
    failed: (error) => world.failures.push(error.message),
  });
  runner.start(world.term.signal);
  async function turnsUntil(untilMs) {
    for (; world.nowMs <= untilMs; world.nowMs += 10) {
      runner.afterTurn();
      await setImmediate();
    }
  }
  return { runner, world, turnsUntil };
}

test('a leader service runs after its first delay, then at its interval or the delay that it returns', async () => {
  const times = [];
  const run = () => (times.push(world.nowMs) === 2 ? 30 : undefined);
  const { world, turnsUntil } = startRunner({ name: 'a', intervalMs: 100, firstDelayMs: 20, run });
  await turnsUntil(250);
  assert.deepEqual(times, [20, 120, 150, 250]);
});

test('a slow leader service never overlaps itself, and does not delay another service', async () => {
  const runs = { slow: 0, fast: 0 };
  const slow = { name: 'slow', intervalMs: 0, isDue: () => true, run: () => new Promise(() => runs.slow++) };
  const { runner, turnsUntil } = startRunner(slow, { name: 'fast', intervalMs: 50, run: () => void runs.fast++ });
  await turnsUntil(100);
  assert.deepEqual([runs, runner.isRunning('slow'), runner.isRunning('fast')], [{ slow: 1, fast: 3 }, true, false]);
});

test('when a leader’s term ends, its running background service is aborted, is not run again, and its error is ignored', async () => {
  const signals = [];
  const run = (signal) =>
    new Promise((_, reject) => {
      signals.push(signal);
      signal.addEventListener('abort', () => reject(new Error('the store is closed')));
    });
  const { world, turnsUntil } = startRunner({ name: 'a', intervalMs: 0, run });
  await turnsUntil(0);
  world.term.abort();
  await turnsUntil(100);
  assert.deepEqual([signals.map(({ aborted }) => aborted), world.failures], [[true], []]);
});

test('an error in a leader’s background service during its term is reported once as a fatal node failure', async () => {
  const { world, turnsUntil } = startRunner({ name: 'a', intervalMs: 0, run: () => Promise.reject(new Error('disk')) });
  await turnsUntil(100);
  assert.deepEqual(world.failures, ['disk']);
});
