import type { MembershipChange } from '../../../src/raft/ports.ts';
import { type InstanceId, type Member, type NodeId, type NonVoterKind, SENDER_NODE } from '../../../src/raft/types.ts';
import {
  createCluster,
  deliver,
  expireElectionTimer,
  flushDisk,
  getNode,
  membersNamed,
  partition,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tick,
  tickAll,
} from '../cluster/cluster.ts';
import { compactThrough, loseLogAfter } from '../cluster/disk.ts';
import { formatMemberId } from '../cluster/format.ts';
import { crashNode, createNode, startNode, type TestNode, wipeNode } from '../cluster/node.ts';
import { formatLogs, formatMembers, formatRoles } from './format-state.ts';

/** The commands of golden scripts, and the state that they operate on. */

export interface ScriptState {
  cluster: TestCluster;
  /** The id of the last proposal, read, membership change or transfer. */
  lastRequestId: number;
}

type CommandHandler = (state: ScriptState, ...words: string[]) => unknown;

const splitWords = (list: string): string[] => list.trim().split(/\s+/);

function setUpCluster(state: ScriptState, list: string): void {
  let kind: Member['kind'] = 'voter';
  const members: Member[] = [];
  for (const word of splitWords(list)) {
    if (word === 'learner' || word === SENDER_NODE) kind = word;
    else {
      members.push(...membersNamed(kind, word));
      kind = 'voter';
    }
  }
  state.cluster = createCluster({ members });
  // Start the election timers of all nodes.
  tickAll(state.cluster, 0);
}

/** Restarts a node with the given log, written as the terms of its entries as in the figures of the paper. */
function setLog(state: ScriptState, name: string, list: string): void {
  const node = getNode(state.cluster, name);
  const terms = splitWords(list).map(Number);
  node.disk.entries = terms.map((term, at) => ({ index: at + 1, term, kind: 'events', data: `${term}.${at + 1}` }));
  node.disk.hardState = { term: terms.at(-1) ?? 0, votedFor: null };
  startNode(node);
}

function setTerm(state: ScriptState, name: string, value: string): void {
  const node = getNode(state.cluster, name);
  node.disk.hardState = { term: Number(value), votedFor: null };
  startNode(node);
}

function propose(state: ScriptState, name: string, list: string): void {
  const proposals = splitWords(list).map((data) => ({
    proposalId: ++state.lastRequestId,
    kind: 'events' as const,
    data,
  }));
  stepNode(state.cluster, getNode(state.cluster, name), { type: 'propose', proposals });
}

function proposeLong(state: ScriptState, name: string, bytes: string): void {
  propose(state, name, 'x'.repeat(Number(bytes)));
}

function tickNodes({ cluster }: ScriptState, ms: string, names: string): void {
  for (const name of splitWords(names)) tick(cluster, getNode(cluster, name), Number(ms));
}

function electNode({ cluster }: ScriptState, name: string): void {
  expireElectionTimer(cluster, getNode(cluster, name));
  runUntilIdle(cluster);
}

function change(state: ScriptState, name: string, request: MembershipChange): void {
  const changeId = ++state.lastRequestId;
  stepNode(state.cluster, getNode(state.cluster, name), { type: 'change-members', changeId, change: request });
}

function add(state: ScriptState, name: string, kind: string, added: string): void {
  const [nodeId, instance] = (state.cluster.nodes.get(added)?.id ?? `${added}/i1`).split('/');
  const member = {
    nodeId: nodeId as NodeId,
    instance: instance as InstanceId,
    kind: kind as NonVoterKind,
  };
  change(state, name, { type: 'add', member });
}

const on = (act: (cluster: TestCluster, node: TestNode) => unknown): CommandHandler => {
  return (state, name) => void act(state.cluster, getNode(state.cluster, name));
};

const between = (from: string, to: string) => (message: { readonly from: string; readonly to: string }) =>
  formatMemberId(message.from).split('/')[0] === from && formatMemberId(message.to).split('/')[0] === to;

function lose(state: ScriptState, from: string, to: string): void {
  const matches = between(from, to);
  for (const message of state.cluster.inFlight.filter(matches)) state.cluster.events.push({ kind: 'lost', message });
  state.cluster.inFlight = state.cluster.inFlight.filter((message) => !matches(message));
}

function compact(state: ScriptState, name: string, index: string): void {
  const node = getNode(state.cluster, name);
  const compacted = compactThrough(node.disk, Number(index));
  stepNode(state.cluster, node, { type: 'compacted', index: Number(index), term: compacted });
}

