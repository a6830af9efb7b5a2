import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QueueQueries } from '../../../src/node/service/queue-queries.ts';
import { responseOutcome, Scenario } from '../../tasks/scenario.ts';

test('an overdue run is queued for a leader only if the node knows none, and its task is not paused', async () => {
  const given = new Scenario().create().after(60_000);
  given.claim();
  given.outcome(1, responseOutcome(500));
  const run = given.run(1);
  for (const [leader, state, reason] of [
    [null, 'scheduled', 'no_leader'],
    [null, 'paused', 'paused'],
    ['n1/a', 'scheduled', null],
  ]) {
    const queries = new QueueQueries({
      clock: { nowMs: () => (run.nextAttemptAtMs ?? 0) + 60_000 },
      leadership: { leader, remoteLeader: null, mayDecide: false },
      projection: { readTaskSummary: async () => ({ state }) },
    } as unknown as ConstructorParameters<typeof QueueQueries>[0]);
    assert.equal((await queries.statusOf([run]))[0]?.reason, reason);
  }
});
