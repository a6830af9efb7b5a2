import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { schedulePlanner } from '../../src/node/due/schedule-planner.ts';
import { encodeTaskDefinition } from '../../src/store/state/rows.ts';
import type { TaskChanges, TaskDraft } from '../../src/tasks/command.ts';
import { decideChange, decideCreate } from '../../src/tasks/decide.ts';
import { applyEntry, type Pair } from '../../src/tasks/entry.ts';
import { decodeEntry, encodePair, joinPairs } from '../../src/tasks/entry-text.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { createSeededRandom } from '../store/log-image.ts';
import { EntitiesInMaps } from './entities-in-maps.ts';
import { draft, START_MS } from './scenario.ts';

const TASK_ID = '127434563994517504' as TaskId;
const DRAFTS = 1_000;

/**
 * Hashes of all that is stored for the drafts below, by the version of entries. They never change, because members of
 * different versions compare the hashes of their states. The drafts do not have fields that are newer than version 9.
 */
const STORED: Readonly<Record<number, string>> = {
  5: 'd98b8e4c75e24c9d',
  6: '367f17f724b30084',
  7: '71586dd8f6f8432d',
  8: '5ce3e9f62ecaf255',
  9: 'bb4e4faabacf9f0a',
};

/** Usual values, others, and null, which sets a field back. Fields that are not named are absent. */
const VALUES: { readonly [K in keyof TaskDraft]?: readonly TaskDraft[K][] } = {
  name: [null, 'daily', 'ä "b"'],
  tags: [[], ['b', 'a']],
  schedule: ['* * * * *', '0 9 * * 1-5', 'H H * * *', '@every 90s', '2027-03-14T07:00:00Z'],
  timezone: ['UTC', 'Europe/Berlin'],
  dst: ['once', 'skip', 'both'],
  callback: [
    { url: 'https://example.com/run', method: 'POST', headers: {}, body: '{"n":1.0}' },
    { url: 'https://example.com/run', method: 'GET', headers: { 'x-b': '1', 'X-a': '2' }, body: null },
    { url: 'https://example.com/run', method: 'PUT', headers: {}, body: '"text"', isText: true },
  ],
  retry: [
    { attempts: 16, backoffMs: 1_000, backoffMaxMs: 1_200_000 },
    { attempts: 5, backoffMs: 1_000, backoffMaxMs: 300_000 },
  ],
  misfire: ['latest', 'skip', 'all'],
  overlap: ['allow', 'skip', 'queue', 'replace'],
  delivery: ['at_least_once', 'at_most_once'],
  key: [null, 'nightly'],
  timeoutMs: [null, 30_000, 5_000],
  completion: [null, 'response', 'report'],
  deadlineMs: [null, 3_600_000, 60_000],
  misfireMax: [null, 100, 7],
  limit: [null, 'mail'],
  maxRuns: [null, 1, 100],
  signature: [null, 'billing'],
  onFailure: [null, { url: null }, { url: 'https://example.com/failed' }],
  onSuccess: [null, { url: 'https://example.com/done' }],
  startsAtMs: [null, START_MS + 3_600_000],
  endsAtMs: [null, START_MS + 90 * 86_400_000],
  except: [null, [{ fromDay: 20_820, throughDay: 20_822 }], [{ fromDay: 20_900, throughDay: 20_900 }]],
  jitterMs: [null, 20_000],
};

/** Some fields, each with one of its values. */
const drawn = (below: (count: number) => number): TaskChanges =>
  Object.fromEntries(
    Object.entries(VALUES).flatMap(([field, values]) =>
      below(2) === 0 ? [] : [[field, values[below(values.length)]] as const],
    ),
  );

test('tasks and changes are stored as ever, in entries of each version and in rows', () => {
  const stored: Record<number, string> = {};
  for (const version of [5, 6, 7, 8, 9]) {
    const below = createSeededRandom(version);
    const hash = createHash('sha256');
    const context = { logTimeMs: 0, planner: schedulePlanner, by: 'test', level: version, limits: { mail: {} } };
    for (let made = 0; made < DRAFTS; ) {
      const state = new EntitiesInMaps();
      const store = (pair: Pair, atMs: number) => {
        // Entries of version 5 are still read, but not written any more. They had no short forms.
        const encoded = version === 5 ? JSON.stringify(pair) : encodePair(pair, version);
        const text = joinPairs(version, atMs, [encoded]);
        const entry = decodeEntry(text);
        assert.ok(entry.ok);
        applyEntry(state, entry.value);
        const task = state.task(TASK_ID);
        assert.ok(task);
        hash.update(text).update(encodeTaskDefinition(task));
        return task;
      };
      const idempotency = below(4) === 0 ? { key: 'k', fingerprint: 'f' } : null;
      const command = { type: 'CreateTask', draft: draft(drawn(below)), idempotency } as const;
      const created = decideCreate(command, TASK_ID, { ...context, nowMs: START_MS });
      // An instant, for example, takes no restrictions.
      if (!created.ok) continue;
      made += 1;
      const task = store(created.value, START_MS);
      const change = { type: 'UpdateTask', taskId: TASK_ID, version: null, changes: drawn(below) } as const;
      const changed = decideChange(change, task, [], { ...context, nowMs: START_MS + 1_000 });
      if (changed.ok) store(changed.value, START_MS + 1_000);
    }
    stored[version] = hash.digest('hex').slice(0, 16);
  }
  assert.deepEqual(stored, STORED);
});
