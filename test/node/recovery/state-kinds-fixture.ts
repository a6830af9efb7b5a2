import assert from 'node:assert/strict';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { addBackupRecord, verifyBackup } from '../../../src/store/repair/backup-file.ts';
import { readSnapshotMetadata } from '../../../src/store/snapshots/snapshot-reader.ts';
import { openProjection } from '../../../src/store/state/sqlite-projection.ts';
import type { ClusterOperation } from '../../../src/tasks/cluster/operation.ts';
import { type CommandId, formatCommandResultKey } from '../../../src/tasks/decide/command.ts';
import type { StateMeta } from '../../../src/tasks/entities.ts';
import { recordOutcomes } from '../../../src/tasks/ledger/ledger.ts';
import type { NamespacedKey } from '../../../src/tasks/namespaced-key.ts';
import { findKeyKind, type StateKind } from '../../../src/tasks/state-kinds.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { savePurgedRunCount } from '../../../src/tasks/task-key.ts';
import { runCliInProcess } from '../../cli/cli-harness.ts';
import { by, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { readSnapshotEntities } from '../../store/snapshot-entities.ts';
import { responseOutcome, Scenario } from '../../tasks/scenario.ts';

const DAY_MS = 86_400_000;

const OPERATIONS: readonly ClusterOperation[] = [
  { type: 'set-calendar', name: 'office', days: '2031-12-24' },
  { type: 'set-calendar', name: 'mail/office', days: '2032-12-24' },
  { type: 'set-limit', name: 'database', limit: { concurrency: 2 } },
  { type: 'create-token', name: 'ci', hash: 'h', role: 'admin', namespace: 'mail' },
];

/** Creates the tasks and their settings on a real node, and returns its backup. */
async function backUpNode(directory: string): Promise<string> {
  const dataDir = join(directory, 'node');
  const file = join(directory, 'node.backup');
  const node = await startReadyNode(dataDir);
  try {
    for (const operation of OPERATIONS) assert.equal((await node.operate(operation, by, null)).outcome, 'done');
    const schedule = '0 9 24 12 *';
    await createTaskOn(node, { name: 'payroll', key: 'payroll', schedule, except: ['office'] }, 'request-1');
    await createTaskOn(node, { name: 'newsletter', namespace: 'mail', schedule, except: ['office'] });
    await createTaskOn(node, { name: 'vacuum', schedule, limit: 'database' });
    await createTaskOn(node, { name: 'monitored', schedule, expect: { withinMs: 3_600_000 } });
  } finally {
    await node.stop();
  }
  assert.equal((await runCliInProcess(['store', 'backup', file, '--data-dir', dataDir])).code, 0);
  return file;
}

/** Writes a backup that contains every kind of state, and returns its path. */
export async function createCompleteBackup(directory: string): Promise<string> {
  const source = await backUpNode(directory);
  const { meta } = readSnapshotMetadata(source);
  const atMs = meta.logTimeMs;
  const outage = { target: 'https://down.example', sinceMs: atMs, reason: 'connect_refused' } as const;
  const settings: StateMeta = {
    ...meta,
    schedulingPaused: true,
    pausedJobs: { shop: ['mail'] },
    problems: { revision: 1, items: [] },
    resumedJobs: [['shop', 1]],
    jobPausePeriods: [{ receiver: 'shop', job: 'mail', sinceMs: 1, untilMs: null }],
    reportKey: 'report-key',
    targets: { 'https://api.example': { concurrency: 3 } },
    healthChecks: { 'https://api.example/v1': 'https://api.example/health' },
    quotas: { mail: { tasks: 10 } },
    retention: { runs: 500 },
    outages: [outage],
    drained: ['n9'],
    leaps: [{ fromMs: 1_000, toMs: 2_000 }],
  };
  const projection = await openProjection({ directory: join(directory, 'complete'), clock: systemClock });
  const file = join(directory, 'complete.backup');
  try {
    const { entities } = projection;
    entities.putMeta(settings);
    for (const { tasks, keys } of readSnapshotEntities(source)) {
      for (const task of tasks) entities.putTask(task);
      for (const key of keys) entities.putKey(key);
    }
    const given = new Scenario().at(atMs - DAY_MS);
    given.create({ name: 'with history', schedule: '* * * * *' });
    given.after(60_000).claim();
    given.outcome(1, responseOutcome(200));
    const spans = Array.from({ length: 80 }, (_, day) => {
      const fromMs = atMs - (90 - day) * DAY_MS + day ** 2 * 1_000;
      return { outcome: day % 2 === 0 ? 'succeeded' : 'failed', fromMs, throughMs: fromMs, count: 1 } as const;
    });
    entities.putTask(recordOutcomes(entities, given.task, spans, atMs));
    entities.putExecution(given.run(1));
    const { taskId, definition } = given.task;
    const key = formatCommandResultKey('c1' as CommandId);
    entities.putKey({ key, fingerprint: '{}', taskId, expiresAtMs: atMs + DAY_MS });
    const purged = { taskId: '7' as TaskId, key: 'migration' as NamespacedKey, scheduledRuns: 1 };
    savePurgedRunCount(entities, { type: 'RunsRemembered', ...purged, schedule: definition.schedule });
    projection.markApplied(1);
    await projection.flush();
    const { index } = await projection.copyTo(file);
    const { format, clusterId, nodeId, madeAtMs, term, configuration } = await verifyBackup(source);
    addBackupRecord(file, { format, clusterId, nodeId, madeAtMs }, { index, term, configuration });
  } finally {
    await projection.close({ flush: false });
  }
  return file;
}

/** Reads the settings and rows of one kind from a backup or a state file. */
export function readStateKind(file: string, kind: StateKind): readonly unknown[] {
  const { meta } = readSnapshotMetadata(file);
  const keys = [...readSnapshotEntities(file)].flatMap((batch) => batch.keys);
  const database = new Database(file, { readonly: true });
  try {
    // Several kinds share these two tables, by field and by key prefix.
    const tables = kind.tables?.filter((table) => table !== 'meta' && table !== 'keys') ?? [];
    return [
      ...(kind.fields ?? []).flatMap((field) => (meta[field] === undefined ? [] : { [field]: meta[field] })),
      ...keys.filter(({ key }) => findKeyKind(key) === kind),
      ...tables.flatMap((table) => database.prepare(`SELECT * FROM ${table}`).safeIntegers().all()),
    ];
  } finally {
    database.close();
  }
}
