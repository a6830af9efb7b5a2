import { addToCount } from '../../../lib/collections/count-map.ts';
import { JOB_QUEUES_MAX, JOB_QUEUES_PER_NAME_MAX } from '../limits.ts';
import type { QueueKey } from './queue-key.ts';

/** Each kind is counted separately, so that parked jobs and types on hold leave queues for the types that can run. */
const formatScope = ({ target, kind, gate }: QueueKey): string =>
  `${target} ${gate?.parkedApp === undefined ? kind : 'parked'}`;

/** Limits the queues of job types, which do not count against the queues of targets (invariant Q7). */
export class JobQueueBudget {
  size = 0;
  readonly #byScope = new Map<string, number>();
  readonly #byNamespace = new Map<string | null, number>();

  /** A namespace may have as many queues as are still free, so it always leaves some for the others. */
  admits(key: QueueKey): boolean {
    return (
      (this.#byScope.get(formatScope(key)) ?? 0) < JOB_QUEUES_PER_NAME_MAX &&
      (this.#byNamespace.get(key.namespace) ?? 0) < JOB_QUEUES_MAX - this.size
    );
  }

  add(key: QueueKey, change: 1 | -1): void {
    this.size += change;
    addToCount(this.#byScope, formatScope(key), change);
    addToCount(this.#byNamespace, key.namespace, change);
  }
}
