import type { Clock } from '../../lib/base/clock.ts';
import { formatReceiverUrl } from '../../tasks/callbacks/receiver.ts';
import type { PollQueueListener } from '../delivery/polling/poll-queue.ts';
import type { SchedulerParts } from './parts.ts';
import type { TurnPlanner } from './turn-planner.ts';

/** Updates the queues and counts when workers connect, poll and report. */
export const createWorkerListener = (
  { term, queues, limiter, running, holds, health, workers }: SchedulerParts,
  turns: TurnPlanner,
  clock: Pick<Clock, 'nowMs'>,
): PollQueueListener => ({
  onConnectionChanged() {
    if (term.phase !== 'active') return;
    health.onWorkersChanged((app) => workers.isConnected(app), clock.nowMs());
    holds.onWorkersChanged();
    queues.wakeWhere(({ app }) => app !== null);
    turns.arm();
  },
  /** Moves jobs into and out of holds. A pause has the same effect as a change of the declared types. */
  onJobTypesChanged(app) {
    const target = formatReceiverUrl(app);
    holds.review(app);
    queues.unblock(target);
    queues.wakeWhere((key) => key.target === target);
    turns.arm();
  },
  onSlotsFreed(app) {
    queues.wake(formatReceiverUrl(app));
    turns.arm();
  },
  /** A job that a worker has taken holds no slot, because the worker offers only its free ones. */
  onHandedOut(attempt) {
    if (term.phase === 'stopped') return;
    limiter.acceptJob(attempt.taskId, attempt.run);
    running.onHandedOut(attempt);
    term.areSendersFull = false;
  },
  onReturned(attempt) {
    if (running.onReturned(attempt)) turns.arm();
  },
});
