import type { GroupShare, Share, TypeShare } from './job-shares.ts';
import type { QueueKey } from './queue-key.ts';

/**
 * The rule that gives out the free slot of an app (Q10 in `scheduler.ts`). Among the queues that can start a job:
 *
 * 1. The `failing` lane yields while it has more than half of the app's running jobs. At half, it gets every other slot.
 * 2. The most urgent priority.
 * 3. The job type with the fewest running jobs, where a large job counts as several, at least until as many other
 *    jobs have started. Ties take turns.
 * 4. Within it, the group with the fewest. Ties take turns, and so do the retries and first attempts of a group.
 * 5. The earliest due time.
 */
export interface Contender {
  readonly key: Pick<QueueKey, 'priority' | 'lane' | 'kind'>;
  readonly type: TypeShare;
  /** The job that the queue would start, by steps 4 and 5. */
  next(): { readonly share: GroupShare; readonly dueAtMs: number };
}

/** Negative if `a` gets the slot before `b`. */
export function compareContenders(a: Contender, b: Contender): number {
  const byType =
    Number(mustYield(a)) - Number(mustYield(b)) || a.key.priority - b.key.priority || compareTypes(a.type, b.type);
  if (byType !== 0) return byType;
  const jobOfA = a.next();
  const jobOfB = b.next();
  return (
    compareShares(jobOfA.share, jobOfB.share) ||
    Number(startedLast(a, jobOfA.share)) - Number(startedLast(b, jobOfB.share)) ||
    jobOfA.dueAtMs - jobOfB.dueAtMs
  );
}

const compareShares = (a: Share, b: Share): number => a.running - b.running || a.lastStart - b.lastStart;

const compareTypes = (a: TypeShare, b: TypeShare): number => weigh(a) - weigh(b) || a.lastStart - b.lastStart;

/** A quick large job has ended by the next poll. If it no longer counted, it would end that poll after one small job. */
const weigh = ({ running, lastLarge, app }: TypeShare): number =>
  app.starts < lastLarge.untilStarts ? Math.max(running, lastLarge.weight) : running;

const mustYield = ({ key, type: { app } }: Contender): boolean =>
  key.lane === 'failing' && 2 * app.failing + Number(app.wasFailing) > app.running;

const startedLast = ({ key }: Contender, group: GroupShare): boolean => (key.kind === 'retry') === group.wasRetry;
