import { LogIn, LogOut } from 'lucide-preact';
import { formatDuration } from '../../lib/text/format-duration.ts';
import { extractRawJson } from '../../lib/text/json-span.ts';
import { tryParseJson } from '../../lib/text/try-parse-json.ts';
import { destinationOf } from '../../tasks/callbacks/destination.ts';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { formatCommandResult } from '../../tasks/jobs/command-result.ts';
import { DEFAULT_JOB_PRIORITY } from '../../tasks/limits.ts';
import type { ApiClient } from '../api/client.ts';
import { prettyPrintJson } from '../api/json-text.ts';
import type { Attempt, Execution, Task, WorkerListResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import { CopyButton } from '../components/copy-button.tsx';
import { isolateBidi } from '../components/names.ts';
import { Panel } from '../components/panel.tsx';
import { Timestamp, useNow } from '../components/timestamp.tsx';

/** Returns the JSON text that a handler receives. The body of a typed job wraps it in an envelope. */
export const getJobPayload = (task: Task, bodyText: string | null): string | null =>
  bodyText === null || destinationOf(task).job === null ? bodyText : extractRawJson(bodyText, ['data']);

/** Takes JSON text instead of a value, because parsing would round large numbers. */
export function JsonPanel({ title, text }: { readonly title: string; readonly text: string | null }) {
  const output = title === 'Result' && text !== null ? formatCommandResult(tryParseJson(text)) : null;
  const copy = text === null ? undefined : <CopyButton text={output ?? text} subject={`the ${title.toLowerCase()}`} />;
  return (
    <Panel title={title} icon={title === 'Result' ? LogOut : LogIn} actions={copy} isPadded>
      {text === null ? <p class="quiet">None</p> : <pre class="code">{output ?? prettyPrintJson(text)}</pre>}
    </Panel>
  );
}

/** Shows what decides a job's turn for a slot, unless it has the defaults. */
export function PriorityAndGroup({ task }: { readonly task: Task }) {
  const { priority = DEFAULT_JOB_PRIORITY, group = null, group_concurrency: limit = null } = task;
  if (priority === DEFAULT_JOB_PRIORITY && group === null && limit === null) return null;
  return (
    <p class="quiet">
      Priority {priority}
      {group === null ? null : `, group ${isolateBidi(group)}`}
      {limit === null ? null : `, at most ${limit} at a time per group`}
    </p>
  );
}

/** With `completion: report`, an attempt stays open after its handler has returned a status. */
const isLeased = ({ result, status }: Attempt): boolean => result === 'open' && status === null;

const POLL_INTERVAL_MS = 5_000;

interface JobHeartbeatProps {
  readonly client: ApiClient;
  readonly task: Task;
  readonly runs: readonly Execution[];
}

/** Names the worker process of each running job, and warns if its heartbeats have stopped. */
export function JobHeartbeats({ client, task, runs }: JobHeartbeatProps) {
  const nowMs = useNow();
  const app = parseWorkerTarget(task.callback.url)?.name ?? '';
  const running = runs.filter(({ attempts, queued }) => queued == null && attempts.some(isLeased));
  const path = app === '' || running.length === 0 ? null : 'v1/workers';
  const { value, problem } = useFetch<WorkerListResponse>(client, path, { app }, POLL_INTERVAL_MS);
  if (value === null || problem !== null) return null;
  const workers = value.items.filter(({ namespace }) => namespace === task.namespace);
  const isComplete = !value.truncated && workers.every((one) => !one.connected || one.runs.length === one.running);
  const leases = workers.flatMap((worker) => worker.runs.map((lease) => ({ ...lease, worker })));
  return running.map(({ run, state, attempts }) => {
    const warn = (title: string, detail: string) => (
      <Alert key={run} kind="warn" title={title}>
        {detail} The attempt fails when its lease expires. <a href="#/workers">Show the workers</a>
      </Alert>
    );
    const lease = leases.find((one) => one.task_id === task.id && one.run === run);
    if (lease === undefined) {
      // A new leader does not list a process that died before the election.
      const isOlderThanList = nowMs - Date.parse(attempts.at(-1)?.claimed_at ?? '') > 2 * POLL_INTERVAL_MS;
      if (!isComplete || !isOlderThanList) return null;
      // Only a renewal proves that the job went to a worker that polls.
      if (state === 'running') return warn('No heartbeat', `No connected worker reports run ${run}.`);
      return (
        <Alert key={run} kind="quiet" title="No heartbeat">
          No connected worker reports run {run}. That is normal only for embedded handlers.
        </Alert>
      );
    }
    const { worker, last_heartbeat_at } = lease;
    const name = `${worker.host ?? worker.id}${worker.pid === null ? '' : ` (pid ${worker.pid})`}`;
    const silence = formatDuration(Math.max(0, nowMs - Date.parse(last_heartbeat_at)));
    if (!worker.connected) return warn(`No heartbeat for ${silence}`, `Worker ${name} disconnected during run ${run}.`);
    return (
      <p key={run} class="quiet">
        Run {run} is on <a href="#/workers">{name}</a>. Last heartbeat: <Timestamp at={last_heartbeat_at} />
      </p>
    );
  });
}
