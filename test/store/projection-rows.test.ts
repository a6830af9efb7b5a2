import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { compareByCodePoint, compareTaskIds } from '../../src/store/state/positions.ts';
import { formatHash, hashRow, sumHashes } from '../../src/store/state/rows/entity-hash.ts';
import {
  decodeExecution,
  decodeIdempotencyRecord,
  decodeMeta,
  decodeTask,
  encodeExecution,
  encodeIdempotencyRecord,
  encodeMeta,
  encodeTaskDefinition,
  encodeTaskStatus,
  formatRunKey,
  parseRunKey,
} from '../../src/store/state/rows/rows.ts';
import type { StateMeta } from '../../src/tasks/entities.ts';
import type { Execution, ExecutionId } from '../../src/tasks/execution.ts';
import { applyEntry } from '../../src/tasks/log/entry.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { randomizedTest } from '../support/randomized.ts';
import { InMemoryEntities } from '../tasks/in-memory-entities.ts';
import { historyOf, historySteps } from './projection-history.ts';

/** Returns the value with the key order of all objects reversed. */
function reverseKeys<T>(value: T): T {
  if (Array.isArray(value)) return value.map(reverseKeys) as T;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value)
      .reverse()
      .map(([key, field]) => [key, reverseKeys(field)]),
  ) as T;
}

