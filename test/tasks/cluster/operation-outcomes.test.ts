import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AdminOperationOutcome } from '../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import type { LogDecision } from '../../../src/tasks/log/entry.ts';
import { Scenario } from '../scenario.ts';

const operation = { type: 'promote-member', nodeId: 'n2' } as const;
const requestId = 'a' as CommandId;
const requested: LogDecision = {
  requires: [],
  events: [{ type: 'OperationRequested', requestId, operation }],
  by: 'token',
};
const ended = (end: AdminOperationOutcome): LogDecision => ({
  requires: [{ type: 'operation-open', requestId }],
  events: [{ type: 'OperationEnded', requestId, operation, end }],
  by: 'node:n1',
});
const DONE: AdminOperationOutcome = { kind: 'done' };
const REFUSED: AdminOperationOutcome = { kind: 'refused', reason: 'not now' };

test('the audit log records only the first outcome of an admin operation', () => {
  const scenario = new Scenario();
  const results = scenario.apply(ended(DONE), requested, ended(REFUSED), ended(DONE));
  assert.deepEqual(
    results.map(({ applied }) => applied),
    [false, true, true, false],
  );
  const [record] = scenario.state.meta().operations ?? [];
  assert.deepEqual(record?.ended?.end, REFUSED);
  assert.equal(record?.ended?.atMs, scenario.state.meta().logTimeMs);
});

test('if two admin operations share a request id, the audit log attaches an outcome to the later operation', () => {
  const scenario = new Scenario();
  scenario.apply(requested, ended(REFUSED), requested);
  scenario.apply(ended(DONE));
  const ends = scenario.state.meta().operations?.map((record) => record.ended?.end);
  assert.deepEqual(ends, [REFUSED, DONE]);
});
