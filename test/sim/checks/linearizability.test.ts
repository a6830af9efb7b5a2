import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { randomizedTest } from '../../support/randomized.ts';
import {
  checkLinearizable,
  type HistoryOperation,
  type OperationOutcome,
  type SequentialModel,
} from './linearizability.ts';
import { type TaskModelCall, type TaskModelState, taskModel } from './task-model.ts';

type TaskOperation = HistoryOperation<TaskModelCall, TaskModelState>;

const ok = (call: TaskModelCall, invokedAt: number, returnedAt: number, result: TaskModelState): TaskOperation => ({
  call,
  invokedAt,
  outcome: { kind: 'ok', result, returnedAt },
});
const unknownCall = (call: TaskModelCall, invokedAt: number): TaskOperation => ({
  call,
  invokedAt,
  outcome: { kind: 'unknown' },
});
const kindOf = (...history: TaskOperation[]): string => checkLinearizable(history, taskModel).kind;

function counterexampleOf(...history: TaskOperation[]): readonly TaskOperation[] {
  const verdict = checkLinearizable(history, taskModel);
  assert.equal(verdict.kind, 'contradiction');
  return verdict.part;
}

describe('the linearizability checker on handwritten histories', () => {
  test('a sequential history in which each call sees the earlier ones is linearizable', () => {
    assert.equal(kindOf(), 'linearizable');
    assert.equal(
      kindOf(ok('read', 0, 1, 'absent'), ok('create', 2, 3, 'live'), ok('cancel', 4, 5, 'cancelled')),
      'linearizable',
    );
  });

  test('a read that starts after an acknowledged create and misses it is not linearizable', () => {
    assert.equal(kindOf(ok('create', 0, 1, 'live'), ok('read', 2, 3, 'absent')), 'contradiction');
  });

  test('a read that overlaps a create is linearizable whether or not it sees the create', () => {
    assert.equal(kindOf(ok('create', 0, 5, 'live'), ok('read', 1, 2, 'absent')), 'linearizable');
    assert.equal(kindOf(ok('create', 0, 5, 'live'), ok('read', 1, 2, 'live')), 'linearizable');
  });

  test('calls with equal return and invocation times count as concurrent', () => {
    assert.equal(kindOf(ok('create', 0, 2, 'live'), ok('read', 2, 3, 'absent')), 'linearizable');
  });

  test('a read that misses what an earlier read saw is not linearizable', () => {
    assert.equal(
      kindOf(ok('create', 0, 9, 'live'), ok('read', 1, 2, 'live'), ok('read', 3, 4, 'absent')),
      'contradiction',
    );
  });

  test('a call with an unknown outcome may take effect at any later time, or never', () => {
    const seenLate = [ok('read', 2, 3, 'absent'), ok('read', 50, 51, 'live')];
    assert.equal(kindOf(unknownCall('create', 0), ...seenLate), 'linearizable');
    assert.equal(kindOf(unknownCall('create', 0), ok('read', 50, 51, 'absent')), 'linearizable');
    assert.equal(kindOf(...seenLate), 'contradiction');
  });

  test('the linearizability checker rejects a read that saw a call with an unknown outcome before that call was invoked', () => {
    assert.equal(kindOf(ok('read', 0, 1, 'live'), unknownCall('create', 2)), 'contradiction');
  });

  test('the checker treats a rejected call as having no effect', () => {
    const refused: TaskOperation = { call: 'create', invokedAt: 0, outcome: { kind: 'refused' } };
    assert.equal(kindOf(refused, ok('read', 2, 3, 'absent')), 'linearizable');
    assert.equal(kindOf(refused, ok('read', 2, 3, 'live')), 'contradiction');
  });

  test('the checker backtracks when the first order that it tries fails', () => {
    assert.equal(
      kindOf(
        ok('create', 0, 10, 'live'),
        ok('cancel', 0, 10, 'absent'),
        ok('cancel', 0, 10, 'cancelled'),
        ok('read', 11, 12, 'cancelled'),
      ),
      'linearizable',
    );
  });
});

test('the checker reaches a verdict on a history with a hundred unknown outcomes', () => {
  const timedOut = Array.from({ length: 100 }, (_, at) => unknownCall(at % 2 === 0 ? 'create' : 'cancel', at));
  const seen = [ok('read', 200, 201, 'absent'), ok('read', 202, 203, 'live'), ok('read', 204, 205, 'cancelled')];
  assert.equal(kindOf(...timedOut, ...seen), 'linearizable');
  assert.equal(kindOf(...timedOut, ...seen, ok('read', 206, 207, 'live')), 'contradiction');
});

describe('the counterexample of the linearizability checker', () => {
  test('the counterexample ends at the first contradiction and omits irrelevant reads', () => {
    const wrong = ok('read', 8, 9, 'absent');
    const part = counterexampleOf(
      ok('read', 0, 1, 'absent'),
      ok('create', 2, 3, 'live'),
      ok('read', 4, 5, 'live'),
      wrong,
      ok('cancel', 10, 11, 'cancelled'),
      ok('read', 12, 13, 'cancelled'),
    );
    assert.deepEqual(
      part.map(({ call }) => call),
      ['create', 'read'],
    );
    assert.equal(part[1], wrong);
  });

  test('a linearizability counterexample keeps writes that may have taken effect, and marks in-flight calls as unknown', () => {
    const part = counterexampleOf(
      unknownCall('create', 0),
      ok('read', 1, 2, 'live'),
      ok('cancel', 3, 20, 'cancelled'),
      ok('read', 4, 5, 'absent'),
    );
    assert.deepEqual(
      part.map(({ call, outcome }) => `${call} ${outcome.kind}`),
      ['create unknown', 'read ok', 'cancel unknown', 'read ok'],
    );
  });
});

