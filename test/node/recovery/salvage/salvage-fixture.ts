import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { backupStore } from '../../../../src/node/recovery/offline-backup.ts';
import type { Configuration } from '../../../../src/raft/types.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import type { StateMeta } from '../../../../src/tasks/entities.ts';
import { applyEntry, type EntryContent } from '../../../../src/tasks/log/entry.ts';
import { encodeEntry } from '../../../../src/tasks/log/entry-codec.ts';
import type { Task, TaskId } from '../../../../src/tasks/task.ts';
import { logEntry } from '../../../contract/log-store.ts';
import { replayEntries } from '../../../contract/projection.ts';
import { testNode } from '../../../store/log-directory.ts';
import { openSnapshotNode } from '../../../store/snapshot-node.ts';
import { InMemoryEntities } from '../../../tasks/in-memory-entities.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';

const NOW_MS = Date.UTC(2027, 0, 2);
const TASKS = 120;
/** The number of decisions per log entry, as when many requests arrive at once. */
const DECISIONS_PER_ENTRY = 3;

/**
 * Builds a log of tasks that were fired, changed, paused, cancelled or removed. Some bodies are longer than an SQLite
 * page.
 */
export function buildMixedTaskLog(): readonly EntryContent[] {
  const given = new Scenario();
  const limit = { concurrency: 2 };
  given.apply({ requires: [], events: [{ type: 'LimitSet', name: 'mail', limit }], by: 'test' });
  given.apply({ requires: [], events: [{ type: 'SchedulingPaused' }], by: 'test' });
  for (let number = 0; number < TASKS; number += 1) {
    const body = JSON.stringify('x'.repeat(number % 20 === 0 ? 9_000 : 40));
    const callback = { url: `http://127.0.0.1:9000/${number}`, method: 'POST', headers: {}, body } as const;
    const key = number % 4 === 0 ? { key: `k${number}` } : {};
    const tags = number % 2 === 0 ? ['even'] : [];
    given.create({ ...key, name: `Task ${number}`, schedule: '* * * * * *', tags, callback });
    given.after(1_000);
    if (number % 3 !== 0) given.claim();
    if (number % 3 === 1) given.outcome(1, responseOutcome(200));
    if (number % 7 === 2) given.when({ type: 'PauseTask', version: null });
    if (number % 7 === 3) given.when({ type: 'CancelTask', version: null });
    if (number % 7 === 4) given.when({ type: 'UpdateTask', version: null, changes: { name: `Changed ${number}` } });
    if (number % 21 === 3) {
      const { taskId, runCount } = given.task;
      const runs = Array.from({ length: runCount }, (_, at) => at + 1);
      given.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId, runs }], by: 'test' });
    }
  }
  return batchEntries(given.entries);
}

function batchEntries(entries: readonly EntryContent[]): readonly EntryContent[] {
  const groups = Map.groupBy(entries, (one) => Math.floor(entries.indexOf(one) / DECISIONS_PER_ENTRY));
  return [...groups.values()].map((group) => ({
    v: group[0]?.v ?? 0,
    atMs: group.at(-1)?.atMs ?? 0,
    pairs: group.flatMap(({ pairs }) => pairs),
  }));
}

/** The content of a task from log entry `index` on. `fingerprint` is null once the task is removed. */
export interface TaskVersion {
  readonly index: number;
  readonly fingerprint: string | null;
}

export interface ExpectedState {
  readonly taskVersions: ReadonlyMap<TaskId, readonly TaskVersion[]>;
  readonly settings: string;
}

export const taskFingerprintOf = ({ definition, state }: Task): string => JSON.stringify([state, definition]);
export const settingsFingerprintOf = ({ limits, tokens, schedulingPaused }: StateMeta): string =>
  JSON.stringify([limits, tokens, schedulingPaused]);

export function buildExpectedState(entries: readonly EntryContent[]): ExpectedState {
  const state = new InMemoryEntities();
  const taskVersions = new Map<TaskId, TaskVersion[]>();
  for (const [at, content] of entries.entries()) {
    applyEntry(state, content);
    for (const taskId of new Set([...taskVersions.keys(), ...state.tasks.keys()])) {
      const task = state.task(taskId);
      const fingerprint = task === undefined ? null : taskFingerprintOf(task);
      const versions = taskVersions.get(taskId) ?? [];
      taskVersions.set(taskId, versions);
      if (versions.at(-1)?.fingerprint !== fingerprint) versions.push({ index: at + 1, fingerprint });
    }
  }
  return { taskVersions, settings: settingsFingerprintOf(state.meta()) };
}

/**
 * The kinds of source store. `young`: the log starts at the first entry. `compacted`: the log starts in the middle, and
 * there is a snapshot. `killed`: like `compacted`, but as a killed process leaves it.
 */
export const STORE_KINDS = ['young', 'compacted', 'killed', 'backup'] as const;
export type StoreKind = (typeof STORE_KINDS)[number];

/** Creates a data directory or a backup with these entries. The state has applied most of them. */
export async function createSourceStore(
  path: string,
  kind: StoreKind,
  entries: readonly EntryContent[],
): Promise<void> {
  const directory = kind === 'killed' || kind === 'backup' ? `${path}-source` : path;
  const { snapshot } = groupPaths(directory);
  const node = await openSnapshotNode(directory);
  const { instance } = node.directory.identity;
  const configuration: Configuration = { members: [{ nodeId: testNode, instance, kind: 'voter' }] };
  for (const [at, content] of entries.entries()) {
    const written = logEntry(at + 1, 1, encodeEntry(content));
    node.log.persist({ hardState: { term: 1, votedFor: null }, entries: [written] });
  }
  node.projection.attachLog(node.log);
  if (kind !== 'young') {
    const middle = Math.floor(entries.length / 2);
    await replayEntries(node.projection, entries.slice(0, middle));
    await node.projection.copyTo(snapshot);
    while (node.log.compact(middle, configuration, 1_000));
  }
  await replayEntries(node.projection, entries.slice(0, -5));
  await node.projection.flush();
  if (kind === 'killed') cpSync(directory, path, { recursive: true, filter: (file) => !file.endsWith('journal.new') });
  await node.close();
  if (kind !== 'backup') return;
  const done = await backupStore(directory, join(path), NOW_MS, () => undefined);
  if (!done.ok) throw new Error(done.error);
}
