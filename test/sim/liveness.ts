import { SNAPSHOT_RETRY_MS } from '../../src/raft/limits.ts';
import { allMemberIds, isJoint } from '../../src/raft/membership.ts';
import { roleOf } from '../../src/raft/role.ts';
import type { Host } from '../../src/sim/host.ts';
import type { World } from '../../src/sim/world.ts';
import { SafetyBroken } from './checks/rule.ts';
import { waitFor, waitUntil } from './healing.ts';
import type { Workload } from './workload.ts';

/**
 * Liveness check: once all faults have ended, the cluster must converge on one leader, one log and one state, and
 * respond to every client.
 */

/** A leader retries a failed snapshot after SNAPSHOT_RETRY_MS. This allows for two retries plus time to catch up. */
const CONVERGE_MS_MAX = 2 * SNAPSHOT_RETRY_MS + 1_000;
const RESPONSE_MS_MAX = 1_000;
/** The maximum election timeout. After it, messages that were lost before the faults ended no longer have an effect. */
const STABILIZE_MS = 200;

/** Checks that the cluster converges and serves requests. Each `yield` runs one simulation event. */
export function* checkRecovery(world: World, workload: Workload): Generator<void, void> {
  // A leader may look healthy and step down a moment later, because it had lost contact with its peers before the
  // faults ended.
  yield* waitFor(world, STABILIZE_MS);
  yield* waitForConvergence(world);
  yield* checkAllRespond(world, workload);
  yield* waitForConvergence(world);
}

export function* waitForConvergence(world: World): Generator<void, void> {
  yield* waitUntil(world, CONVERGE_MS_MAX, () => whyNotConverged(world), 'has not converged');
}

function whyNotConverged(world: World): string | null {
  const { leader } = world;
  if (leader?.process == null) return 'there is no leader';
  const { core, state } = leader.process;
  if (core.transfer !== null || leader.process.hasPendingTransfer) return 'leadership is being transferred';
  if (isJoint(core.configuration)) return 'the configuration is joint';
  const members = membersOf(world, leader);
  if (!members.includes(leader)) return `${leader.nodeId} leads, and is no member`;
  const learner = core.configuration.members.find(({ kind }) => kind === 'learner');
  if (learner !== undefined && members.some(({ nodeId }) => nodeId === learner.nodeId))
    return `${learner.nodeId} is still a learner`;
  for (const host of members) {
    const other = host.process;
    if (other === null) return `${host.nodeId} does not run`;
    const { lastIndex, lastTerm } = other.core.log;
    const role = roleOf(other.core.role);
    if (role === 'recovering') return `${host.nodeId} is recovering`;
    if (host !== leader && role === 'leader') return `${host.nodeId} leads as well`;
    // Without new entries, a node that has lost its leader would otherwise look converged.
    if (other.core.role.context.leader !== leader.member) return `${host.nodeId} does not know its leader`;
    if (lastIndex !== core.log.lastIndex || lastTerm !== core.log.lastTerm)
      return `the log of ${host.nodeId} ends at ${lastIndex}, not ${core.log.lastIndex}`;
    if (other.core.commitIndex !== core.log.lastIndex)
      return `${host.nodeId} has committed ${other.core.commitIndex} of ${core.log.lastIndex}`;
    if (other.state.index !== state.index || other.state.hash !== state.hash)
      return `${host.nodeId} is at state ${other.state.index}, not ${state.index}`;
  }
  return null;
}

/** The hosts that run as the instances listed in the leader's configuration. */
function membersOf(world: World, leader: Host): readonly Host[] {
  const members = leader.process === null ? [] : allMemberIds(leader.process.core.configuration);
  return world.hosts.filter((host) => members.includes(host.member) && host !== world.keptDown);
}

function* checkAllRespond(world: World, workload: Workload): Generator<void, void> {
  const { leader } = world;
  if (leader === null) return;
  const pending = new Set<string>();
  const request = (name: string, send: (onDone: (isOk: boolean) => void) => void): void => {
    pending.add(name);
    send((isOk) => {
      if (isOk) pending.delete(name);
      else throw new SafetyBroken('Liveness', `${name} is refused in a healthy cluster`);
    });
  };
  request(`a write at ${leader.nodeId}`, (onDone) => workload.propose(leader, onDone));
  for (const host of membersOf(world, leader))
    request(`a read at ${host.nodeId}`, (onDone) => workload.read(host, onDone));
  yield* waitUntil(
    world,
    RESPONSE_MS_MAX,
    () => (pending.size === 0 ? null : [...pending].join(', ')),
    'has not responded',
  );
}
