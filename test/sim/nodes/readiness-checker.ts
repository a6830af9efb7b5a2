import type { Random } from '../../../src/sim/random.ts';
import { assertRule } from '../checks/rule.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';

/**
 * Readiness checker: a node that reports ready must have applied all entries that were committed when it started or
 * resumed, and must have had a recent response from a leader. Leader contact is derived from the status that both nodes
 * report about each other, not from the node's own conclusion.
 */

const POLL_INTERVAL_MS = 250;
/** A node that was paused for longer than this must catch up, as after a restart. */
const LONG_PAUSE_MS = 7_000;
/** Allows for the time that a node needs to detect an unresponsive leader, and for clock drift. */
const NO_LEADER_CONTACT_MS_MAX = 8_000;

/** The share of runs in which nodes occasionally cannot send but can still receive. */
const MUTE_SHARE = 0.3;
const MUTE_INTERVAL_MS_MAX = 8_000;
const MUTE_MS_MIN = 10_000;
const MUTE_MS_MAX = 16_000;

interface TrackedNode {
  readonly incarnation: number;
  /** The commit index when the node started or resumed. */
  committed: number;
  /** The last time at which a leader responded to the node, or at which the node was paused or not ready. */
  leaderContactAtMs: number;
  /** The pause that the last poll found. Two polls saw the same pause only if `resumeCount` is the same. */
  pause: { readonly sinceMs: number; readonly resumeCount: number } | null;
}

export function watchReadiness(world: NodeWorld): void {
  const trackedNodes = new Map<NodeHost, TrackedNode>();
  let committed = 0;
  const poll = (): void => {
    for (const host of world.hosts) world.check(() => checkNode(host));
    committed = world.committed.index;
    world.queue.after(POLL_INTERVAL_MS, poll);
  };
  world.queue.after(POLL_INTERVAL_MS, poll);

  function checkNode(host: NodeHost): void {
    const { nodeId, process, incarnation, isPaused, resumeCount } = host;
    const { nowMs } = world.queue;
    let tracked = trackedNodes.get(host);
    if (process === null) return;
    if (tracked?.incarnation !== incarnation) {
      tracked = { incarnation, committed, leaderContactAtMs: nowMs, pause: null };
      trackedNodes.set(host, tracked);
    }
    if (isPaused || tracked.pause !== null) {
      // The node detects a long pause only in its next turn, so this poll does not check it.
      if (tracked.pause !== null && tracked.pause.resumeCount !== resumeCount) {
        if (nowMs - tracked.pause.sinceMs > LONG_PAUSE_MS) tracked.committed = committed;
        tracked.pause = null;
      }
      if (isPaused) tracked.pause ??= { sinceMs: nowMs, resumeCount };
      tracked.leaderContactAtMs = nowMs;
      return;
    }
    const isReady = process.node.health().ready;
    tracked.leaderContactAtMs = isReady ? Math.max(tracked.leaderContactAtMs, leaderContactAtMs(world, host)) : nowMs;
    if (!isReady) return;
    const { appliedIndex } = process.projection;
    const { committed: needed } = tracked;
    const silentMs = Math.round(nowMs - tracked.leaderContactAtMs);
    const label = `${nodeId} is ready`;
    assertRule(
      appliedIndex >= needed,
      'Ready Means Useful',
      () => `${label} with ${appliedIndex} of ${needed} entries`,
    );
    assertRule(
      silentMs < NO_LEADER_CONTACT_MS_MAX,
      'Ready Means Useful',
      () => `${label}, and no leader has responded to it for ${silentMs} ms`,
    );
  }
}

/** Occasionally blocks one node's outgoing messages for a while, as when a NATS server denies all of its publishes. */
export function scheduleOutboundPartitions(world: NodeWorld, random: Random, isStopped: () => boolean): void {
  const { network, queue, hosts } = world;
  if (!random.chance(MUTE_SHARE)) return;
  const mute = (): void => {
    if (isStopped()) return;
    const host = random.pick(hosts);
    const others = hosts.filter((other) => other !== host);
    for (const { number } of others) network.block(host.number, number);
    world.note(host, 'silent', 0, 0);
    queue.after(random.between(MUTE_MS_MIN, MUTE_MS_MAX), () => {
      if (isStopped()) return;
      for (const { number } of others) network.open(host.number, number);
      queue.after(random.next() * MUTE_INTERVAL_MS_MAX, mute);
    });
  };
  queue.after(random.next() * MUTE_INTERVAL_MS_MAX, mute);
}

/** The last time at which the host was the leader or in two-way contact with one, according to both nodes' status. */
function leaderContactAtMs({ hosts, queue, readAnsweredAtMs }: NodeWorld, host: NodeHost): number {
  if (host.process?.role === 'leader') return queue.nowMs;
  const silentMs = hosts.map((leader) => {
    const peerStatus = peerStatusOf(leader, host);
    // A new leader measures contact from its election until the peer has acknowledged an entry.
    if (leader.process?.role !== 'leader' || !peerStatus?.matchIndex) return Number.POSITIVE_INFINITY;
    return Math.max(peerStatus.lagMs ?? 0, peerStatusOf(host, leader)?.lagMs ?? Number.POSITIVE_INFINITY);
  });
  // The status misses a contact that lasts only a moment.
  return Math.max(queue.nowMs - Math.min(...silentMs), readAnsweredAtMs.get(host) ?? Number.NEGATIVE_INFINITY);
}

const peerStatusOf = ({ process }: NodeHost, { nodeId, instance }: NodeHost) =>
  process?.node.status().members.find((one) => one.nodeId === nodeId && one.instance === instance);
