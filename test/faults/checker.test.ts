import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkGuarantees, type Evidence, type ViolationKind } from './checker.ts';
import { createLedger, type LedgerEntry, type TaskKind } from './ledger.ts';
import { formatSoakReport, hasFailed } from './report.ts';
import type { ReceivedCallback } from './sink.ts';

/** Feeds the checker of `npm run faults` with histories that it must reject. */
const BEGAN_MS = 1_800_000_000_000;
const TASK = '4711';

interface CheckerCase {
  readonly evidence: Evidence;
  readonly entry: LedgerEntry;
}

/**
 * Creates a task that fires in each of five seconds and whose callbacks all arrive on time. `change` removes or adds
 * something.
 */
function createCase(
  kind: TaskKind,
  change: (createCase: { entry: LedgerEntry; callbacks: ReceivedCallback[] }) => void,
): CheckerCase {
  const ledger = createLedger(1);
  const entry: LedgerEntry = { ...ledger.open(kind), requestedAtMs: BEGAN_MS - 100 };
  entry.taskIds.add(TASK);
  entry.firstDueMs = BEGAN_MS;
  const count = kind === 'cron' ? 5 : 1;
  const callbacks = Array.from({ length: count }, (_, second) =>
    createCallback({ scheduledAtMs: BEGAN_MS + second * 1_000 }),
  );
  change({ entry, callbacks });
  const untilMs = BEGAN_MS + 4_000;
  return {
    entry,
    evidence: { tasks: [entry], callbacks, untilMs, skips: new Map(), unsent: new Map(), withdrawn: new Map() },
  };
}

function createCallback(of: Partial<ReceivedCallback>): ReceivedCallback {
  const scheduledAtMs = of.scheduledAtMs ?? BEGAN_MS;
  return {
    webhookId: `${TASK}-${scheduledAtMs}`,
    taskId: TASK,
    serial: 0,
    scheduledAtMs,
    attempt: 1,
    receivedAtMs: scheduledAtMs + 5,
    ...of,
  };
}

const faultsOf = ({ evidence }: CheckerCase): readonly ViolationKind[] =>
  checkGuarantees(evidence).findings.map(({ fault }) => fault);

test('the fault test checker accepts a history in which every callback arrives on time', () => {
  const result = checkGuarantees(createCase('cron', () => {}).evidence);
  assert.deepEqual(result.findings, []);
  assert.equal(result.expected, 5);
  assert.deepEqual(result.latenessMs, [5, 5, 5, 5, 5]);
});

test('the fault test checker accepts an undelivered run that was still being retried when its task was cancelled', () => {
  const late = createCase('cron', ({ callbacks }) => callbacks.splice(2, 1));
  const withdrawn = new Map([[TASK, new Set([BEGAN_MS + 2_000])]]);
  const evidence = { ...late.evidence, withdrawn };
  assert.deepEqual(faultsOf({ ...late, evidence }), ['missing'], 'the task was not cancelled');
  late.entry.excused.push({ fromMs: BEGAN_MS + 60_000, untilMs: Number.POSITIVE_INFINITY });
  assert.deepEqual(faultsOf({ ...late, evidence }), []);
  assert.deepEqual(faultsOf(late), ['missing']);
});

test('the fault test checker detects a missing callback, unless it was due around the time of a cancellation', () => {
  const missing = createCase('cron', ({ callbacks }) => callbacks.splice(2, 1));
  assert.deepEqual(faultsOf(missing), ['missing']);
  missing.entry.excused.push({ fromMs: BEGAN_MS + 1_500, untilMs: Number.POSITIVE_INFINITY });
  assert.deepEqual(faultsOf(missing), []);
  assert.equal(checkGuarantees(missing.evidence).excused, 3 - 2);
});

test('the checker detects a one-time task that never fired', () => {
  assert.deepEqual(faultsOf(createCase('once', ({ callbacks }) => callbacks.splice(0))), ['missing']);
});

describe('skipped due times', () => {
  const skipped = (resumedAfterMs: number): CheckerCase => {
    const { entry, evidence } = createCase('cron', ({ callbacks }) => {
      callbacks.splice(0, 3);
      callbacks.splice(
        0,
        2,
        createCallback({ scheduledAtMs: BEGAN_MS + 3_000, receivedAtMs: BEGAN_MS + resumedAfterMs }),
      );
      callbacks.push(createCallback({ scheduledAtMs: BEGAN_MS + 4_000, receivedAtMs: BEGAN_MS + resumedAfterMs }));
    });
    const skips = new Map([[TASK, [{ fromMs: BEGAN_MS, throughMs: BEGAN_MS + 2_999 }]]]);
    return { entry, evidence: { ...evidence, skips } };
  };

  test('the checker accepts skipped due times after a long downtime', () => {
    const result = checkGuarantees(skipped(20_000).evidence);
    assert.deepEqual(result.findings, []);
    assert.equal(result.passedOver, 3);
  });

  test('the checker detects skipped due times without a long downtime', () => {
    assert.deepEqual(faultsOf(skipped(4_000)), ['passed over in time', 'passed over in time', 'passed over in time']);
  });
});

