import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { call } from '../../harness/call.ts';
import { until } from '../../harness/wait.ts';
import { type CreatedTask, createTask } from '../scenarios/rounds.ts';
import type { Sink } from '../sink.ts';
import { type GroupSize, openNodeGroup } from './node-group.ts';

/** The data directories of stopped nodes whose tasks are all due at one time. Each round starts from a copy of them. */
export interface BaselineData {
  readonly tasks: readonly CreatedTask[];
  readonly dueMs: number;
  /** The directory after a graceful shutdown of all nodes, whose logs therefore have no WAL. */
  readonly stopped: string;
  /** The directory after all nodes were killed. */
  readonly killed: string;
}

export const COMPACTION_PHASES = ['before', 'after'] as const;
/**
 * Whether the corruption happens before or after a log compaction. After one, the log has only the second half of the
 * tasks.
 */
export type CompactionPhase = (typeof COMPACTION_PHASES)[number];

const TASKS = 10;
/** Longer than it takes to create the directories. Each round shifts the clocks to shortly before the due time. */
const DUE_MS = 3_600_000;
const SNAPSHOT_TIMEOUT_MS = 60_000;

export async function createBaselineData(
  size: GroupSize,
  moment: CompactionPhase,
  directory: string,
  sink: Sink,
): Promise<BaselineData> {
  const dueMs = Math.ceil((Date.now() + DUE_MS) / 1_000) * 1_000;
  const stopped = join(directory, 'stopped');
  const killed = join(directory, 'killed');
  const tasks: CreatedTask[] = [];
  const group = await openNodeGroup(size, stopped, 0);
  try {
    for (let nth = 1; nth <= TASKS; nth += 1) {
      if (moment === 'after' && nth === TASKS / 2 + 1) for (const { url } of group.nodes) await compactLog(url);
      tasks.push(await createTask(() => group.nodes[0]?.url ?? '', sink, `task-${nth}`, String(dueMs / 1_000)));
    }
    await Promise.all(group.nodes.map((node) => node.stop('SIGKILL')));
    cpSync(stopped, killed, { recursive: true });
    for (const node of group.nodes) node.start();
    await group.waitUntilReady();
    await until(
      () => group.nodes.every(({ dataDirectory }) => existsSync(groupPaths(dataDirectory).snapshot)),
      () => 'a node has made no copy of its state',
      SNAPSHOT_TIMEOUT_MS,
    );
    await Promise.all(group.nodes.map((node) => node.stop('SIGTERM')));
  } finally {
    await group.close();
  }
  return { tasks, dueMs, stopped, killed };
}

/** Triggers a log compaction, which a node also does periodically by itself. */
export async function compactLog(url: string): Promise<void> {
  const response = await call({ method: 'POST', url: `${url}/v1/cluster/snapshot`, body: {} });
  if (response.kind !== 'answered' || response.status !== 200)
    throw new Error(`the log was not compacted: ${JSON.stringify(response)}`);
}
