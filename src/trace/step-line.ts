import type { RaftRoleContext, RaftRoleEvent } from '../../machines/raft-role.ts';
import type { RaftCore } from '../raft/core.ts';
import type { Message } from '../raft/messages.ts';
import type { Effect, Input } from '../raft/ports.ts';
import { type RoleSnapshot, roleOf } from '../raft/role.ts';
import { type Entry, extractNodeId, type LogIndex, type MemberId } from '../raft/types.ts';
import type { RejectedDecision, StepRecord, TracedEntry, TracedMessage, TracedPeer, TracedRole } from './format.ts';

/**
 * Converts a Raft step to a trace line. Messages are summarized and snapshot bytes are omitted, so entry data is the
 * only large part of a line.
 */

/** The inputs, effects and resulting state of one Raft step, as passed to the tracer. */

export interface ObservedStep {
  readonly line: number;
  readonly atMs: number;
  readonly node: string;
  readonly core: RaftCore;
  readonly applied: LogIndex;
  readonly before: RoleSnapshot;
  readonly moves: readonly RaftRoleEvent[];
  readonly inputs: readonly Input[];
  readonly effects: readonly Effect[];
  readonly refused: readonly RejectedDecision[];
}

/** Whether the step only advanced the clock. Such lines would just evict useful ones from the trace buffer. */
export const isIdleStep = ({ moves, inputs, effects, refused }: ObservedStep): boolean =>
  effects.length === 0 &&
  moves.length === 0 &&
  refused.length === 0 &&
  inputs.every(({ type }) => type === 'tick' || type === 'now');

export function toStepRecord(step: ObservedStep): StepRecord {
  const { core, moves, refused } = step;
  const fields: StepFields = { got: [], sent: [], wrote: [], also: [] };
  for (const input of step.inputs) recordInput(fields, input);
  for (const effect of step.effects) recordEffect(fields, effect);
  const { got, sent, wrote, also } = fields;
  return {
    what: 'step',
    line: step.line,
    atMs: step.atMs,
    node: step.node,
    ...toTracedRole(core.role),
    last: core.log.lastIndex,
    commit: core.commitIndex,
    applied: step.applied,
    ...(got.some(({ kind }) => kind === 'vote' || kind === 'pre-vote') ? { lastTerm: core.log.lastTerm } : {}),
    ...(moves.length === 0 ? {} : { before: { self: core.self, ...toTracedRole(step.before) }, moves }),
    ...(got.length === 0 ? {} : { got }),
    ...(sent.length === 0 ? {} : { sent }),
    ...(wrote.length === 0 ? {} : { wrote }),
    ...(core.leading === null ? {} : { peers: toTracedPeers(core) }),
    ...(refused.length === 0 ? {} : { refused }),
    ...(also.length === 0 ? {} : { also }),
  };
}

interface StepFields {
  readonly got: TracedMessage[];
  readonly sent: TracedMessage[];
  readonly wrote: TracedEntry[];
  readonly also: Readonly<Record<string, unknown>>[];
}

function recordInput(fields: StepFields, input: Input): void {
  switch (input.type) {
    case 'tick':
    case 'now':
      return;
    case 'receive':
      for (const message of input.messages) fields.got.push(toTracedMessage(message, message.from));
      return;
    case 'propose':
      fields.also.push({ type: 'propose', count: input.proposals.length });
      return;
    case 'snapshot-read': {
      const { piece, ...request } = input;
      fields.also.push({ ...request, bytes: piece?.data.byteLength ?? null });
      return;
    }
    case 'read':
      fields.also.push({ type: input.type, count: input.readIds.length });
      return;
    default:
      fields.also.push(input);
  }
}

function recordEffect(fields: StepFields, effect: Effect): void {
  switch (effect.type) {
    case 'send':
      for (const message of effect.messages) fields.sent.push(toTracedMessage(message, message.to));
      return;
    case 'persist':
      for (const entry of effect.entries) fields.wrote.push(toTracedEntry(entry));
      fields.also.push({
        type: 'persist',
        persistId: effect.persistId,
        ...(effect.hardState === undefined ? {} : { hardState: effect.hardState }),
      });
      return;
    case 'accepted':
      fields.also.push({ type: 'accepted', count: effect.at.length, index: effect.at.at(-1)?.index ?? null });
      return;
    case 'refused':
      fields.also.push({ type: effect.type, count: effect.proposalIds.length, leader: effect.leader });
      return;
    case 'read-ready':
      fields.also.push({ type: effect.type, count: effect.readIds.length, index: effect.index });
      return;
    case 'read-refused':
      fields.also.push({ type: effect.type, count: effect.readIds.length, leader: effect.leader });
      return;
    case 'write-snapshot': {
      const { data, ...rest } = effect;
      fields.also.push({ ...rest, bytes: data.byteLength });
      return;
    }
    default:
      fields.also.push(effect);
  }
}

const toTracedEntry = ({ index, term, kind, data }: Entry): TracedEntry => ({ index, term, kind, data });

function toTracedMessage(message: Message, other: MemberId): TracedMessage {
  return { kind: message.type, peer: extractNodeId(other), term: message.term, says: summarizeMessage(message) };
}

function summarizeMessage(message: Message): Readonly<Record<string, unknown>> {
  switch (message.type) {
    case 'append': {
      const { prevIndex, prevTerm, entries, commitIndex } = message;
      return {
        prevIndex,
        prevTerm,
        entries: entries.length,
        lastIndex: entries.at(-1)?.index ?? prevIndex,
        commitIndex,
      };
    }
    case 'snapshot-chunk':
      return { index: message.head.index, offset: message.offset, bytes: message.data.byteLength };
    case 'read-index':
      return { reads: message.readIds.length };
    case 'read-index-answer':
      return { reads: message.readIds.length, index: message.index };
    default: {
      const { type: _type, from: _from, to: _to, term: _term, ...says } = message;
      return says;
    }
  }
}

export function toTracedRole(role: RoleSnapshot): TracedRole {
  const { term, votedFor, leader }: RaftRoleContext = role.context;
  return { role: roleOf(role), term, vote: votedFor, leader };
}

function toTracedPeers({ leading }: RaftCore): Readonly<Record<string, TracedPeer>> {
  const peers: Record<string, TracedPeer> = {};
  for (const [member, progress] of leading?.peers ?? []) {
    const { state, matchIndex, nextIndex, inFlight } = progress;
    peers[extractNodeId(member)] = { state, match: matchIndex, next: nextIndex, inFlight: inFlight.length };
  }
  return peers;
}

const ESTIMATED_LINE_BYTES = 320;
const ESTIMATED_MESSAGE_BYTES = 160;

/** Estimates the size of a line in bytes, both in memory and as JSON. */
export function estimateStepRecordBytes(line: StepRecord): number {
  const { got = [], sent = [], also = [], moves = [], wrote = [] } = line;
  const items = got.length + sent.length + also.length + moves.length;
  return wrote.reduce(
    (sum, { data }) => sum + ESTIMATED_MESSAGE_BYTES + (data?.length ?? 0),
    ESTIMATED_LINE_BYTES + items * ESTIMATED_MESSAGE_BYTES,
  );
}