test('the checker accepts a redelivery with the same id, and detects a second id for one due time', () => {
  const again = createCase('cron', ({ callbacks }) => callbacks.push(createCallback({ attempt: 2 })));
  assert.deepEqual(faultsOf(again), []);
  assert.equal(checkGuarantees(again.evidence).repeatedSameId, 1);
  const other = createCase('cron', ({ callbacks }) =>
    callbacks.push(createCallback({ attempt: 2, webhookId: 'another' })),
  );
  assert.deepEqual(faultsOf(other), ['second id']);
});

test('the fault test checker detects two runs that share an id, which would break deduplication', () => {
  const shared = createCase('cron', ({ callbacks }) => {
    const [first] = callbacks;
    callbacks.splice(1, 1, createCallback({ scheduledAtMs: BEGAN_MS + 1_000, webhookId: first?.webhookId ?? '' }));
  });
  assert.deepEqual(faultsOf(shared), ['id of another']);
});

test('a chaos run that expects no callback fails, because it proves nothing', () => {
  const none = createCase('cron', () => {});
  const report = {
    seed: 1,
    lastedMs: 1,
    brokers: 'one',
    faults: {},
    failoversMs: [],
    outcomes: {},
    states: '',
    broken: [],
  };
  assert.equal(hasFailed({ ...report, judgement: checkGuarantees(none.evidence) }), false);
  none.entry.firstDueMs = null;
  const result = checkGuarantees(none.evidence);
  assert.deepEqual(result.findings, []);
  assert.equal(hasFailed({ ...report, judgement: result }), true);
  assert.match(formatSoakReport({ ...report, judgement: result }).join(), /FOUND the run proves nothing/);
});

test('the checker detects an attempt that was sent twice', () => {
  assert.deepEqual(faultsOf(createCase('cron', ({ callbacks }) => callbacks.push(createCallback({})))), [
    'attempt sent twice',
  ]);
});

test('the checker requires an at-most-once run to arrive once or to end as unknown', () => {
  const twice = createCase('once-at-most', ({ callbacks }) => callbacks.push(createCallback({ attempt: 2 })));
  assert.deepEqual(faultsOf(twice), ['sent at most once, twice']);
  const never = createCase('once-at-most', ({ callbacks }) => callbacks.splice(0));
  assert.deepEqual(faultsOf(never), ['missing']);
  const ended = { ...never.evidence, unsent: new Map([[TASK, ['unknown']]]) };
  assert.deepEqual(checkGuarantees(ended).findings, []);
  assert.equal(checkGuarantees(ended).endedUnknown, 1);
});

test('the checker detects a callback after an acknowledged cancellation', () => {
  const late = createCase('cron', ({ entry }) => {
    entry.quietPeriods.push({ why: 'cancelled', fromMs: BEGAN_MS + 3_500, untilMs: Number.POSITIVE_INFINITY });
  });
  assert.deepEqual(faultsOf(late), ['sent in silence']);
});

test('the checker detects callbacks that are early, were never due, or belong to an unknown task', () => {
  assert.deepEqual(
    faultsOf(
      createCase('once', ({ callbacks }) => callbacks.splice(0, 1, createCallback({ receivedAtMs: BEGAN_MS - 500 }))),
    ),
    ['sent early'],
  );
  assert.deepEqual(
    faultsOf(createCase('cron', ({ callbacks }) => callbacks.push(createCallback({ scheduledAtMs: BEGAN_MS + 500 })))),
    ['never due'],
  );
  assert.deepEqual(
    faultsOf(
      createCase('cron', ({ callbacks }) => callbacks.push(createCallback({ scheduledAtMs: BEGAN_MS - 1_000 }))),
    ),
    ['never due'],
  );
  assert.deepEqual(faultsOf(createCase('cron', ({ callbacks }) => callbacks.push(createCallback({ serial: 9 })))), [
    'unknown task',
  ]);
});

test('the checker detects an idempotency key that created two tasks', () => {
  assert.deepEqual(faultsOf(createCase('cron', ({ entry }) => entry.taskIds.add('4712'))), ['key made two tasks']);
});

test('the checker detects a history that is not linearizable', () => {
  const stale = createCase('register', ({ entry, callbacks }) => {
    callbacks.splice(0);
    entry.history.push(
      { call: 'create', invokedAt: 1, outcome: { kind: 'ok', result: 'live', returnedAt: 2 } },
      { call: 'cancel', invokedAt: 3, outcome: { kind: 'ok', result: 'cancelled', returnedAt: 4 } },
      { call: 'read', invokedAt: 5, outcome: { kind: 'ok', result: 'live', returnedAt: 6 } },
    );
  });
  assert.deepEqual(faultsOf(stale), ['not linearizable']);
});
