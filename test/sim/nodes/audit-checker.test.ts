import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OperationOutcome } from '../../../src/node/rpc/outcomes.ts';
import type { AdminOperationOutcome } from '../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { checkAudit } from './audit-checker.ts';

const requestId = 'a' as CommandId;
const DONE: OperationOutcome = { outcome: 'done', changed: true };
const REFUSED: OperationOutcome = { outcome: 'refused', code: 'operation_refused', message: 'not now' };

const check = (response: OperationOutcome, end: AdminOperationOutcome | null): void =>
  checkAudit(new Map([[requestId, response]]), [
    {
      requestId,
      operation: { type: 'promote-member', nodeId: 'n2' },
      by: 'operator',
      atMs: 0,
      ...(end === null ? {} : { ended: { end, atMs: 1 } }),
    },
  ]);

test('the audit checker flags an audit record that contradicts the client’s response, but accepts an unknown outcome', () => {
  const refused: AdminOperationOutcome = { kind: 'refused', reason: 'not now' };
  assert.throws(() => check(DONE, refused), /Audit As Told/);
  assert.throws(() => check(REFUSED, { kind: 'done' }), /Audit As Told/);
  assert.throws(() => check({ outcome: 'unavailable', reason: 'no_leader', retryAfterMs: 1 }, { kind: 'done' }));
  for (const end of [null, { kind: 'unknown' }, { kind: 'done' }] as const) check(DONE, end);
  check({ outcome: 'unknown' }, refused);
});
