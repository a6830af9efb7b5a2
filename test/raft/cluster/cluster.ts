import assert from 'node:assert/strict';
import type { Message } from '../../../src/raft/messages.ts';
import type { Effect, Input } from '../../../src/raft/ports.ts';
import { step } from '../../../src/raft/step.ts';
import type { Configuration, Member, NodeId } from '../../../src/raft/types.ts';
import { installSnapshot, writeLog } from './disk.ts';
import { coreOf, createNode, type DiskWork, memberOf, type TestNode } from './node.ts';
import { checkCommitted, checkSafety, checkVote, createSafetyState, type SafetyState } from './safety.ts';

/**
 * A deterministic test cluster: several Raft cores with their disks, and a network that delivers only on request.
 * Nothing happens on its own, so a test can inject anything between two steps. The safety properties of paper Figure 3
 * are checked after every step.
 */
export interface TestCluster {
  readonly nodes: Map<string, TestNode>;
  /** Messages that were sent and not yet delivered, oldest first. */
  inFlight: Message[];
  /** Partitioned links, each as `from>to`. */
  readonly blockedLinks: Set<string>;
  readonly safety: SafetyState;
  /** All effects and messages so far, oldest first. */
  events: ClusterEvent[];
  snapshotBytes: number;
  /** Counter that gives each snapshot a unique id. */
  snapshotCount: number;
  /** How many of the next snapshot chunks to corrupt in transit. */
  chunksToCorrupt: number;
}

export type ClusterEvent =
  | { readonly kind: 'effect'; readonly node: string; readonly effect: Effect }
  | { readonly kind: 'sent' | 'lost'; readonly message: Message };

export const membersNamed = (kind: Member['kind'], ...names: readonly string[]): Member[] =>
  names.map((name) => ({ nodeId: name as NodeId, instance: memberOf(name).split('/')[1] as Member['instance'], kind }));

export const votersNamed = (...names: readonly string[]): Configuration => ({
  members: membersNamed('voter', ...names),
});

const RANDOMS = [0.5, 0.7, 0.9, 0.3, 0.1];

export function createCluster(configuration: Configuration): TestCluster {
  const nodes = configuration.members.map(({ nodeId }, at) => {
    const node = createNode(nodeId, configuration);
    // Each node gets a different election timeout, so that nodes do not campaign simultaneously.
    node.random = RANDOMS[at % RANDOMS.length] ?? 0;
    return [nodeId as string, node] as const;
  });
  return {
    nodes: new Map(nodes),
    inFlight: [],
    blockedLinks: new Set(),
    safety: createSafetyState(),
    events: [],
    snapshotBytes: 100,
    snapshotCount: 0,
    chunksToCorrupt: 0,
  };
}

export function getNode(cluster: TestCluster, name: string): TestNode {
  const node = cluster.nodes.get(name);
  if (node === undefined) throw new Error(`no node is called ${name}`);
  return node;
}

const nodeOf = (cluster: TestCluster, id: string): TestNode | undefined =>
  [...cluster.nodes.values()].find((node) => node.id === id);

/** Steps a node with the given inputs, and with any inputs that its effects produce immediately. */
export function stepNode(cluster: TestCluster, node: TestNode, ...inputs: readonly Input[]): readonly Effect[] {
  const effects = step(coreOf(node), inputs);
  checkSafety(cluster.safety, node);
  const completions: Input[] = [];
  for (const effect of effects) {
    if (effect.type === 'send') effect.messages.forEach((message) => void send(cluster, message));
    else {
      cluster.events.push({ kind: 'effect', node: node.name, effect });
      completions.push(...executeEffect(cluster, node, effect));
    }
  }
  return completions.length === 0 ? effects : [...effects, ...stepNode(cluster, node, ...completions)];
}

function send(cluster: TestCluster, message: Message): void {
  checkVote(cluster.safety, message);
  const isCorrupt = message.type === 'snapshot-chunk' && cluster.chunksToCorrupt > 0;
  if (isCorrupt) cluster.chunksToCorrupt -= 1;
  const outgoing = isCorrupt ? { ...message, checksum: message.checksum + 1 } : message;
  cluster.inFlight.push(outgoing);
  cluster.events.push({ kind: 'sent', message: outgoing });
}

function executeEffect(cluster: TestCluster, node: TestNode, effect: Effect): Input[] {
  const { disk } = node;
  switch (effect.type) {
    case 'persist':
    case 'write-snapshot':
    case 'install-snapshot':
      node.diskWork.push(effect);
      return [];
    case 'committed':
      checkCommitted(cluster.safety, node, disk.appliedIndex + 1, effect.index);
      disk.appliedIndex = effect.index;
      return [{ type: 'applied', index: effect.index }];
    case 'make-snapshot':
      disk.snapshot = makeSnapshot(cluster, node);
      return [{ type: 'snapshot-made', head: disk.snapshot }];
    case 'read-snapshot': {
      const { to, snapshotId, offset, maxBytes } = effect;
      const data = disk.snapshot?.snapshotId === snapshotId ? new Uint8Array(maxBytes) : null;
      return [{ type: 'snapshot-read', to, snapshotId, offset, piece: data && { data, checksum: CHECKSUM } }];
    }
    default:
      return [];
  }
}

