import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { BATCH_WAIT_MS_MAX, TURN_DECISIONS_MAX } from '../../../src/node/replication/limits.ts';
import { TurnScheduler } from '../../../src/node/replication/replica.ts';

/** The test decides when the event loop polls, and how many requests it finds. */
function createTurnScheduler() {
  let nowMs = 0;
  let scheduled: (() => void)[] = [];
  const proposals = { waiting: 0 };
  const turns: number[] = [];
  const scheduler = new TurnScheduler(
    { monotonicMs: () => nowMs, nextTurn: (run) => scheduled.push(run) },
    proposals,
    () => {
      turns.push(proposals.waiting);
      proposals.waiting = 0;
    },
  );
  return {
    /** How many requests were waiting at the start of each turn. */
    turns,
    poll(arrivals: number, tookMs = 0) {
      nowMs += tookMs;
      for (let request = 0; request < arrivals; request += 1) {
        proposals.waiting += 1;
        scheduler.schedule();
      }
      const now = scheduled;
      scheduled = [];
      for (const run of now) run();
    },
    wake: () => scheduler.schedule(),
  };
}

describe('the turn scheduler', () => {
  test('a single request starts an iteration of the node’s main loop without delay', () => {
    const { poll, turns } = createTurnScheduler();
    poll(1);
    assert.deepEqual(turns, [1]);
  });

  test('requests are batched into one iteration of the node’s main loop as long as each socket poll returns more requests', () => {
    const { poll, turns } = createTurnScheduler();
    poll(40);
    poll(15);
    poll(5);
    assert.deepEqual(turns, []);
    poll(0);
    assert.deepEqual(turns, [60]);
    poll(1);
    assert.deepEqual(turns, [60, 1]);
  });

  test('an iteration of the node’s main loop is delayed by at most BATCH_WAIT_MS_MAX while requests keep arriving', () => {
    const { poll, turns } = createTurnScheduler();
    poll(2);
    poll(2, BATCH_WAIT_MS_MAX - 1);
    assert.deepEqual(turns, []);
    poll(2, 1);
    assert.deepEqual(turns, [6]);
  });

  test('a full batch of requests starts an iteration of the node’s main loop without delay', () => {
    const { poll, turns } = createTurnScheduler();
    poll(TURN_DECISIONS_MAX);
    assert.deepEqual(turns, [TURN_DECISIONS_MAX]);
  });

  test('a wake-up without pending proposals starts an iteration of the node’s main loop without delay', () => {
    const { poll, wake, turns } = createTurnScheduler();
    wake();
    poll(0);
    assert.deepEqual(turns, [0]);
  });
});
