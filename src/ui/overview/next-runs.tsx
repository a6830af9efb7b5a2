import { CalendarClock } from 'lucide-preact';
import type { ResponseOf } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { Panel } from '../components/panel.tsx';
import { TaskLink } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import './next-runs.css';

const RUNS_SHOWN = 5;
const REFRESH_INTERVAL_MS = 5_000;

/** The schedules that are due next. Renders nothing if there are none, or if the list is not current. */
export function NextRunsPanel({ page: { client, events } }: { readonly page: PageContext }) {
  const query = { namespace: useSelectedNamespace(), limit: RUNS_SHOWN };
  const { value, problem, current, reload } = useFetch<ResponseOf<'listUpcomingRuns'>>(
    client,
    'v1/schedule/upcoming',
    query,
    REFRESH_INTERVAL_MS,
  );
  const items = value?.items ?? [];
  useReloadOnEvent(events, (event) => items.some(({ task }) => task.id === event.task_id), reload);
  if (items.length === 0 || problem !== null || !current) return null;
  return (
    <Panel title="Next runs" icon={CalendarClock} isPadded>
      <ol class="upcoming-runs">
        {items.map(({ task, next_run_at }) => (
          <li key={task.id}>
            <TaskLink class="row-link" task={task} />
            <Timestamp at={next_run_at} full />
          </li>
        ))}
      </ol>
    </Panel>
  );
}
