import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberId } from '../../../src/raft/types.ts';
import { ReceiverCapacity } from '../../../src/scheduler/limits/receiver-capacity.ts';

test('a restarted node counts as having no connected workers until it reports its capacity again', () => {
  const nodes = { n2: { instance: 'i', incarnation: 3 } };
  const options = { core: { self: 'n1/i' }, meta: () => ({ nodes }) };
  const capacity = new ReceiverCapacity(options as unknown as ConstructorParameters<typeof ReceiverCapacity>[0]);
  capacity.onReport('n2/i' as MemberId, { programs: { shop: { places: 2, sinceMs: 0 } }, incarnation: 3 });
  assert.equal(capacity.slotsAt('n2', 'shop'), 2);
  nodes.n2.incarnation = 4;
  assert.equal(capacity.slotsAt('n2', 'shop'), 0);
  capacity.onReport('n2/i' as MemberId, { programs: { shop: { places: 1, sinceMs: 0 } }, incarnation: 4 });
  assert.equal(capacity.slotsAt('n2', 'shop'), 1);
});