export const SCRIPT_COMMANDS: readonly (readonly [RegExp, CommandHandler])[] = [
  [/^cluster of (.+)$/, setUpCluster],
  [/^empty node (\S+)$/, addEmptyNode],
  [/^log of (\S+): (.+)$/, setLog],
  [/^(\S+) starts in term (\d+)$/, setTerm],
  [/^(\S+) knows feature level (\d+)$/, setFeatureLevel],
  [/^(\S+) times out$/, on(expireElectionTimer)],
  [/^(\d+) ms pass on (.+)$/, tickNodes],
  [/^(\d+) ms pass$/, ({ cluster }, ms) => runFor(cluster, Number(ms))],
  [/^(\S+) is elected$/, electNode],
  [/^all settles$/, ({ cluster }) => runUntilIdle(cluster)],
  [/^messages from (\S+) to (\S+) arrive$/, ({ cluster }, from, to) => void deliver(cluster, between(from, to))],
  [/^messages from (\S+) to (\S+) are lost$/, lose],
  [/^what is in flight is lost$/, loseAll],
  [/^messages arrive$/, ({ cluster }) => void deliver(cluster)],
  [/^(\S+) is parted from (.+)$/, ({ cluster }, one, others) => partition(cluster, [one], splitWords(others))],
  [
    /^(.+) are parted from (.+)$/,
    ({ cluster }, some, others) => partition(cluster, splitWords(some), splitWords(others)),
  ],
  [/^nothing from (\S+) reaches (.+)$/, blockOneWay],
  [/^the network heals$/, ({ cluster }) => cluster.blockedLinks.clear()],
  [/^the disk of (\S+) stalls$/, on((_, node) => stall(node, true))],
  [/^the disk of (\S+) writes$/, on(flushDisk)],
  [/^the disk of (\S+) is well again$/, on((_, node) => stall(node, false))],
  [/^(\S+) crashes$/, on((_, node) => crashNode(node))],
  [/^(\S+) restarts$/, on((cluster, node) => restart(cluster, node))],
  [
    /^(\S+) loses its log after (\d+)$/,
    ({ cluster }, name, at) => loseLogAfter(getNode(cluster, name).disk, Number(at)),
  ],
  [/^(\S+) restarts, and its guard file knows of more$/, on((cluster, node) => restart(cluster, node, true))],
  [/^(\S+) is wiped and starts empty$/, on(startEmpty)],
  [/^(\S+) is asked to write (\d+) bytes$/, proposeLong],
  [/^(\S+) is asked to write (.+)$/, propose],
  [/^(\S+) is asked to read$/, read],
  [/^(\S+) is asked to add (learner|worker) (\S+)$/, add],
  [
    /^(\S+) is asked to promote (\S+)$/,
    (state, name, to) => change(state, name, { type: 'promote', nodeId: to as NodeId }),
  ],
  [
    /^(\S+) is asked to remove (\S+)$/,
    (state, name, to) => change(state, name, { type: 'remove', nodeId: to as NodeId }),
  ],
  [/^(\S+) is asked to hand over to (\S+)$/, transfer],
  [/^(\S+) compacts its log through (\d+)$/, compact],
  [/^snapshots have (\d+) bytes$/, setSnapshotBytes],
  [/^the next piece is garbled on its way$/, corruptNextChunk],
];

/** Read-only commands, with the function that prints each one's output. */
export const SHOW_COMMANDS: Readonly<Record<string, (cluster: TestCluster) => readonly string[]>> = {
  'show logs': formatLogs,
  'show roles': formatRoles,
  'show members': formatMembers,
};

function setFeatureLevel(state: ScriptState, name: string, level: string): void {
  const node = getNode(state.cluster, name);
  node.featureLevel = Number(level);
  startNode(node);
}

function stall(node: TestNode, stalls: boolean): void {
  node.isDiskStalled = stalls;
}

/** Restarts a node and gives it its first tick. */
function restart(cluster: TestCluster, node: TestNode, guardKnowsMore = false): void {
  startNode(node, guardKnowsMore);
  tick(cluster, node, 0);
}

function startEmpty(cluster: TestCluster, node: TestNode): void {
  wipeNode(node);
  restart(cluster, node);
}

function addEmptyNode({ cluster }: ScriptState, name: string): void {
  cluster.nodes.set(name, createNode(name, { members: [] }));
  tick(cluster, getNode(cluster, name), 0);
}

function loseAll({ cluster }: ScriptState): void {
  for (const message of cluster.inFlight) cluster.events.push({ kind: 'lost', message });
  cluster.inFlight = [];
}

function setSnapshotBytes({ cluster }: ScriptState, bytes: string): void {
  cluster.snapshotBytes = Number(bytes);
}

function corruptNextChunk({ cluster }: ScriptState): void {
  cluster.chunksToCorrupt += 1;
}

function blockOneWay({ cluster }: ScriptState, from: string, others: string): void {
  for (const to of splitWords(others)) cluster.blockedLinks.add(`${from}>${to}`);
}

function read(state: ScriptState, name: string): void {
  stepNode(state.cluster, getNode(state.cluster, name), { type: 'read', readIds: [++state.lastRequestId] });
}

function transfer(state: ScriptState, name: string, to: string): void {
  const transferId = ++state.lastRequestId;
  stepNode(state.cluster, getNode(state.cluster, name), { type: 'transfer', transferId, to: to as NodeId });
}
