import type { Message, MessageBody, MessageOf, MessageType } from '../../../src/raft/messages.ts';
import type { Effect, Proposal } from '../../../src/raft/ports.ts';
import type { Entry, MemberId } from '../../../src/raft/types.ts';
import { flushDisk, getNode, stepNode, type TestCluster } from './cluster.ts';
import { memberOf, startNode, type TestNode } from './node.ts';

/** Helpers for testing a single node: the test injects the messages of the other members and inspects the responses. */

/** Removes a node's outgoing messages from the network and returns them. */
export function takeSent(cluster: TestCluster, name: string): Message[] {
  const from = getNode(cluster, name).id;
  const sent = cluster.inFlight.filter((message) => message.from === from);
  cluster.inFlight = cluster.inFlight.filter((message) => message.from !== from);
  return sent;
}

/**
 * Injects a message from another member, completes the resulting disk writes, and returns the node's outgoing messages.
 */
export function inject(
  cluster: TestCluster,
  to: string,
  from: string | MemberId,
  term: number,
  body: MessageBody,
): Message[] {
  const node = getNode(cluster, to);
  injectWithoutFlush(cluster, node, from, term, body);
  while (!node.isDiskStalled && flushDisk(cluster, node));
  return takeSent(cluster, to);
}

/** Injects a message without completing disk writes, and returns the effects of that step. */
export function injectWithoutFlush(
  cluster: TestCluster,
  node: TestNode,
  from: string | MemberId,
  term: number,
  body: MessageBody,
): readonly Effect[] {
  const sender = from.includes('/') ? (from as MemberId) : memberOf(from);
  return stepNode(cluster, node, { type: 'receive', messages: [{ from: sender, to: node.id, term, ...body }] });
}

export const ofType = <T extends MessageType>(messages: readonly Message[], type: T): MessageOf<T>[] =>
  messages.filter((message): message is MessageOf<T> => message.type === type);

/** Builds log entries from their terms, as in the figures of the paper. */
const entriesOf = (terms: readonly number[], fromIndex = 1): Entry[] =>
  terms.map((term, at) => ({ index: fromIndex + at, term, kind: 'events', data: `${term}.${fromIndex + at}` }));

/** Restarts a node with this log on its disk. */
export function restartWithLog(
  cluster: TestCluster,
  name: string,
  terms: readonly number[],
  term = terms.at(-1) ?? 0,
  votedFor: MemberId | null = null,
): TestNode {
  const node = getNode(cluster, name);
  node.disk.entries = entriesOf(terms);
  node.disk.hardState = { term, votedFor };
  startNode(node);
  return node;
}

export const termsOf = (node: TestNode): number[] => node.disk.entries.map(({ term }) => term);

let lastProposalId = 0;
export const proposals = (...data: readonly string[]): { type: 'propose'; proposals: Proposal[] } => ({
  type: 'propose',
  proposals: data.map((one) => ({ proposalId: ++lastProposalId, kind: 'events', data: one })),
});

export const append = (
  prevIndex: number,
  prevTerm: number,
  terms: readonly number[],
  commitIndex = 0,
): Extract<MessageBody, { readonly type: 'append' }> => ({
  type: 'append',
  prevIndex,
  prevTerm,
  entries: entriesOf(terms, prevIndex + 1),
  commitIndex,
});

export const heartbeat = (round: number, commitIndex = 0, lastIndex = commitIndex, logLost = false): MessageBody => ({
  type: 'heartbeat',
  round,
  commitIndex,
  lastIndex,
  logLost,
});

export const requestVote = (lastIndex = 0, lastTerm = 0, transfer = false): MessageBody => ({
  type: 'vote',
  lastIndex,
  lastTerm,
  transfer,
});

export const preVote = (forTerm: number, lastIndex = 0, lastTerm = 0): MessageBody => ({
  type: 'pre-vote',
  forTerm,
  lastIndex,
  lastTerm,
});
