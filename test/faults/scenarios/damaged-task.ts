import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { checkStore } from '../../../src/store/repair/store-check.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { call } from '../../harness/call.ts';
import { collectDiagnostics, createWarningCollector } from '../node-diagnostics.ts';
import { openSink } from '../sink.ts';
import { type CreatedTask, checkCalledOnce, checkNodeState, createTask, dueIn, runRounds } from './rounds.ts';
import type { Scenario } from './scenario.ts';
import { launchSingleNode } from './single-node.ts';

const TASKS = 6;
const DUE_MS = 10_000;

/**
 * Corrupts one byte of one task in the state and then compacts the log, after which the state is the only source for
 * its snapshot. In every other round, the corruption happens while the node runs.
 */
export const corruptTaskScenario: Scenario = {
  name: 'damaged-task',
  goal: 'one byte of one task is damaged on a lone node, and the log compacted later: every task is called once, and both copies of the state are whole',
  async run(context) {
    const warnings = createWarningCollector();
    const sink = await openSink(null);
    try {
      return await runRounds(context, async (round) => {
        const single = await launchSingleNode(context, `alone-${round}`, warnings);
        const { node } = single;
        try {
          const created: CreatedTask[] = [];
          for (let nth = 1; nth <= TASKS; nth += 1) {
            created.push(await createTask(() => node.url, sink, `task-${round}-${nth}`, dueIn(DUE_MS)));
          }
          // After a graceful shutdown, all tasks are in the state file.
          await node.stop('SIGTERM');
          const isRunning = round % 2 === 0;
          if (isRunning) await single.start();
          const victimName = created[round % TASKS]?.name ?? '';
          const offset = corruptName(groupPaths(node.dataDirectory).state, victimName, round);
          if (!isRunning) await single.start();
          context.log(
            `round ${round}: byte ${offset}, in ${victimName}, ${isRunning ? 'of a node that ran' : 'before a start'}`,
          );

          const broken: string[] = [];
          const compacted = await call({ method: 'POST', url: `${node.url}/v1/cluster/snapshot`, body: {} });
          if (compacted.kind !== 'answered' || compacted.status !== 200) {
            broken.push(`the log was not compacted: ${JSON.stringify(compacted)}`);
          }
          broken.push(...(await checkCalledOnce(sink, created)));
          const diagnostics = await collectDiagnostics(node, warnings);
          broken.push(...checkNodeState(node.nodeId, diagnostics, created));
          await node.stop('SIGTERM');
          const report = checkStore(node.dataDirectory);
          if (report.kind !== 'whole') broken.push(`xcron store check: ${JSON.stringify(report)}`);
          return { diagnostics: new Map([['the node', diagnostics]]), broken };
        } finally {
          await node.stop('SIGKILL');
        }
      });
    } finally {
      await sink.close();
    }
  },
};

/** Flips one bit of a task's name in a file, and returns the offset. */
function corruptName(file: string, name: string, round: number): number {
  const bytes = readFileSync(file);
  const at = bytes.indexOf(name);
  if (at < 0) throw new Error(`${name} does not stand in ${join(file)}`);
  const offset = at + (round % name.length);
  const fd = openSync(file, 'r+');
  try {
    writeSync(fd, Buffer.from([(bytes[offset] ?? 0) ^ 0x04]), 0, 1, offset);
  } finally {
    closeSync(fd);
  }
  return offset;
}
