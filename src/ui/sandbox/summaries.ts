import { formatList } from '../../schedule/format-values.ts';
import type { Task } from '../../tasks/task.ts';
import type { NarratedNode } from '../debugger/narration/moment.ts';
import { capitalize } from '../debugger/narration/narrator.ts';
import type { Delivery } from './simulated-target.ts';

/** The sentences that open and close a scenario. They are derived from the state of the simulation. */

export function describeOpening(nodes: readonly NarratedNode[], tasks: readonly Task[]): string {
  const leaders = nodes.filter(({ role }) => role === 'leader').map(({ node }) => `${node} is the leader`);
  const stopped = nodes.filter(({ role }) => role === null).map(({ node }) => `${node} is down`);
  const roles = formatList([...(leaders.length === 0 ? ['There is no leader'] : leaders), ...stopped]);
  const dueTimes = tasks.flatMap(({ definition: { name }, nextAtMs }) =>
    name === null || nextAtMs === null
      ? []
      : `${capitalize(name)} is committed, and its callback is due at ${formatSimulatedTime(nextAtMs)}.`,
  );
  return [`${roles}.`, ...dueTimes].join(' ');
}

export function describeIdleCluster(nodes: readonly NarratedNode[], deliveries: readonly Delivery[]): string {
  const leader = nodes.find(({ role }) => role === 'leader');
  if (leader === undefined)
    return 'The cluster cannot make progress. To elect a leader, two of the three nodes must be running and able to reach each other.';
  const received = deliveries.map(({ task, count }) => `${task} ${['once', 'twice'][count - 1] ?? `${count} times`}`);
  const summary = received.length === 0 ? '' : ` The target has received ${formatList(received)}.`;
  return `The cluster is idle, and ${leader.node} is the leader.${summary}`;
}

export const formatSimulatedTime = (atMs: number): string => `${(atMs / 1_000).toFixed(3)} s`;
