import type { Attempt, Execution } from '../execution.ts';

/** Whether the handler has returned or thrown for another reason than the shutdown of its worker. */
const hasEndedByItself = ({ result, deferred }: Attempt): boolean =>
  result === 'succeeded' || result === 'failed' || deferred === 'snoozed';

/** Lists the retained attempts that stopping workers have interrupted since the handler last ended by itself. */
export function listInterruptions({ attempts }: Execution): readonly Attempt[] {
  return attempts
    .slice(attempts.findLastIndex(hasEndedByItself) + 1)
    .filter(({ deferred }) => deferred === 'interrupted');
}
