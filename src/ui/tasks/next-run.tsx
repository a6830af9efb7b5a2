import type { Task } from '../api/responses.ts';
import { Timestamp } from '../components/timestamp.tsx';

/** Shows when the next run of a task is due, or since when it has been queued. */
export const NextRun = ({ task: { queued, next_at } }: { readonly task: Task }) =>
  queued == null ? (
    <Timestamp at={next_at} />
  ) : (
    <span>
      queued <Timestamp at={queued.since} />
    </span>
  );
