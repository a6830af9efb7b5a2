import { BY_HAND, runsByHand } from '../../lib/text/by-hand.ts';
import type { Task } from '../api/responses.ts';
import { Timestamp } from '../components/timestamp.tsx';

/** Shows when the next run of a task is due, or since when it has been queued. */
export function NextRun({ task }: { readonly task: Task }) {
  if (runsByHand(task)) return <span>{BY_HAND}</span>;
  if (task.queued == null) return <Timestamp at={task.next_at} />;
  return (
    <span>
      queued <Timestamp at={task.queued.since} />
    </span>
  );
}
