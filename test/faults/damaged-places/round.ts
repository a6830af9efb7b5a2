import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { RestartableNode } from '../../harness/restartable-node.ts';
import { createWarningCollector } from '../node-diagnostics.ts';
import type { CreatedTask } from '../scenarios/rounds.ts';
import type { Sink } from '../sink.ts';
import { type BaselineData, compactLog } from './baseline.ts';
import { waitUntilCalledOrLost } from './callbacks.ts';
import { type CorruptionSite, corruptSite } from './corruption-site.ts';
import { type NodeGroup, openNodeGroup } from './node-group.ts';
import { findRemainingCorruption } from './remaining-corruption.ts';
import { runSuggestedCommands } from './suggested-commands.ts';
import type { CorruptionOutcome } from './table.ts';

export interface CorruptionRound {
  readonly site: CorruptionSite;
  readonly from: BaselineData;
  readonly directory: string;
  readonly sink: Sink;
  readonly log: (message: string) => void;
}

/** The time from the nodes' start until the tasks are due. */
const DUE_MS = 3_000;
const LOST_SENDER = 'reclaimed runs that lost or restarted nodes had left unfinished';

/** Corrupts one byte, starts the nodes, and checks what happens to the tasks and to the corruption. */
export async function runCorruptionRound(
  round: CorruptionRound,
): Promise<CorruptionOutcome & { readonly broken: readonly string[] }> {
  const { site, from, directory, log } = round;
  cpSync(from[site.nodesWere], directory, { recursive: true });
  const nodeId = site.size === 'alone' ? 'n1' : site.random.pick(['n1', 'n2', 'n3']);
  log(`${site.size}, ${site.moment} a compaction, ${nodeId}: ${corruptSite(join(directory, nodeId), site)}`);
  const outcome = { allSent: false, selfRepaired: false, oneLostAndNamed: false, adviceWorked: false };
  const broken: string[] = [];
  try {
    broken.push(...(await startAndCheck(round, nodeId, outcome)));
  } catch (error) {
    broken.push(error instanceof Error ? error.message : String(error));
  }
  if (broken.length === 0) removeOwn(directory);
  return { ...outcome, broken };
}

type MutableOutcome = { -readonly [one in keyof CorruptionOutcome]: boolean };

async function startAndCheck(
  { site, from, directory, sink, log }: CorruptionRound,
  nodeId: string,
  outcome: MutableOutcome,
): Promise<readonly string[]> {
  const { tasks, dueMs } = from;
  const earlier = sink.callbacks.length;
  const received = ({ id }: CreatedTask) => sink.callbacks.slice(earlier).filter(({ taskId }) => taskId === id);
  const warnings = createWarningCollector();
  const group = await openNodeGroup(site.size, directory, dueMs - DUE_MS - Date.now(), warnings.onLogLine);
  try {
    const node = group.nodes.find((one) => one.nodeId === nodeId) as RestartableNode;
    const isRefused = !node.isRunning;
    if (isRefused) await restartWithSuggestedCommands(group, node, log);
    if (!node.isRunning) return ['the node does not start, and its advice does not help'];
    outcome.adviceWorked = isRefused;
    const lost = await waitUntilCalledOrLost(node, tasks, (task) => received(task).length > 0);
    const nodeWarnings = warnings.take(nodeId);
    const allWarnings = [...nodeWarnings, ...group.nodes.flatMap((one) => warnings.take(one.nodeId))];
    // On a busy machine, a member may be unresponsive for long enough to count as lost. Another member then resends its
    // callbacks with the same IDs.
    const isRepeated = allWarnings.some((message) => message.includes(LOST_SENDER));
    const calls = (task: CreatedTask): number =>
      isRepeated ? new Set(received(task).map(({ webhookId }) => webhookId)).size : received(task).length;
    const wrong = tasks.filter((task) => calls(task) !== (lost.includes(task) ? 0 : 1));
    for (const message of nodeWarnings) log(message);
    const unreported = lost.filter(({ id }) => !nodeWarnings.some((message) => message.includes(id)));
    outcome.allSent = lost.length === 0 && wrong.length === 0;
    outcome.oneLostAndNamed = lost.length === 1 && unreported.length === 0;
    // Old log entries and the last snapshot are never read again. The next compaction replaces them.
    await compactLog(node.url);
    await node.stop('SIGTERM');
    const corruption = findRemainingCorruption(node.dataDirectory);
    outcome.selfRepaired = corruption.length === 0 && !isRefused;
    return [
      ...wrong.map((task) => `${task.name} was called ${calls(task)} times`),
      ...(lost.length > (site.size === 'alone' ? 1 : 0) ? [`${lost.length} tasks were lost`] : []),
      ...unreported.map(({ name }) => `the log does not name ${name}, which is lost`),
      ...corruption,
    ];
  } finally {
    await group.close();
  }
}

async function restartWithSuggestedCommands(
  group: NodeGroup,
  node: RestartableNode,
  log: (message: string) => void,
): Promise<void> {
  const { logTail } = await node.stop('SIGKILL');
  log(`it refused to start: ${logTail}`);
  for (const line of await runSuggestedCommands(logTail)) log(line);
  node.start();
  await group.waitUntilReady();
}
