import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TargetQueries } from '../../../src/node/service/target-queries.ts';

test('a node with an empty log neither lists nor retries targets from its own state', async () => {
  const targets = new TargetQueries({ core: { configuration: { members: [] } }, unreadyReason: () => 'starting' });
  for (const retry of [null, 'http://app/']) assert.equal((await targets.query(retry)).reason, 'starting');
});
