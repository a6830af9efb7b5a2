import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { call } from '../../harness/call.ts';
import { faketimeEnvironment } from '../../harness/clock-shift.ts';
import { reservePort } from '../../harness/ports.ts';
import { createRestartableNode, type RestartableNode } from '../../harness/restartable-node.ts';
import { until } from '../../harness/wait.ts';
import type { WarningCollector } from '../node-diagnostics.ts';
import type { ScenarioContext } from './scenario.ts';

/** A node that runs without a cluster. */
export interface SingleNode {
  readonly node: RestartableNode;
  /** The libfaketime environment, or an empty object if the node's clock cannot be shifted. */
  readonly environment: Readonly<Record<string, string>>;
  /** Starts the node, and resolves when it is ready. */
  start(): Promise<void>;
  /** Offsets the node's clock from the true time. The node may be running. */
  shiftClock(byMs: number): void;
}

const READY_TIMEOUT_MS = 120_000;

export async function launchSingleNode(
  context: Pick<ScenarioContext, 'directory'>,
  nodeId: string,
  warnings: Pick<WarningCollector, 'onLogLine'>,
  clock: 'true' | 'movable' = 'true',
): Promise<SingleNode> {
  const single = await createSingleNode(context, nodeId, warnings, clock);
  await single.start();
  return single;
}

/** Creates a single node without starting it. */
export async function createSingleNode(
  { directory }: Pick<ScenarioContext, 'directory'>,
  nodeId: string,
  { onLogLine }: Pick<WarningCollector, 'onLogLine'>,
  clock: 'true' | 'movable',
): Promise<SingleNode> {
  const port = await reservePort();
  const clockFile = join(directory, `${nodeId}.clock`);
  const shiftClock = (byMs: number): void => writeFileSync(clockFile, `${byMs < 0 ? '' : '+'}${byMs / 1_000}\n`);
  shiftClock(0);
  const environment = clock === 'movable' ? faketimeEnvironment(clockFile) : {};
  const node = createRestartableNode({
    nodeId,
    port,
    dataDirectory: join(directory, nodeId),
    logFile: join(directory, `${nodeId}.log`),
    flags: [],
    environment,
    onLogLine,
  });
  const isReady = async (): Promise<boolean> => {
    if (!node.isRunning) throw new Error(`${nodeId} ended: ${node.takeUnexpectedExit()?.logTail}`);
    const response = await call({ method: 'GET', url: `${node.url}/readyz` });
    return response.kind === 'answered' && response.status === 200;
  };
  const start = async (): Promise<void> => {
    node.start();
    await until(isReady, () => `${nodeId} is not ready`, READY_TIMEOUT_MS);
  };
  return { node, environment, start, shiftClock };
}
