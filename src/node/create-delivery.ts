import { Dispatcher } from '../delivery/dispatcher.ts';
import { createRatePacer } from '../delivery/rate-pacer.ts';
import { ResultHandler } from '../delivery/result-reporter.ts';
import { SendLease } from '../delivery/send-lease.ts';
import type { LeaderClient } from '../rpc/leader-rpc.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import type { SharedDeps } from './context.ts';

interface DeliveryDeps extends SharedDeps {
  readonly leaderClient: LeaderClient;
  readonly scheduler: Scheduler;
}

export type Delivery = ReturnType<typeof createDelivery>;

/**
 * Creates the components that deliver this node's callbacks: the dispatcher, its send lease, the rate pacer and the
 * result handler.
 */
export function createDelivery(options: DeliveryDeps) {
  const { identity, replica, scheduler, meta } = options;
  const sender = createRatePacer({
    ...options,
    rateOf: (limit) => meta().limits?.[limit]?.rate,
    rateOwners: scheduler.claimer.rateOwners,
  });
  const lease = new SendLease({
    ...options,
    confirm: () => replica.readBarrier(),
    isNeeded: () => dispatcher.inFlightCount > 0,
  });
  const resultHandler = new ResultHandler({
    ...options,
    onRequestEnded: (...args) => scheduler.onRequestEnded(...args),
  });
  const dispatcher: Dispatcher = new Dispatcher({
    ...options,
    sender,
    self: identity,
    lease,
    report: (report) => resultHandler.report(report),
    onRequestEnded: (...args) => scheduler.onRequestEnded(...args),
  });
  return { lease, resultHandler, sender, dispatcher };
}
