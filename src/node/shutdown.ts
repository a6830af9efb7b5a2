import type { Leader } from '../leader/leader.ts';
import type { Housekeeper } from '../leader/retention.ts';
import type { LeaderClient } from '../rpc/leader-rpc.ts';
import { SHUTDOWN_POLL_INTERVAL_MS } from '../scheduler/limits.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import type { SharedDeps } from './context.ts';
import type { Delivery } from './create-delivery.ts';
import type { Members } from './create-membership.ts';
import type { RequestServices } from './create-service.ts';
import { FINAL_RESULTS_TIMEOUT_MS, STOP_TIMEOUT_MS } from './limits.ts';

interface ShutdownDeps
  extends Omit<SharedDeps, 'sender'>,
    Pick<Delivery, 'sender' | 'dispatcher' | 'lease' | 'resultHandler'> {
  readonly leader: Leader;
  readonly scheduler: Scheduler;
  readonly members: Members;
  readonly requests: RequestServices;
  readonly leaderClient: LeaderClient;
  readonly feed: { stop(): void };
  readonly housekeeping: Housekeeper;
}

export interface ShutdownOptions {
  /** Whether the disk has failed. */
  readonly failed: boolean;
  /** Whether this is a single-node cluster, with no node to take over leadership and no follower to serve. */
  readonly isSingleNode: boolean;
  /** Called when only closing the files remains. */
  readonly onDrained: () => void;
}

/**
 * Graceful shutdown: the node stops taking claims, transfers leadership, sends the callbacks that it holds, and closes
 * its files.
 */
export async function gracefulShutdown(
  deps: ShutdownDeps,
  { failed, isSingleNode, onDrained }: ShutdownOptions,
): Promise<void> {
  const {
    members,
    leader,
    housekeeping,
    replica,
    leadership,
    dispatcher,
    lease,
    resultHandler,
    requests,
    leaderClient,
  } = deps;
  const { clock, sender, transport, projection, log, stopTimeoutMs = STOP_TIMEOUT_MS } = deps;
  housekeeping.stop();
  members.joinHandler.stop();
  members.duplicateMonitor.stop();
  const stopAtMs = clock.monotonicMs() + stopTimeoutMs;
  if (isSingleNode && !failed) await drainSlowRequests(deps, stopTimeoutMs / 2);
  // A cluster leader keeps working until another node leads, so that writes and claims are not interrupted.
  if (isSingleNode || failed) leader.stop();
  else await members.drainer.start();
  dispatcher.returnUnsentClaims(isSingleNode);
  // Apply committed claims first. The sender then either holds or has released them, and their results get committed
  // too.
  await replica.idle();
  await sender.close(failed ? 0 : Math.max(0, stopAtMs - clock.monotonicMs()));
  if (failed) dispatcher.stop();
  // If all nodes stop at once, there is no majority left to commit the final results.
  const deadline = clock.setTimer(FINAL_RESULTS_TIMEOUT_MS, () => dispatcher.stop());
  await dispatcher.idle();
  deadline.cancel();
  leader.stop();
  members.drainer.stop();
  lease.stop();
  replica.stop();
  // From now on, requests go to the next leader.
  leadership.stop();
  resultHandler.stop();
  requests.changeBarrier.stop();
  leaderClient.stop();
  await replica.idle();
  await transport.close();
  await replica.close();
  // Event subscribers receive all applied events before the log is closed.
  deps.feed.stop();
  onDrained();
  // Closing also aborts a snapshot in progress, so that housekeeping does not wait for it. A failed final flush has
  // already been reported, and the log contains whatever the state lacks.
  await projection.close({ flush: !failed }).catch(() => {});
  await housekeeping.idle();
  log.close();
}

/**
 * While a single node waits for a slow target, no other node can send the runs that become due. It therefore keeps
 * scheduling the other tasks until the requests in flight at the start have finished. Requests that it starts meanwhile
 * need time to finish too.
 */
async function drainSlowRequests({ clock, scheduler }: ShutdownDeps, maxMs: number): Promise<void> {
  const sinceMs = clock.monotonicMs();
  for (let nowMs = sinceMs; nowMs - sinceMs < maxMs; nowMs = clock.monotonicMs()) {
    if (!scheduler.claimer.drainSlowRequests(sinceMs, nowMs)) return;
    await new Promise<void>((resolve) => clock.setTimer(SHUTDOWN_POLL_INTERVAL_MS, resolve));
  }
}
