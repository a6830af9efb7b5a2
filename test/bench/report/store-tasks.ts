import { openStores } from '../../../src/node/startup/open-stores.ts';
import type { NodeId } from '../../../src/raft/types.ts';
import { openDataDirectory } from '../../../src/store/data-directory.ts';
import type { StateMeta } from '../../../src/tasks/entities.ts';
import { encodeEntry } from '../../../src/tasks/log/entry-codec.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import { nextTaskId } from '../../../src/tasks/task.ts';
import { collectFailures } from '../../support/ignored-events.ts';
import type { Scenario } from '../../tasks/scenario.ts';

/**
 * Writes a copy of each scenario's rows, under a new task id, into the state of a stopped node. An empty log entry
 * stands for the change, so the node starts normally, but its state is no longer the fold of its log.
 */
export async function storeTasks(
  dataDirectory: string,
  nodeId: string,
  scenarios: readonly Scenario[],
  metaChanges: Partial<StateMeta> = {},
): Promise<void> {
  const directory = openDataDirectory(dataDirectory, nodeId as NodeId);
  const { log, projection } = await openStores({ dataDirectory, events: collectFailures([]) }, directory);
  try {
    const { entities } = projection;
    const meta = entities.meta();
    let { lastTaskId } = meta;
    for (const { task, state } of scenarios) {
      const taskId = nextTaskId(lastTaskId, meta.logTimeMs, 0);
      const copy = <Row>(row: Row): Row => JSON.parse(JSON.stringify(row).replaceAll(task.taskId, taskId));
      entities.addTask(copy(task));
      for (const execution of state.executions.values()) entities.putExecution(copy(execution));
      for (const record of state.keys.values()) entities.putKey(copy(record));
      lastTaskId = taskId;
    }
    entities.putMeta({ ...meta, ...metaChanges, lastTaskId });
    const index = log.lastIndex + 1;
    const data = encodeEntry({ v: ENTRY_VERSION, atMs: meta.logTimeMs, pairs: [] });
    log.persist({ entries: [{ index, term: log.lastTerm, kind: 'events', data }] });
    projection.markApplied(index);
  } finally {
    await projection.close();
    log.close();
    directory.close();
  }
}