/** The checksum of every intact snapshot chunk. A corrupt chunk has a different one. */
const CHECKSUM = 7;

function makeSnapshot(cluster: TestCluster, { name, disk, core }: TestNode) {
  const { appliedIndex: index, base, entries } = disk;
  assert.ok(core !== null);
  const term = index === base.index ? base.term : (entries[index - base.index - 1]?.term ?? 0);
  cluster.snapshotCount += 1;
  return { snapshotId: `${name}-${index}-${cluster.snapshotCount}`, index, term, bytes: cluster.snapshotBytes };
}

/** Completes a node's pending disk writes and reports them to its core. Returns whether there were any. */
export function flushDisk(cluster: TestCluster, node: TestNode): boolean {
  const work = node.diskWork.splice(0);
  if (work.length === 0 || node.core === null) return false;
  stepNode(cluster, node, ...work.map((one) => completeWrite(node, one)));
  return true;
}

function completeWrite({ disk }: TestNode, work: DiskWork): Input {
  switch (work.type) {
    case 'persist':
      writeLog(disk, work);
      return { type: 'persisted', persistId: work.persistId };
    case 'write-snapshot': {
      const { snapshotId } = work.head;
      if (work.offset === 0 || disk.partialSnapshot?.snapshotId !== snapshotId)
        disk.partialSnapshot = { snapshotId, bytes: 0 };
      const isValid = work.checksum === CHECKSUM && work.offset === disk.partialSnapshot.bytes;
      if (isValid) disk.partialSnapshot.bytes += work.data.length;
      return { type: 'snapshot-written', snapshotId, offset: disk.partialSnapshot.bytes };
    }
    case 'install-snapshot':
      installSnapshot(disk, work.head);
      return { type: 'snapshot-installed', snapshotId: work.head.snapshotId };
  }
}

/** Delivers the in-flight messages that pass the filter, one per step. Returns whether there were any. */
export function deliver(cluster: TestCluster, filter: (message: Message) => boolean = () => true): boolean {
  const now = cluster.inFlight.filter(filter);
  cluster.inFlight = cluster.inFlight.filter((message) => !filter(message));
  for (const message of now) {
    const from = message.from.split('/')[0] ?? '';
    const to = nodeOf(cluster, message.to);
    if (to === undefined || to.core === null || cluster.blockedLinks.has(`${from}>${to.name}`)) {
      cluster.events.push({ kind: 'lost', message });
    } else stepNode(cluster, to, { type: 'receive', messages: [message] });
  }
  return now.length > 0;
}

/** A cluster that is still busy after this many rounds of delivery and disk writes is assumed to be in a livelock. */
const ROUNDS_MAX = 1_000;

export function runUntilIdle(cluster: TestCluster): void {
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const wrote = [...cluster.nodes.values()].filter((node) => !node.isDiskStalled && flushDisk(cluster, node));
    if (!deliver(cluster) && wrote.length === 0) return;
  }
  throw new Error(`not settled after ${ROUNDS_MAX} rounds`);
}

export function tick(cluster: TestCluster, node: TestNode, passedMs: number): void {
  node.monotonicMs += passedMs;
  stepNode(cluster, node, { type: 'tick', monotonicMs: node.monotonicMs, random: node.random });
}

/** Advances the clocks of all nodes by `passedMs`, with one tick on each running node. */
export function tickAll(cluster: TestCluster, passedMs: number): void {
  for (const node of cluster.nodes.values()) {
    if (node.core !== null) tick(cluster, node, passedMs);
    else node.monotonicMs += passedMs;
  }
}

/** Advances the clocks in steps of `stepMs`, and runs the cluster until it is idle after each step. */
export function runFor(cluster: TestCluster, passedMs: number, stepMs = 20): void {
  for (let passed = 0; passed < passedMs; passed += stepMs) {
    tickAll(cluster, stepMs);
    runUntilIdle(cluster);
  }
}

/** Advances only this node's clock, to its election deadline. */
export function expireElectionTimer(cluster: TestCluster, node: TestNode): void {
  const core = coreOf(node);
  if (!core.hasTicked) tick(cluster, node, 0);
  tick(cluster, node, Math.max(0, (core.electionDueAtMs ?? 0) - node.monotonicMs));
}

export function elect(cluster: TestCluster, name: string): void {
  expireElectionTimer(cluster, getNode(cluster, name));
  runUntilIdle(cluster);
  assert.equal(currentRole(cluster, name), 'leader');
}

export const currentRole = (cluster: TestCluster, name: string): string =>
  coreOf(getNode(cluster, name)).role.value as string;

export function partition(cluster: TestCluster, ...sides: readonly (readonly string[])[]): void {
  for (const side of sides) {
    for (const from of side) {
      for (const other of sides) {
        if (other !== side) for (const to of other) cluster.blockedLinks.add(`${from}>${to}`);
      }
    }
  }
}