test('an execution with every optional field survives an encode/decode round trip', () => {
  const word = { atMs: 3, progress: 0.5, message: 'half' };
  const attempt = { number: 1, nodeId: 'a', incarnation: 1, instance: 'i', version: 1, claimedAtMs: 1 } as const;
  const end = { result: 'failed', startedAtMs: 1, endedAtMs: 2, status: 502, error: null, excerpt: '' } as const;
  const execution: Required<Execution> = {
    executionId: '1-1' as ExecutionId,
    taskId: '1' as TaskId,
    run: 1,
    trigger: 'manual',
    scheduledAtMs: 1,
    late: false,
    state: 'waiting',
    attempts: [{ ...attempt, ...end, word, isAway: true }],
    failures: 1,
    nextAttemptAtMs: 5,
    createdAtMs: 1,
    endedAtMs: null,
    own: { body: '{}', isText: true },
    revivedAtMs: 4,
    shiftMs: 1,
    withheld: 2,
    deferral: { untilMs: 5, rejectedSinceMs: 2 },
    trace: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`,
    isRepeat: true,
    isReplaced: true,
    mayBeSent: true,
    requestedBy: 'user:ana@example.com',
    cancelledBy: 'operator',
    countsAs: 'failed',
    output: '{}',
    backfill: { sinceMs: 1, left: [{ fromMs: 1, throughMs: 2 }], again: true },
  };
  assert.deepEqual(decodeExecution(execution.taskId, execution.run, encodeExecution(execution)), execution);
  const unsent = { ...attempt, number: 7, result: 'withheld', startedAtMs: null, endedAtMs: null } as const;
  const polled = {
    status: null,
    error: null,
    excerpt: null,
    isPolled: true,
    leaseMs: 5,
    waits: [['backoff', 9]],
    worker: { host: 'web-1', pid: 4711 },
  } as const;
  const attempts = [
    ...execution.attempts,
    {
      ...unsent,
      ...polled,
      withheldCause: 'paused',
      deferred: 'snoozed',
      errorType: 'E',
      errorStack: 'at',
      log: 'row',
    } as const,
  ];
  const deferral = { untilMs: 8, rejectedSinceMs: null };
  const ended: Execution = {
    ...execution,
    state: 'cancelled',
    endedAtMs: 9,
    attempts,
    deferral,
    output: '"scheduledAtMs":1',
  };
  const document = encodeExecution(ended, true);
  assert.equal(document[0], '[');
  assert.deepEqual(decodeExecution(ended.taskId, ended.run, document), ended);
});

test('the compact form of a plain run never changes, because it is part of the state hash (I4)', () => {
  const at = 1_800_000_000_000;
  const sender = { number: 1, nodeId: 'a', incarnation: 2, instance: 'i', version: 3, claimedAtMs: at - 400 };
  const response = { result: 'succeeded', status: 204, error: null, excerpt: null } as const;
  const execution: Execution = {
    ...{ executionId: `7-${at}` as ExecutionId, taskId: '7' as TaskId, run: 1, trigger: 'schedule', late: false },
    ...{ state: 'succeeded', failures: 0, nextAttemptAtMs: null },
    ...{ scheduledAtMs: at, createdAtMs: at - 400, endedAtMs: at + 60 },
    attempts: [{ ...sender, ...response, startedAtMs: at + 1, endedAtMs: at + 50 }],
  };
  assert.equal(encodeExecution(execution, true), '[1800000000000,-400,60,[[0,1,50,204,3,"a",2,"i"]]]');
  assert.equal(
    encodeExecution({ ...execution, late: true }, true),
    '[1800000000000,-400,60,[[0,1,50,204,3,"a",2,"i"]],{"late":true}]',
  );
  for (const other of [{ state: 'failed' }, { state: 'waiting', endedAtMs: null }] as const)
    assert.equal(encodeExecution({ ...execution, ...other }, true), encodeExecution({ ...execution, ...other }));
});

test('state metadata with every optional field survives an encode/decode round trip', () => {
  const jump = { fromMs: 2, toMs: 1 };
  const meta: Required<StateMeta> = {
    lastTaskId: '7' as TaskId,
    logTimeMs: 3,
    nodes: { a: { instance: 'i', incarnation: 1, startedAtMs: 1 } },
    schedulingPaused: true,
    reportKey: 'k',
    limits: { mail: { concurrency: 2, rate: { count: 1, perMs: 1_000 } } },
    targets: { 'https://a.example': { concurrency: 400 } },
    healthChecks: { 'https://a.example': 'https://a.example/up', 'https://a.example/b': 'https://a.example/b/up' },
    outages: [{ target: 'https://a.example', sinceMs: 1, reason: '502', waitingTold: ['https://b.example'] }],
    tokens: { one: { hash: 'h', role: 'editor', createdBy: 'me', createdAtMs: 1 } },
    drained: ['a'],
    operations: [],
    history: [{ type: 'start', atMs: 1, nodeId: 'a' }],
    members: [{ nodeId: 'a', instance: 'i', kind: 'voter' }],
    leaps: [jump],
    setBack: { ...jump, sinceMs: 1, shownMs: 1, isOver: true },
    runsRemembered: 4,
    calendars: { a: '2027-01-01', 'shop/b': '2027-12-24/2027-12-26' },
    calendarsChanged: { a: 1 },
    tzdata: '2027a',
    runsConvertedThrough: '5' as TaskId,
  };
  assert.deepEqual(decodeMeta(encodeMeta(meta)), meta);
  assert.equal(encodeMeta(reverseKeys(meta)), encodeMeta(meta));
});

randomizedTest('entity encoding is independent of key order and round-trips (I4)', async () => {
  await fc.assert(
    fc.property(historySteps(60), (steps) => {
      const state = new InMemoryEntities();
      for (const content of historyOf(steps)) applyEntry(state, content);
      for (const task of state.tasks.values()) {
        const { definition } = task;
        const headers = { 'x-b': '1', 'X-a': '2', '7': '3' };
        const given = { ...task, definition: { ...definition, callback: { ...definition.callback, headers } } };
        const status = encodeTaskStatus(given);
        const definitionRow = encodeTaskDefinition(given);
        assert.deepEqual(
          [encodeTaskStatus(reverseKeys(given)), encodeTaskDefinition(reverseKeys(given))],
          [status, definitionRow],
        );
        assert.deepEqual(decodeTask(task.taskId, status, definitionRow), given);
      }
      for (const execution of state.executions.values()) {
        for (const isCompact of [false, true]) {
          const document = encodeExecution(execution, isCompact);
          assert.equal(encodeExecution(reverseKeys(execution), isCompact), document);
          assert.deepEqual(decodeExecution(execution.taskId, execution.run, document), execution);
        }
        assert.deepEqual(parseRunKey(formatRunKey(execution.taskId, execution.run)), {
          taskId: execution.taskId,
          run: execution.run,
        });
      }
      for (const record of state.keys.values()) {
        assert.equal(encodeIdempotencyRecord(reverseKeys(record)), encodeIdempotencyRecord(record));
        assert.deepEqual(decodeIdempotencyRecord(record.key, encodeIdempotencyRecord(record)), record);
      }
      assert.equal(encodeMeta(reverseKeys(state.meta())), encodeMeta(state.meta()));
      assert.deepEqual(decodeMeta(encodeMeta(state.meta())), state.meta());
    }),
    { numRuns: 60 },
  );
});

randomizedTest(
  'the state hash is independent of row order, and returns to its previous value when an added row is removed',
  async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.string(), { maxLength: 20 }), fc.string(), (keys, extra) => {
        const rowHashes = keys.map((key) => hashRow('key', key, '{}'));
        const sum = rowHashes.reduce(sumHashes, 0n);
        assert.equal(rowHashes.toReversed().reduce(sumHashes, 0n), sum);
        const extraHash = hashRow('task', extra, '{}');
        assert.equal(sumHashes(sumHashes(sum, extraHash), -extraHash), sum);
        assert.match(formatHash(sum), /^[0-9a-f]{16}$/);
      }),
    );
    const kinds = ['task', 'definition', 'execution', 'key', 'meta'] as const;
    assert.equal(new Set(kinds.map((kind) => hashRow(kind, 'a', 'b'))).size, kinds.length);
  },
);

test('the hash of a fixed sample row never changes, because existing state files store these hashes', () => {
  assert.equal(formatHash(hashRow('key', 'k', '{}')), 'bfaf1671b03689a4');
});

randomizedTest('task ids compare numerically, and strings compare by code point as in SQLite', async () => {
  const id = fc.bigInt({ min: 1n, max: 2n ** 63n - 1n });
  await fc.assert(
    fc.property(id, id, (a, b) => {
      const order = compareTaskIds(String(a) as TaskId, String(b) as TaskId);
      assert.equal(Math.sign(order), a < b ? -1 : a > b ? 1 : 0);
    }),
  );
  // A comparison by UTF-16 code units would give the opposite order.
  assert.ok(compareByCodePoint('\u{1F600}', '\uFFFD') > 0);
});
