import assert from 'node:assert/strict';
import { test } from 'node:test';
import { historyOperation } from '../../../src/api/admin/history.ts';
import type { AdminContext } from '../../../src/api/admin/operation.ts';
import type { ClusterRecord } from '../../../src/tasks/cluster/cluster-history.ts';
import type { OperationRecord } from '../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';

const operationRecord = (atMs: number, more: Partial<OperationRecord>): OperationRecord => ({
  requestId: `r${atMs}` as CommandId,
  operation: { type: 'remove-member', nodeId: 'n4', acceptLostMajority: false },
  by: 'anonymous',
  atMs,
  ...more,
});

test('the admin history lists operations, their outcomes and cluster events by time, and merges repeated events into one item', async () => {
  const removed = { type: 'member', nodeId: 'n4', kind: 'voter', change: 'removed', by: 'anonymous' } as const;
  const history: readonly ClusterRecord[] = [
    { type: 'start', atMs: 1_000, nodeId: 'n4' },
    { ...removed, atMs: 3_000 },
    ...[5, 6, 7].map((second) => ({ type: 'start', atMs: second * 1_000, nodeId: 'n1' }) as const),
  ];
  const operations = [
    operationRecord(2_000, { ended: { end: { kind: 'refused', reason: 'not now' }, atMs: 2_001 } }),
    operationRecord(3_000, { ended: { end: { kind: 'done' }, atMs: 3_001 } }),
    operationRecord(4_000, { by: 'token:ann', operation: { type: 'pause-scheduling' } }),
  ];
  const node = { view: (name) => ({ history, operations })[name] };
  const outcome = await historyOperation.run({}, { node } as unknown as AdminContext);
  assert.ok(outcome.ok);
  type HistoryItem = Readonly<Record<'at' | 'first_at' | 'what', string>> & {
    readonly why: string | null;
    times: number;
  };
  const [newest, ...items] = outcome.result.items as readonly HistoryItem[];
  assert.deepEqual(
    [newest?.what, newest?.times, newest?.first_at, newest?.at],
    ['n1 was started', 3, '1970-01-01T00:00:05.000Z', '1970-01-01T00:00:07.000Z'],
  );
  assert.deepEqual(
    items.map(({ what, why }) => `${what}: ${why}`),
    [
      'ann asked to pause all scheduling: the outcome is unknown',
      'n4 was removed as a voter: an anonymous client requested it',
      'An anonymous client removed n4: done',
      'An anonymous client asked to remove n4: refused: not now',
      'n4 was started: null',
    ],
  );
});
