import { roleOf } from '../../src/raft/role.ts';
import type { Host } from '../../src/sim/host.ts';
import type { World } from '../../src/sim/world.ts';
import { SafetyBroken } from './checks/rule.ts';
import { waitFor, waitUntil } from './healing.ts';
import { waitForConvergence } from './liveness.ts';
import type { Workload } from './workload.ts';

/**
 * Checks that a healthy cluster stays stable under one fault at a time: a faulty follower must not disrupt the others,
 * and a faulty leader must be replaced.
 */

const FAULT_MS = 700;
const RECOVERY_MS = 300;
/** Long enough for several elections, in case of split votes. */
const FAILOVER_MS_MAX = 1_500;
const STALL_MS = 5_000;

export function* checkStability(world: World, workload: Workload): Generator<void, void> {
  const leader = leaderOf(world);
  const others = otherVoters(world, leader);
  if (!hasMajorityWithout(world, 1)) return;
  const [first] = others;
  if (first === undefined) return;
  yield* checkNoDisruption(world, first, `${first.nodeId} does not hear the leader`, [[leader.number, first.number]]);
  const inboundLinks = world.hosts.filter((host) => host !== first).map((host): Link => [host.number, first.number]);
  yield* checkNoDisruption(world, first, `${first.nodeId} receives no messages`, inboundLinks);
  yield* checkLeadershipTransfer(world, workload);
  yield* waitForConvergence(world);
  yield* checkFailover(world, workload, 'its disk stalls', (host) => {
    host.disk.stalledUntilMs = world.queue.nowMs + STALL_MS;
    return () => {};
  });
  yield* waitForConvergence(world);
  yield* checkFailover(world, workload, 'it is isolated', (host) => isolate(world, host));
  yield* waitForConvergence(world);
}

type Link = readonly [number, number];

function leaderOf(world: World): Host {
  const { leader } = world;
  if (leader === null) throw new SafetyBroken('Calm', 'a healthy cluster has no leader');
  return leader;
}

const otherVoters = (world: World, leader: Host): readonly Host[] => voters(world).filter((host) => host !== leader);

function voters(world: World): readonly Host[] {
  const members = leaderOf(world).process?.core.voters.incoming ?? [];
  return world.hosts.filter(({ member }) => members.includes(member));
}

function hasMajorityWithout(world: World, count: number): boolean {
  const all = leaderOf(world).process?.core.voters.incoming.length ?? 0;
  return (voters(world).length - count) * 2 > all;
}

function* checkNoDisruption(
  world: World,
  host: Host,
  faultLabel: string,
  links: readonly Link[],
): Generator<void, void> {
  const leader = leaderOf(world);
  const term = leader.process?.core.role.context.term;
  for (const [from, to] of links) world.network.block(from, to);
  yield* waitFor(world, FAULT_MS);
  for (const [from, to] of links) world.network.open(from, to);
  yield* waitFor(world, RECOVERY_MS);
  const now = leaderOf(world);
  const termNow = now.process?.core.role.context.term;
  if (now === leader && termNow === term && host.process?.core.role.context.term === term) return;
  throw new SafetyBroken(
    'Calm',
    `while ${faultLabel}, ${leader.nodeId} in term ${term} made way for ${now.nodeId} in ${termNow}`,
  );
}

function* checkLeadershipTransfer(world: World, workload: Workload): Generator<void, void> {
  const leader = leaderOf(world);
  const [target] = otherVoters(world, leader);
  if (target === undefined) return;
  let outcome = '';
  for (let count = 0; count < 5; count += 1) workload.propose(leader);
  leader.process?.transfer(target.nodeId, (result) => {
    outcome = result.kind === 'refused' ? result.reason : result.kind;
  });
  yield* waitUntil(
    world,
    FAILOVER_MS_MAX,
    () => (outcome === '' ? 'no outcome' : null),
    'has not finished a leadership transfer',
  );
  if (outcome === 'done') return;
  throw new SafetyBroken('Calm', `leadership does not go from ${leader.nodeId} to ${target.nodeId}: ${outcome}`);
}

function* checkFailover(
  world: World,
  workload: Workload,
  faultLabel: string,
  inject: (leader: Host) => () => void,
): Generator<void, void> {
  const leader = leaderOf(world);
  const undo = inject(leader);
  workload.propose(leader);
  const pendingReason = (): string | null => {
    const others = world.hosts.filter((host) => host !== leader && host.process !== null);
    const another = others.some((host) => host.process !== null && roleOf(host.process.core.role) === 'leader');
    return another ? null : `${leader.nodeId} is still the leader although ${faultLabel}`;
  };
  yield* waitUntil(world, FAILOVER_MS_MAX, pendingReason, 'has no other leader', 'Calm');
  yield* waitFor(world, RECOVERY_MS);
  const stillLeads = leader.process !== null && roleOf(leader.process.core.role) === 'leader';
  undo();
  leader.disk.stalledUntilMs = 0;
  if (!stillLeads) return;
  throw new SafetyBroken('Calm', `${leader.nodeId} still leads alongside a new leader although ${faultLabel}`);
}

function isolate(world: World, host: Host): () => void {
  const links = world.hosts
    .filter((other) => other !== host)
    .flatMap((other): Link[] => [
      [host.number, other.number],
      [other.number, host.number],
    ]);
  for (const [from, to] of links) world.network.block(from, to);
  return () => {
    for (const [from, to] of links) world.network.open(from, to);
  };
}
