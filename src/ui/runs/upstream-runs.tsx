import { GitMerge } from 'lucide-preact';
import type { ApiClient } from '../api/client.ts';
import type { Execution, TaskWithHealth } from '../api/responses.ts';
import { Badge } from '../components/badge.tsx';
import { escapeBidiOverrides } from '../components/names.ts';
import { Panel } from '../components/panel.tsx';
import { runUrl } from '../route.ts';
import { useUpstreamTask } from '../tasks/upstream-task.ts';
import { awaitsUpstream, isTrialRun, listUnmetUpstream, type UpstreamRun } from './upstream-wait.ts';

const TONES: Readonly<Record<string, 'good' | 'bad' | 'warn'>> = {
  succeeded: 'good',
  failed: 'bad',
  missed: 'warn',
  blocked: 'warn',
};

interface UpstreamRunsProps {
  readonly client: ApiClient;
  readonly task: TaskWithHealth;
  readonly run: Execution;
}

/** Lists the runs that a run waits or has waited for. */
export function UpstreamRuns({ client, task: { id, namespace }, run }: UpstreamRunsProps) {
  const { upstream = [] } = run;
  if (upstream.length === 0) return null;
  const unmet = listUnmetUpstream(run);
  return (
    <Panel
      title="Upstream runs"
      icon={GitMerge}
      note={awaitsUpstream(run) ? undefined : 'as they were when the wait ended'}
      isPadded
    >
      <div class="stack-small">
        <ul class="records">
          {upstream.map((match) => (
            <UpstreamRunItem key={match.key} client={client} namespace={namespace} match={match} />
          ))}
        </ul>
        {!awaitsUpstream(run) || unmet.length === 0 ? null : isTrialRun(run) ? (
          <p>This run starts when these runs have succeeded, and is cancelled if one of them fails.</p>
        ) : (
          <p>
            This run starts when these runs have succeeded. If one has failed,{' '}
            <a href={`#/tasks/${id}`}>the task’s page</a> offers the repair.
          </p>
        )}
        {run.released_at != null && unmet.length > 0 ? <p>A user started this run without waiting.</p> : null}
      </div>
    </Panel>
  );
}

interface UpstreamRunItemProps {
  readonly client: ApiClient;
  readonly namespace: string | null;
  readonly match: UpstreamRun;
}

function UpstreamRunItem({ client, namespace, match: { key, state, task_id, run } }: UpstreamRunItemProps) {
  const task = useUpstreamTask(client, namespace, task_id === null ? key : undefined);
  const name = <bdi>{escapeBidiOverrides(key)}</bdi>;
  return (
    <li class="upstream-run">
      {task_id !== null && run !== null ? (
        <a href={runUrl(task_id, run)}>
          Run {run} of {name}
        </a>
      ) : task === null || task === 'missing' ? (
        name
      ) : (
        <a href={`#/tasks/${task.id}`}>{name}</a>
      )}{' '}
      <Badge tone={TONES[state] ?? 'idle'}>{state}</Badge>
    </li>
  );
}
