import { useEffect, useRef, useState } from 'preact/hooks';
import { destinationOf } from '../../tasks/callbacks/destination.ts';
import type { ApiClient } from '../api/client.ts';
import type { Execution, Task } from '../api/responses.ts';
import type { LiveEvent } from '../live/live-events.ts';
import { formatHandlerMessage } from '../runs/run-labels.ts';

/** What a live event does not carry. */
export interface EventSubject {
  /** Null if the task could not be read. */
  readonly task: Task | null;
  /** The handler's message, or the status of a callback. Empty if there is neither. */
  readonly response: string;
}

/** A busy cluster emits thousands of events per second, so only one at a time is looked up, with this pause. */
const LOOKUP_PAUSE_MS = 50;

/** Looks up the subjects of the events on screen. The map is keyed by event ID. */
export function useEventSubjects(client: ApiClient, events: readonly LiveEvent[]): ReadonlyMap<string, EventSubject> {
  const [subjects, setSubjects] = useState<ReadonlyMap<string, EventSubject>>(new Map());
  const isBusy = useRef(false);
  useEffect(() => {
    const event = events.find(({ id, task_id }) => task_id !== undefined && !subjects.has(id));
    if (event === undefined || isBusy.current) return;
    isBusy.current = true;
    setTimeout(async () => {
      const subject = await fetchSubject(client, event);
      const shown = [...subjects].filter(([id]) => events.some((one) => one.id === id));
      isBusy.current = false;
      setSubjects(new Map(shown).set(event.id, subject));
    }, LOOKUP_PAUSE_MS);
  }, [client, events, subjects]);
  return subjects;
}

async function fetchSubject(client: ApiClient, event: LiveEvent): Promise<EventSubject> {
  const path = `v1/tasks/${event.task_id}`;
  const result = await client.get<Task>(path, {});
  if (!result.ok) return { task: null, response: '' };
  const task = result.value;
  const hasWorker = destinationOf(task).kind === 'worker';
  const status = hasWorker ? '' : String(event.status ?? '');
  if (event.kind !== 'AttemptFailed' && event.kind !== 'ExecutionFailed') return { task, response: status };
  const run = await client.get<Execution>(`${path}/executions/${event.run}`, {});
  const attempt = run.ok ? run.value.attempts.find(({ number }) => number === event.attempt) : undefined;
  return { task, response: (attempt && formatHandlerMessage(attempt, hasWorker)) ?? status };
}
