import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { type Clock, systemClock } from '../../src/lib/base/clock.ts';
import type { SchedulerNode } from '../../src/node/api.ts';
import { createCallbackGuard } from '../../src/node/delivery/validate-callback.ts';
import { HOUSEKEEPING_INTERVAL_MS } from '../../src/node/replication/limits.ts';
import { type StartNodeOptions, startNode } from '../../src/node/startup/start-node.ts';
import type { TaskDraft } from '../../src/tasks/decide/command.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { collectFailures } from '../support/ignored-events.ts';
import { draft } from '../tasks/scenario.ts';
import { NEVER_DUE } from './schedules.ts';
import { until } from './wait.ts';

/** Starts a node in this process. Resolves when it is ready. */
export async function startReadyNode(
  directory: string,
  failures: Error[] = [],
  clock?: Clock,
  options: Partial<StartNodeOptions> = {},
): Promise<SchedulerNode> {
  const { guard } = createCallbackGuard({ allowLoopback: true, allow: [], deny: [], ownAddresses: () => [] });
  const node = await startNode({
    dataDirectory: directory,
    nodeId: 'n1',
    guard,
    userAgent: 'test',
    httpUrl: () => null,
    peering: null,
    ...(clock === undefined ? {} : { clock }),
    events: collectFailures(failures),
    ...options,
  });
  try {
    await until(
      () => node.health().ready,
      () => `the node is ${node.health().state}`,
    );
    return node;
  } catch (error) {
    await node.stop();
    throw error;
  }
}

/** Runs `work` with a node in a temporary directory. Fails if the node reports a failure. */
export async function withNode(
  work: (node: SchedulerNode, failures: Error[]) => Promise<void>,
  clock?: Clock,
  options: Partial<StartNodeOptions> = {},
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-node-'));
  const failures: Error[] = [];
  try {
    const node = await startReadyNode(directory, failures, clock, options);
    try {
      await work(node, failures);
      assert.deepEqual(failures, []);
    } finally {
      await node.stop();
    }
  } finally {
    removeOwn(directory);
  }
}

export const by = { by: 'test' };

export async function createTaskOn(
  node: SchedulerNode,
  changes: Partial<TaskDraft>,
  key: string | null = null,
): Promise<TaskId> {
  const idempotency = key === null ? null : { key, fingerprint: key };
  const task = draft({ schedule: NEVER_DUE, ...changes });
  const outcome = await node.submit({ type: 'CreateTask', draft: task, idempotency }, by);
  if (outcome.outcome !== 'committed') throw new Error(JSON.stringify(outcome));
  return outcome.task.taskId;
}

/** Wraps a clock so that the housekeeping timer fires after 50 ms instead of its normal interval. */
export const withFastHousekeeping = <T extends Clock>(clock: T): T => ({
  ...clock,
  setTimer: (delayMs, run) => clock.setTimer(delayMs === HOUSEKEEPING_INTERVAL_MS ? 50 : delayMs, run),
});

/** Creates a clock whose time the test can move. Its timers are real. */
export function createShiftableClock(): Clock & { shift(ms: number): void; pass(ms: number): void } {
  let offsetMs = 0;
  let passedMs = 0;
  return {
    ...systemClock,
    nowMs: () => systemClock.nowMs() + offsetMs,
    monotonicMs: () => systemClock.monotonicMs() + passedMs,
    /** Steps only the wall clock, as when an operator sets the time. */
    shift(ms) {
      offsetMs += ms;
    },
    /** Advances both the wall clock and the monotonic clock. */
    pass(ms) {
      offsetMs += ms;
      passedMs += ms;
    },
  };
}