test('the checker reports undecided when the search exceeds its step limit', () => {
  // Every subset of the writes gives a different state, so memoization never helps.
  const sets: SequentialModel<number, number, number> = {
    initial: 0,
    apply: (state, bit) => ({ state: state | bit, result: state | bit }),
    isSame: (expected, seen) => expected === seen,
    isRead: (bit) => bit === 0,
    keyOf: String,
    keyOfCall: String,
  };
  const writes = Array.from({ length: 24 }, (_, bit) => ({
    call: 1 << bit,
    invokedAt: 0,
    outcome: { kind: 'unknown' } as const,
  }));
  const history = [...writes, { call: 0, invokedAt: 1, outcome: { kind: 'ok', result: -1, returnedAt: 2 } } as const];
  assert.equal(checkLinearizable(history, sets).kind, 'undecided');
});

describe('the linearizability checker on random histories', () => {
  const calls = fc.constantFrom<TaskModelCall[]>('create', 'read', 'cancel');
  const SPREAD = 10;

  randomizedTest(
    'a history generated from a sequential run is linearizable, whatever its latencies and timeouts',
    async () => {
      const steps = fc.array(
        fc.record({
          call: calls,
          before: fc.double({ min: 0, max: 30, noNaN: true }),
          after: fc.double({ min: 0, max: 30, noNaN: true }),
          fate: fc.constantFrom('ok', 'ok', 'ok', 'unknown', 'never done', 'refused'),
        }),
        { maxLength: 14 },
      );
      await fc.assert(
        fc.property(steps, (planned) => {
          let state = taskModel.initial;
          const history = planned.map(({ call, before, after, fate }, at): TaskOperation => {
            const invokedAt = at * SPREAD - before;
            if (fate === 'never done') return { call, invokedAt, outcome: { kind: 'unknown' } };
            if (fate === 'refused') return { call, invokedAt, outcome: { kind: 'refused' } };
            const next = taskModel.apply(state, call);
            state = next.state;
            const completed: OperationOutcome<TaskModelState> = {
              kind: 'ok',
              result: next.result,
              returnedAt: at * SPREAD + after,
            };
            return { call, invokedAt, outcome: fate === 'ok' ? completed : { kind: 'unknown' } };
          });
          assert.equal(checkLinearizable(history, taskModel).kind, 'linearizable');
        }),
      );
    },
  );

  randomizedTest('the checker agrees with a brute-force search over all orders', async () => {
    const operations = fc.array(
      fc.record({
        call: calls,
        invokedAt: fc.integer({ min: 0, max: 12 }),
        took: fc.integer({ min: 0, max: 6 }),
        result: fc.constantFrom<TaskModelState[]>('absent', 'live', 'cancelled'),
        kind: fc.constantFrom('ok', 'ok', 'ok', 'unknown'),
      }),
      { minLength: 1, maxLength: 5 },
    );
    const seen = { linearizable: 0, contradiction: 0 };
    await fc.assert(
      fc.property(operations, (drawn) => {
        const history = drawn.map(
          ({ call, invokedAt, took, result, kind }): TaskOperation => ({
            call,
            invokedAt,
            outcome: kind === 'ok' ? { kind, result, returnedAt: invokedAt + took } : { kind: 'unknown' },
          }),
        );
        const verdict = checkLinearizable(history, taskModel);
        const expected = anyOrderExplains(history, []) ? 'linearizable' : 'contradiction';
        seen[expected] += 1;
        assert.equal(verdict.kind, expected);
        if (verdict.kind === 'contradiction') assert.ok(!anyOrderExplains(verdict.part, []));
      }),
      { numRuns: 2_000 },
    );
    assert.ok(seen.linearizable > 50 && seen.contradiction > 50, JSON.stringify(seen));
  });
});

/**
 * Brute-force oracle: whether some order of all completed operations, plus any subset of those with unknown outcomes,
 * respects real time and explains every result.
 */
function anyOrderExplains(history: readonly TaskOperation[], order: readonly TaskOperation[]): boolean {
  const rest = history.filter((operation) => !order.includes(operation));
  if (rest.every(({ outcome }) => outcome.kind !== 'ok') && isValidOrder(order)) return true;
  return rest.some((next) => anyOrderExplains(history, [...order, next]));
}

function isValidOrder(order: readonly TaskOperation[]): boolean {
  let state = taskModel.initial;
  return order.every((operation, at) => {
    const { outcome } = operation;
    const next = taskModel.apply(state, operation.call);
    state = next.state;
    const inTime = order
      .slice(at + 1)
      .every((later) => later.outcome.kind !== 'ok' || later.outcome.returnedAt >= operation.invokedAt);
    return inTime && (outcome.kind !== 'ok' || outcome.result === next.result);
  });
}
