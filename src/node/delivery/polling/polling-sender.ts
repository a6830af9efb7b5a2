import type { LeasedRequest } from '../../rpc/poll-messages.ts';
import { parseCallbackUrl } from '../http/callback-url.ts';
import type { LocalWorkers } from '../http/connections/receivers.ts';
import type { Sender } from '../http/sender.ts';
import type { PollQueue } from './poll-queue.ts';

interface PollingSenderOptions {
  readonly sender: Sender;
  readonly polls: PollQueue;
  /** The in-process workers of this node. */
  readonly receivers: Pick<LocalWorkers, 'slotsOf'> | undefined;
}

/** Wraps a sender, and passes the claims for workers that poll to the poll queue instead. */
export function createPollingSender({ sender, polls, receivers }: PollingSenderOptions): Sender {
  /** Polling and in-process workers can share an app. A waiting poll goes first. */
  const isForPoll = (app: string, { poll, jobType = null }: LeasedRequest['lease']): boolean =>
    poll !== undefined ||
    (polls.isConnected(app, jobType) &&
      (polls.slotsOf(app, jobType) > polls.queuedOf(app) || (receivers?.slotsOf(app) ?? 0) === 0));
  return {
    send(request, mayStillSend, settled, waited) {
      const { destination, lease } = request;
      if (destination?.kind === 'worker' && lease !== undefined && isForPoll(destination.app, lease)) {
        const leased = { ...request, lease, destination: undefined };
        polls.add(destination.app, { request: leased, mayStillSend, settled });
      } else sender.send(request, mayStillSend, settled, waited);
    },
    connect(text, done) {
      const url = parseCallbackUrl(text);
      if (url.ok && url.value.kind === 'worker' && polls.isConnected(url.value.app)) queueMicrotask(() => done(true));
      else sender.connect(text, done);
    },
    connectEarly: (origin, count, dueInMs) => sender.connectEarly?.(origin, count, dueInMs),
    get inFlight() {
      return sender.inFlight + polls.size;
    },
    get busiest() {
      return sender.busiest;
    },
    withhold(key) {
      polls.withhold(key);
      sender.withhold(key);
    },
    cancel(key) {
      polls.withhold(key);
      sender.cancel(key);
    },
    async close(graceMs) {
      await Promise.all([polls.drain(graceMs), sender.close(graceMs)]);
      polls.clear();
    },
  };
}
