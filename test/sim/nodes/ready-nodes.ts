import type { Random } from '../../../src/sim/random.ts';
import { holds } from '../checks/rule.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';

/**
 * Checks what nodes say about themselves: one that is ready has applied what was committed when it came back, and a
 * leader has answered it lately. Whether one does is judged by what both say of each other, and not by what the node
 * concludes from that.
 */

const LOOK_EVERY_MS = 250;
/** A node that stood still for longer has to catch up, as after a restart. */
const AWAY_MS = 7_000;
/** Some time passes until a node knows that a leader is silent, and clocks have different speeds. */
const UNANSWERED_MS_MAX = 8_000;

/** In this share of the runs, nodes fall silent now and then, and go on hearing the others. */
const WITH_SILENCE = 0.3;
const SILENT_EVERY_MS_MAX = 8_000;
const SILENT_MS_MIN = 10_000;
const SILENT_MS_MAX = 16_000;

interface Known {
  readonly incarnation: number;
  /** The last entry that was committed when the node came back. */
  committed: number;
  /** The last time at which a leader answered the node, or the node was not ready or stood still. */
  answeredAtMs: number;
  /** The pause that the last poll found. Two polls saw the same pause only if `resumeCount` is the same. */
  pause: { readonly sinceMs: number; readonly resumeCount: number } | null;
}

export function watchReadiness(world: NodeWorld): void {
  const known = new Map<NodeHost, Known>();
  let committed = 0;
  const look = (): void => {
    for (const host of world.hosts) world.check(() => judge(host));
    committed = world.committed.index;
    world.queue.after(LOOK_EVERY_MS, look);
  };
  world.queue.after(LOOK_EVERY_MS, look);

  function judge(host: NodeHost): void {
    const { nodeId, process, incarnation, isPaused, resumeCount } = host;
    const { nowMs } = world.queue;
    let its = known.get(host);
    if (process === null) return;
    if (its?.incarnation !== incarnation) {
      its = { incarnation, committed, answeredAtMs: nowMs, pause: null };
      known.set(host, its);
    }
    if (isPaused || its.pause !== null) {
      // The node detects a long pause only in its next turn, so this poll does not check it.
      if (its.pause !== null && its.pause.resumeCount !== resumeCount) {
        if (nowMs - its.pause.sinceMs > AWAY_MS) its.committed = committed;
        its.pause = null;
      }
      if (isPaused) its.pause ??= { sinceMs: nowMs, resumeCount };
      its.answeredAtMs = nowMs;
      return;
    }
    const isReady = process.node.health().ready;
    its.answeredAtMs = isReady ? Math.max(its.answeredAtMs, answeredAtMs(world, host)) : nowMs;
    if (!isReady) return;
    const { appliedIndex } = process.projection;
    const { committed: needed } = its;
    const silentMs = Math.round(nowMs - its.answeredAtMs);
    const said = `${nodeId} is ready`;
    holds(appliedIndex >= needed, 'Ready Means Useful', () => `${said} with ${appliedIndex} of ${needed} entries`);
    holds(
      silentMs < UNANSWERED_MS_MAX,
      'Ready Means Useful',
      () => `${said}, and no leader has answered it for ${silentMs} ms`,
    );
  }
}

/** Nobody hears one of the nodes for a while, as when a NATS server lets it publish nothing. */
export function silenceNodes(world: NodeWorld, random: Random, isOver: () => boolean): void {
  const { network, queue, hosts } = world;
  if (!random.chance(WITH_SILENCE)) return;
  const silence = (): void => {
    if (isOver()) return;
    const host = random.pick(hosts);
    const others = hosts.filter((other) => other !== host);
    for (const { number } of others) network.block(host.number, number);
    world.note(host, 'silent', 0, 0);
    queue.after(random.between(SILENT_MS_MIN, SILENT_MS_MAX), () => {
      if (isOver()) return;
      for (const { number } of others) network.open(host.number, number);
      queue.after(random.next() * SILENT_EVERY_MS_MAX, silence);
    });
  };
  queue.after(random.next() * SILENT_EVERY_MS_MAX, silence);
}

/** When it led, or it last heard a leader that heard it as well, by what both say. */
function answeredAtMs({ hosts, queue }: NodeWorld, host: NodeHost): number {
  if (host.process?.role === 'leader') return queue.nowMs;
  const silentMs = hosts.map((leader) => {
    const heard = sightingOf(leader, host);
    // A new leader counts from its election, until it has got an entry acknowledged.
    if (leader.process?.role !== 'leader' || !heard?.matchIndex) return Number.POSITIVE_INFINITY;
    return Math.max(heard.lagMs ?? 0, sightingOf(host, leader)?.lagMs ?? Number.POSITIVE_INFINITY);
  });
  return queue.nowMs - Math.min(...silentMs);
}

const sightingOf = ({ process }: NodeHost, { nodeId, instance }: NodeHost) =>
  process?.node.status().members.find((one) => one.nodeId === nodeId && one.instance === instance);
