import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { describeMissingUpstream } from '../../tasks/upstream/upstream.ts';
import type { Execution, Task } from '../api/responses.ts';
import { isolateBidi } from '../components/names.ts';

/** A part of a phrase that can be linked. The label of a limit or a target is its name. */
export interface Subject {
  readonly kind: 'limit' | 'target' | 'cluster';
  readonly label: string;
}

/** `runs` are a task's newest runs, newest first. */
export const isLatestFailureUnknown = (runs: readonly Execution[]): boolean =>
  runs.find(({ state, failures }) => state === 'unknown' || state === 'failed' || failures > 0)?.state === 'unknown';

/** Describes why a task is not healthy, as the parts of one phrase. */
export function describeHealthCause(
  cause: NonNullable<Task['health_cause']>,
  runs: readonly Execution[],
): readonly (string | Subject)[] {
  const { kind, name, heartbeats_stopped, interrupted, upstream, missing_upstream } = cause;
  const named = (noun: string, subject: Subject['kind'] = 'target'): readonly (string | Subject)[] =>
    name === null ? [`its ${noun}`] : [`${noun} `, { kind: subject, label: name }];
  switch (kind) {
    case 'missed_deadline':
      return ['no run succeeded before the success deadline'];
    case 'target_down':
      return [...named('target'), ' is down'];
    case 'no_worker':
      return [...named('worker'), heartbeats_stopped ? ' sends no heartbeats for a running job' : ' is not connected'];
    case 'failed_runs':
      if (missing_upstream !== undefined) return [describeMissingUpstream(isolateBidi(missing_upstream))];
      if (isLatestFailureUnknown(runs))
        return ['the outcome of the latest attempt at ', ...named('target'), ' is unknown'];
      if (interrupted) return ['its workers keep stopping before the job finishes'];
      return parseWorkerTarget(name)
        ? ['the latest attempt failed']
        : ['the latest request to ', ...named('target'), ' failed'];
    case 'notification_failed':
      return ['this notification was not delivered'];
    case 'scheduling_paused':
      return name === null ? ['all scheduling is paused'] : ['this job of ', ...named('worker'), ' is paused'];
    case 'no_leader':
      return [{ kind: 'cluster', label: 'the cluster has no leader' }];
    case 'no_sender':
      return [{ kind: 'cluster', label: 'no node is available to send' }];
    case 'limit':
      return name === null
        ? ['its group has reached its concurrency limit']
        : [...named('limit', 'limit'), ' is exhausted'];
    case 'target_concurrency':
      return [...named('target'), ' has no free slot'];
    case 'namespace_quota':
      return ['the namespace has reached its in-flight quota'];
    case 'node_concurrency':
      return [{ kind: 'cluster', label: 'the nodes have no free slot' }];
    case 'queued':
      if (upstream === undefined) return ['a due run has not been sent'];
      return [`upstream task ${isolateBidi(upstream)} has not succeeded`];
  }
}
