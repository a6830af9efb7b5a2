import assert from 'node:assert/strict';
import type { Clock } from '../../src/lib/base/clock.ts';
import { createSteppedClock } from '../support/stepped-clock.ts';
import { type MemberOptions, type MemoryCluster, startMemoryCluster } from './memory-cluster.ts';

const STEP_MS = 1;
const READY_MS_MAX = 20_000;
const POLL_INTERVAL_MS = 10;
const WORK_MS_MAX = 120_000;

/** Uses callbacks, because the test runner's async hooks make each promise expensive. */
function afterIterations(count: number, done: () => void): void {
  setImmediate(count === 1 ? done : () => afterIterations(count - 1, done));
}

/** Starts an in-memory cluster whose shared clock is advanced by the test. */
export function startSteppedCluster(
  voters: readonly string[] = ['n1', 'n2', 'n3'],
  lookAheadMs?: number,
  options: MemberOptions = {},
) {
  const time = createSteppedClock(Date.UTC(2027, 0, 1));
  let timersFired = 0;
  const clock: Clock = {
    ...time,
    setTimer: (delayMs, run) =>
      time.setTimer(delayMs, () => {
        timersFired += 1;
        run();
      }),
  };
  const { senderNodes = [] } = options;
  const cluster = startMemoryCluster([...voters, ...senderNodes], clock, lookAheadMs, undefined, undefined, options);
  async function pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      time.pass(STEP_MS);
      // Four event loop iterations cover a message, its effects, the response, and the effects of the response.
      await new Promise<void>((resolve) => afterIterations(4, resolve));
    }
  }
  async function passUntil(condition: () => boolean, describeFailure: () => string): Promise<void> {
    for (let waited = 0; !condition(); waited += STEP_MS) {
      assert.ok(waited < READY_MS_MAX, describeFailure());
      await pass(STEP_MS);
    }
  }
  return {
    cluster,
    clock,
    pass,
    passUntil,
    waitUntilAllReady: (): Promise<void> =>
      passUntil(
        () => cluster.leader() !== undefined && cluster.nodes().every(({ node }) => node.health().ready),
        () => JSON.stringify(cluster.nodes().map(({ node }) => node.health())),
      ),
    timersFired: () => timersFired,
    async stop(): Promise<void> {
      let isStopped = false;
      const stopped = cluster.stop().finally(() => {
        isStopped = true;
      });
      for (let waited = 0; !isStopped; waited += POLL_INTERVAL_MS) {
        assert.ok(waited < WORK_MS_MAX, 'the cluster does not stop');
        await pass(POLL_INTERVAL_MS);
      }
      await stopped;
    },
  };
}

/** The clock of a cluster in virtual time. */
export interface VirtualTime {
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  /** Waits until the condition holds. The timeout is in virtual time. */
  until(condition: () => boolean | Promise<boolean>, describeFailure: () => string | Promise<string>): Promise<void>;
}

/**
 * Runs `work` with a ready cluster in virtual time, which advances with the iterations of the event loop. How much of
 * it an operation takes is therefore the same on every machine, provided that `work` waits for no real timer or I/O.
 */
export async function withSteppedCluster(
  work: (cluster: MemoryCluster, time: VirtualTime) => Promise<void>,
  lookAheadMs?: number,
  options: MemberOptions & { readonly voters?: readonly string[] } = {},
): Promise<void> {
  const { cluster, clock, pass, waitUntilAllReady, stop } = startSteppedCluster(options.voters, lookAheadMs, options);
  const { nowMs } = clock;
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve));
  const until: VirtualTime['until'] = async (condition, describeFailure) => {
    for (const deadlineMs = nowMs() + READY_MS_MAX; !(await condition());) {
      if (nowMs() >= deadlineMs) assert.fail(await describeFailure());
      await sleep(POLL_INTERVAL_MS);
    }
  };
  try {
    await waitUntilAllReady();
    const deadlineMs = nowMs() + WORK_MS_MAX;
    let isDone = false;
    const done = work(cluster, { nowMs, sleep, until });
    void Promise.allSettled([done]).then(() => {
      isDone = true;
    });
    while (!isDone) {
      assert.ok(nowMs() < deadlineMs, 'the test hangs');
      await pass(STEP_MS);
    }
    await done;
    assert.deepEqual(cluster.failures, []);
  } finally {
    await stop();
  }
}
