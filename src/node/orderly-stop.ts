import type { LeaderDuties } from './due/leader-duties.ts';
import type { Scheduler } from './due/scheduler.ts';
import { ENDING_LOOK_MS, LAST_OUTCOMES_MS, STOP_TIMEOUT_MS } from './limits.ts';
import type { AskingLeader } from './log/asking.ts';
import type { Members } from './members/create-members.ts';
import type { Requests } from './requests/requests.ts';
import type { Callbacks } from './sending/sending.ts';
import type { SharedParts } from './shared-parts.ts';
import type { Housekeeping } from './state/housekeeping.ts';

interface StoppingParts
  extends Omit<SharedParts, 'sender'>,
    Pick<Callbacks, 'sender' | 'sending' | 'lease' | 'reporting'> {
  readonly duties: LeaderDuties;
  readonly scheduler: Scheduler;
  readonly members: Members;
  readonly requests: Requests;
  readonly asking: AskingLeader;
  readonly feed: { stop(): void };
  readonly housekeeping: Housekeeping;
}

export interface Stopping {
  /** Whether the disk has failed. */
  readonly failed: boolean;
  /** Whether there is no other node that could lead, or that this one leads. */
  readonly alone: boolean;
  /** Called when nothing is left to do but to close the files. */
  readonly drained: () => void;
}

/**
 * Stops a node step by step: it gets no more claims, another node leads, it sends what it holds, and closes its files.
 */
export async function stopInOrder(parts: StoppingParts, { failed, alone, drained }: Stopping): Promise<void> {
  const { members, duties, housekeeping, replica, leadership, sending, lease, reporting, requests, asking } = parts;
  const { clock, sender, transport, projection, log, stopTimeoutMs = STOP_TIMEOUT_MS } = parts;
  housekeeping.stop();
  members.takingIn.stop();
  members.laterStart.stop();
  const stopAtMs = clock.monotonicMs() + stopTimeoutMs;
  if (alone && !failed) await goOnBesideSlow(parts, stopTimeoutMs / 2);
  // A node that leads others goes on until another one leads, so that writes and claims do not have to wait.
  if (alone || failed) duties.end();
  else await members.retiring.begin();
  sending.giveBackAhead(alone);
  // Committed claims are applied first. Then the sender has them, or has given them back, and their results are
  // committed as well.
  await replica.idle();
  await sender.close(failed ? 0 : Math.max(0, stopAtMs - clock.monotonicMs()));
  if (failed) sending.stop();
  // If all nodes stop at once, the last results find no majority any more.
  const givenUp = clock.setTimer(LAST_OUTCOMES_MS, () => sending.stop());
  await sending.idle();
  givenUp.cancel();
  duties.end();
  members.retiring.stop();
  lease.stop();
  replica.stop();
  // From now on, requests go to the next leader.
  leadership.ended();
  reporting.stop();
  requests.acknowledging.stop();
  asking.stop();
  await replica.idle();
  await transport.close();
  await replica.end();
  // Readers of events get everything that was applied, before the log is closed.
  parts.feed.stop();
  drained();
  // This also ends a copy that is being made, so that the housekeeping does not have to wait for it. If the last flush
  // fails, that was reported already, and the log has what the state is missing.
  await projection.close({ flush: !failed }).catch(() => {});
  await housekeeping.idle();
  log.close();
}

/**
 * While a node alone waits for a slow target, nobody else can send what falls due. So it goes on with all other tasks
 * until the requests that were under way have ended. What it begins meanwhile needs time to end, too.
 */
async function goOnBesideSlow({ clock, scheduler }: StoppingParts, maxMs: number): Promise<void> {
  const sinceMs = clock.monotonicMs();
  for (let nowMs = sinceMs; nowMs - sinceMs < maxMs; nowMs = clock.monotonicMs()) {
    if (!scheduler.claimer.drainSlowRequests(sinceMs, nowMs)) return;
    await new Promise<void>((resolve) => clock.setTimer(ENDING_LOOK_MS, resolve));
  }
}
