import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { formatHash, rowHash, sumHashes } from '../../src/store/state/entity-hash.ts';
import { compareTaskIds, compareTexts } from '../../src/store/state/projection.ts';
import {
  decodeExecution,
  decodeKey,
  decodeMeta,
  decodeTask,
  encodeExecution,
  encodeKey,
  encodeMeta,
  encodeTaskDefinition,
  encodeTaskStatus,
  parseRunKey,
  runKey,
} from '../../src/store/state/rows.ts';
import type { StateMeta } from '../../src/tasks/entities.ts';
import { applyEntry } from '../../src/tasks/entry.ts';
import type { Execution, ExecutionId } from '../../src/tasks/execution.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { EntitiesInMaps } from '../tasks/entities-in-maps.ts';
import { historyOf, historySteps } from './projection-history.ts';

/** The same value, but with the keys of all objects in the opposite order. */
function backwards<T>(value: T): T {
  if (Array.isArray(value)) return value.map(backwards) as T;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value)
      .reverse()
      .map(([key, field]) => [key, backwards(field)]),
  ) as T;
}

test('an execution comes back with everything that it may have', () => {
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
    isReplaced: true,
    backfill: { sinceMs: 1, left: [{ fromMs: 1, throughMs: 2 }], again: true },
  };
  assert.deepEqual(decodeExecution(execution.taskId, execution.run, encodeExecution(execution)), execution);
});

test('what belongs to no task comes back with everything that it may have', () => {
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
    tokens: { one: { hash: 'h', role: 'writer', createdBy: 'me', createdAtMs: 1 } },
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
  };
  assert.deepEqual(decodeMeta(encodeMeta(meta)), meta);
  assert.equal(encodeMeta(backwards(meta)), encodeMeta(meta));
});

test('I4: equal entities have equal bytes however they were made, and come back as they were', () => {
  fc.assert(
    fc.property(historySteps(60), (steps) => {
      const state = new EntitiesInMaps();
      for (const content of historyOf(steps)) applyEntry(state, content);
      for (const task of state.tasks.values()) {
        const { definition } = task;
        const headers = { 'x-b': '1', 'X-a': '2', '7': '3' };
        const given = { ...task, definition: { ...definition, callback: { ...definition.callback, headers } } };
        const [status, wide] = [encodeTaskStatus(given), encodeTaskDefinition(given)];
        assert.deepEqual([encodeTaskStatus(backwards(given)), encodeTaskDefinition(backwards(given))], [status, wide]);
        assert.deepEqual(decodeTask(task.taskId, status, wide), given);
      }
      for (const execution of state.executions.values()) {
        const document = encodeExecution(execution);
        assert.equal(encodeExecution(backwards(execution)), document);
        assert.deepEqual(decodeExecution(execution.taskId, execution.run, document), execution);
        assert.deepEqual(parseRunKey(runKey(execution.taskId, execution.run)), {
          taskId: execution.taskId,
          run: execution.run,
        });
      }
      for (const record of state.keys.values()) {
        assert.equal(encodeKey(backwards(record)), encodeKey(record));
        assert.deepEqual(decodeKey(record.key, encodeKey(record)), record);
      }
      assert.equal(encodeMeta(backwards(state.meta())), encodeMeta(state.meta()));
      assert.deepEqual(decodeMeta(encodeMeta(state.meta())), state.meta());
    }),
    { numRuns: 60 },
  );
});

test('the state hash is a sum: any order, and what is taken out again leaves nothing', () => {
  fc.assert(
    fc.property(fc.uniqueArray(fc.string(), { maxLength: 20 }), fc.string(), (keys, extra) => {
      const shares = keys.map((key) => rowHash('key', key, '{}'));
      const sum = shares.reduce(sumHashes, 0n);
      assert.equal(shares.toReversed().reduce(sumHashes, 0n), sum);
      const share = rowHash('task', extra, '{}');
      assert.equal(sumHashes(sumHashes(sum, share), -share), sum);
      assert.match(formatHash(sum), /^[0-9a-f]{16}$/);
    }),
  );
  const kinds = ['task', 'definition', 'execution', 'key', 'meta'] as const;
  assert.equal(new Set(kinds.map((kind) => rowHash(kind, 'a', 'b'))).size, kinds.length);
});

test('the hash of a known row never changes: it stands in every file', () => {
  assert.equal(formatHash(rowHash('key', 'k', '{}')), 'bfaf1671b03689a4');
});

test('task ids compare as numbers, texts as SQLite does', () => {
  const id = fc.bigInt({ min: 1n, max: 2n ** 63n - 1n });
  fc.assert(
    fc.property(id, id, (a, b) => {
      const order = compareTaskIds(String(a) as TaskId, String(b) as TaskId);
      assert.equal(Math.sign(order), a < b ? -1 : a > b ? 1 : 0);
    }),
  );
  // A comparison by UTF-16 code units would give the opposite order.
  assert.ok(compareTexts('\u{1F600}', '\uFFFD') > 0);
});
