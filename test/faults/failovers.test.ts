import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFailoverTimer } from './failovers.ts';

const leaderLogLine = (term: number): string => `{"level":"info","role":"leader","term":${term},"msg":"role changed"}`;

test('a measured failover ends when any node leads in a new term, even the node that was killed', () => {
  const failovers = createFailoverTimer();
  failovers.onLogLine('n1', leaderLogLine(1));
  failovers.onLeaderLost();
  // n1 logs this before it dies, but the line is read late. The second line comes from a follower.
  failovers.onLogLine('n1', leaderLogLine(1));
  failovers.onLogLine('n2', '{"role":"follower","term":2}');
  assert.equal(failovers.tookMs.length, 0);
  failovers.onLogLine('n1', leaderLogLine(2));
  assert.equal(failovers.tookMs.length, 1);
});

test('no failover is measured if the leader keeps its leadership through a brief fault', () => {
  const failovers = createFailoverTimer();
  failovers.onLogLine('n1', leaderLogLine(1));
  failovers.onLeaderLost();
  failovers.onLeaderKept();
  failovers.onLogLine('n2', leaderLogLine(2));
  assert.deepEqual(failovers.tookMs, []);
});
