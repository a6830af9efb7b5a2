import { parseReceiverName } from '../../tasks/callbacks/receiver.ts';
import type { LocalWorkers } from '../http/receivers.ts';
import type { Sender } from '../http/sender.ts';
import type { PollQueue } from './poll-queue.ts';

interface PollingSenderOptions {
  readonly sender: Sender;
  readonly polls: PollQueue;
  /** The workers that are connected to this node over the Upgrade protocol. */
  readonly receivers: Pick<LocalWorkers, 'slotsOf'> | undefined;
}

/** Wraps a sender, and passes the claims for workers that poll to the poll queue instead. */
export function createPollingSender({ sender, polls, receivers }: PollingSenderOptions): Sender {
  /** Workers of both protocols can share a name. A waiting poll goes first. */
  const isForPoll = (receiver: string, jobType: string | null = null): boolean =>
    polls.isConnected(receiver, jobType) &&
    (polls.slotsOf(receiver, jobType) > polls.queuedOf(receiver) || (receivers?.slotsOf(receiver) ?? 0) === 0);
  return {
    send(request, mayStillSend, settled, waited) {
      const { lease } = request;
      const receiver = lease === undefined ? null : parseReceiverName(request.url);
      if (lease === undefined || receiver === null || (lease.poll === undefined && !isForPoll(receiver, lease.jobType)))
        sender.send(request, mayStillSend, settled, waited);
      else polls.add(receiver, { request: { ...request, lease }, mayStillSend, settled });
    },
    connect(url, done) {
      if (polls.isConnected(parseReceiverName(url) ?? '')) queueMicrotask(() => done(true));
      else sender.connect(url, done);
    },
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
