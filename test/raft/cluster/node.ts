import { createRaftCore, type RaftCore } from '../../../src/raft/core.ts';
import type { Effect, RaftTimings } from '../../../src/raft/ports.ts';
import { type Configuration, type InstanceId, type MemberId, memberId, type NodeId } from '../../../src/raft/types.ts';
import { emptyDisk, loadInitialState, type TestDisk } from './disk.ts';

/** The production defaults. */
export const TIMINGS: RaftTimings = { heartbeatMs: 80, electionTimeoutMinMs: 400, electionTimeoutMaxMs: 800 };

export type DiskWork = Extract<Effect, { type: 'persist' | 'write-snapshot' | 'install-snapshot' }>;

export interface TestNode {
  readonly name: string;
  /** Changes when the disk is wiped. */
  id: MemberId;
  disk: TestDisk;
  /** Null while the node is down. */
  core: RaftCore | null;
  /** The node's own clock. */
  monotonicMs: number;
  random: number;
  /** Pending disk writes, in order. */
  diskWork: DiskWork[];
  isDiskStalled: boolean;
  /** How often the node has started. Each start creates a new core. */
  starts: number;
  featureLevel: number;
  oldestLevel?: number;
}

export const memberOf = (name: string, instance = 1): MemberId =>
  memberId(name as NodeId, `i${instance}` as InstanceId);

export function createNode(name: string, configuration: Configuration): TestNode {
  const node: TestNode = {
    name,
    id: memberOf(name),
    disk: emptyDisk(configuration),
    core: null,
    monotonicMs: 0,
    random: 0.5,
    diskWork: [],
    isDiskStalled: false,
    starts: 0,
    featureLevel: 1,
  };
  startNode(node);
  return node;
}

/** Starts a node from its disk. `recovering` means that the guard file shows that the log has lost entries. */
export function startNode(node: TestNode, recovering = false, timings = TIMINGS): void {
  node.starts += 1;
  const start = loadInitialState(node.disk, node.id, recovering, node.featureLevel);
  node.core = createRaftCore({ ...start, oldestLevel: node.oldestLevel ?? 1 }, timings);
}

export function crashNode(node: TestNode): void {
  node.core = null;
  node.diskWork = [];
}

/** Gives the node an empty data directory and a new instance id. */
export function wipeNode(node: TestNode): void {
  crashNode(node);
  const [, instance = 'i1'] = node.id.split('/');
  node.id = memberOf(node.name, Number(instance.slice(1)) + 1);
  node.disk = emptyDisk({ members: [] });
}

export function coreOf(node: TestNode): RaftCore {
  if (node.core === null) throw new Error(`${node.name} is not running`);
  return node.core;
}
