import { useState } from 'preact/hooks';
import { NOT_CONNECTED_REASON, resolveCallbackUrl } from '../../tasks/callbacks/receiver.ts';
import { targetCoversUrl } from '../../tasks/retries/outage.ts';
import { TARGET_RETRY_NOTE } from '../../tasks/retries/target-retry-note.ts';
import type { ApiClient } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { Target, TargetList, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert, ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { useHasRole } from '../components/permission.tsx';
import { Timestamp, useNow } from '../components/timestamp.tsx';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { describeOutage, formatTargetName } from './target-labels.ts';

const REFRESH_INTERVAL_MS = 10_000;
const RELOAD_THROTTLE_MS = 2_000;

export interface DownTargetList {
  /** The targets that are down or recovering, largest backlog first. Empty if the token may not read targets. */
  readonly targets: readonly Target[];
  readonly reload: () => void;
}

export function useDownTargets({ client, events }: PageContext): DownTargetList {
  const { value, reload } = useFetch<TargetList>(client, 'v1/targets', {}, REFRESH_INTERVAL_MS);
  useReloadOnEvent(events, affectsTargets, reload, RELOAD_THROTTLE_MS);
  const targets = value?.items.filter(({ state }) => state !== 'up') ?? [];
  return { targets, reload };
}

const affectsTargets = ({ kind }: LiveEvent): boolean => kind === 'TargetsChanged' || kind === 'AttemptFailed';

/**
 * Returns the down or recovering target that this task's runs are waiting for, if there is one. The URL gives only
 * its origin and route. The task's health also names others, such as the route of a node's alert URL.
 */
export function findDownTarget(task: Task, { targets }: DownTargetList): Target | undefined {
  const url = resolveCallbackUrl(task);
  return targets.find(({ target }) => target === task.health_cause?.name || targetCoversUrl(target, url));
}

/** Explains on a task's page that its runs are waiting for a target that is down or recovering. */
export function TargetDownAlert({ client, target, onDone }: DownTargetProps) {
  const nowMs = useNow();
  return (
    <Alert kind="warn" title={`${formatTargetName(target)} ${describeOutage(target, nowMs)}`}>
      {target.state === 'down'
        ? 'Queued runs will be sent when the target recovers.'
        : 'Queued runs are being sent now.'}{' '}
      <RetryTargetButton client={client} target={target} onDone={onDone} />
    </Alert>
  );
}

interface DownTargetProps {
  readonly client: ApiClient;
  readonly target: Target;
  readonly onDone: () => void;
}

/**
 * Probes a down target immediately. If the target responds, it disappears from the page; otherwise the time of the last
 * probe is shown.
 */
function RetryTargetButton({ client, target, onDone }: DownTargetProps) {
  const [triedAt, setTriedAt] = useState<string | null>(null);
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  // A probe cannot help a disconnected worker, which has to reconnect by itself.
  const hasNoWorker = target.reason === NOT_CONNECTED_REASON;
  if (!useHasRole('editor') || target.state !== 'down' || hasNoWorker) return <span />;
  const retry = async (): Promise<void> => {
    const result = await client.send('POST', 'v1/targets/retry', { body: JSON.stringify({ url: target.target }) });
    setProblem(result.ok ? null : result.problem);
    if (result.ok) setTriedAt(new Date().toISOString());
    onDone();
  };
  return (
    <span class="buttons">
      <span class="small quiet" role="status">
        {triedAt === null ? null : (
          <>
            Retry requested <Timestamp at={triedAt} />. {TARGET_RETRY_NOTE}
          </>
        )}
      </span>
      <Button onClick={() => void retry()} label={`Retry now: ${formatTargetName(target)}`}>
        Retry now
      </Button>
      <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />
    </span>
  );
}
