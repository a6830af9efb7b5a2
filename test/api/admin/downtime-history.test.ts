import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeClusterRecord } from '../../../src/api/admin/history.ts';

const ELECTION = { type: 'leader', atMs: 60_000, nodeId: 'n1', term: 2, before: 'n2', cause: 'silent', by: null };

test('the previous leader is not named if the winner itself was absent', () => {
  const absences = [{ nodeId: 'n1', cause: 'no_nats', fromMs: 0, untilMs: 59_000, unheard: [] }];
  const { why } = describeClusterRecord({ ...ELECTION, silentMs: 60_000, absences });
  assert.equal(why, 'The cluster had no working leader for about 60 s. n1 could not use NATS for 59 s');
});

test('a short silence without a witness has no length, because an older winner may have been stalled', () => {
  assert.equal(describeClusterRecord({ ...ELECTION, silentMs: 500 }).why, 'it had lost contact with n2');
});
