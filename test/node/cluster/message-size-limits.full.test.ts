import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { RPC_OUTBOX_BYTES_MAX } from '../../../src/node/cluster/limits.ts';
import { PeerMessenger } from '../../../src/node/cluster/peers.ts';
import { LeadershipTracker } from '../../../src/node/replication/leadership.ts';
import {
  DECISION_BYTES_MAX,
  DECISION_CHARS_MAX,
  PROPOSALS_PENDING_CHARS_MAX,
} from '../../../src/node/replication/limits.ts';
import { ProposalQueue } from '../../../src/node/replication/proposal-queue.ts';
import { LeaderClient, LeaderRpcServer } from '../../../src/node/rpc/leader-rpc.ts';
import { RPCS_PENDING_BYTES_MAX } from '../../../src/node/rpc/limits.ts';
import {
  type RpcMessage,
  type RpcRequest,
  type SizedRpcMessage,
  splitIntoBatches,
  toSizedRpcMessage,
} from '../../../src/node/rpc/messages.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, READS_WAITING_MAX } from '../../../src/raft/limits.ts';
import type { Message, MessageBody } from '../../../src/raft/messages.ts';
import type { EntryKind, MemberId } from '../../../src/raft/types.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { decideCreate } from '../../../src/tasks/decide/decide.ts';
import { encodeDecision, encodeEntry } from '../../../src/tasks/log/entry-codec.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { BATCH_BYTES_MAX, LARGE_BATCH_BYTES_MAX } from '../../../src/transport/limits.ts';
import { noopTransport, type PeerBatch } from '../../../src/transport/transport.ts';
import { createTaskOn, withNode } from '../../harness/running-node.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { draft, Scenario } from '../../tasks/scenario.ts';

const n1 = 'n1/i1' as MemberId;
const n2 = 'n2/i2' as MemberId;
const NUMBER = Number.MAX_SAFE_INTEGER;

/** The simplest way in which a transport could encode a batch. */
const encode = (batch: unknown): string =>
  JSON.stringify(batch, (_key, value: unknown) =>
    value instanceof Uint8Array ? Buffer.from(value).toString('base64') : value,
  );
const wireBytes = (batch: unknown): number => Buffer.byteLength(encode(batch));

const createMessage = (body: MessageBody): Message => ({ from: n1, to: n2, term: NUMBER, ...body });
const entry = (data: string, kind: EntryKind = 'events') => ({ index: NUMBER, term: NUMBER, kind, data });
const append = (...data: string[]): Message =>
  createMessage({
    type: 'append',
    prevIndex: NUMBER,
    prevTerm: NUMBER,
    entries: data.map((one) => entry(one)),
    commitIndex: NUMBER,
  });

/** Strings that expand the most in JSON: quotes, backslashes, three-byte characters and lone surrogates. */
const heavyText = fc
  .tuple(fc.constantFrom('a', '"', '\\', '字', '\ud800', '😀', '\u0001', 'é'), fc.nat(120_000))
  .map(([one, count]) => JSON.stringify(one.repeat(count)).slice(0, APPEND_BYTES_MAX));
const message: fc.Arbitrary<Message> = fc.oneof(
  heavyText.map((text) => append(text)),
  fc.nat(APPEND_ENTRIES_MAX).map((count) => append(...new Array<string>(count).fill('{"\\":字}'))),
  fc
    .nat(READS_WAITING_MAX)
    .map((count) => createMessage({ type: 'read-index', readIds: new Array<number>(count).fill(NUMBER) })),
  fc.nat(256 * 1_024).map((length) => {
    const configuration = { members: [] };
    const head = { snapshotId: 's'.repeat(64), index: NUMBER, term: NUMBER, configuration, bytes: NUMBER };
    return createMessage({
      type: 'snapshot-chunk',
      head,
      offset: NUMBER,
      data: new Uint8Array(length),
      checksum: NUMBER,
    });
  }),
  fc.constant(
    createMessage({
      ...{ type: 'heartbeat', round: NUMBER, commitIndex: NUMBER, lastIndex: NUMBER, logLost: false },
      ...{ matchIndex: NUMBER, matchTerm: NUMBER },
    }),
  ),
);
const createRpcMessage = (text: string): RpcMessage => ({
  kind: 'ask',
  askId: 'n1/i1/1/1' as CommandId,
  ask: {
    type: 'submit',
    by: 'test',
    command: { type: 'CreateTask', idempotency: null, draft: draft({ schedule: text }) },
  },
  term: NUMBER,
});
const rpcMessage = heavyText.map((text) => createRpcMessage(text.slice(0, 40_000)));

randomizedTest('batching keeps every batch within the transport limit and loses no message', async () => {
  await fc.assert(
    fc.property(fc.array(message, { maxLength: 6 }), fc.array(rpcMessage, { maxLength: 6 }), (raft, notes) => {
      const batches = [...splitIntoBatches(raft, notes.map(toSizedRpcMessage), assert.fail)];
      for (const batch of batches) {
        assert.ok(wireBytes({ ...batch, clockMs: NUMBER, clusterMs: NUMBER }) <= BATCH_BYTES_MAX);
      }
      assert.deepEqual(
        batches.flatMap((batch) => batch.raft),
        raft,
      );
      assert.deepEqual(
        batches.flatMap((batch) => batch.notes),
        notes,
      );
    }),
    { numRuns: 60 },
  );
});

test('the largest append fits in one batch, whatever characters it contains', () => {
  for (const letter of ['"', '字', '\\']) {
    const half = append(JSON.stringify(letter.repeat(APPEND_BYTES_MAX / 2)).slice(0, APPEND_BYTES_MAX / 2));
    for (const batch of splitIntoBatches([half, half, half], [], assert.fail))
      assert.ok(wireBytes(batch) <= BATCH_BYTES_MAX);
    const large = append(JSON.stringify(letter.repeat(APPEND_BYTES_MAX)).slice(0, APPEND_BYTES_MAX));
    assert.equal([...splitIntoBatches([large], [], assert.fail)].length, 1);
    assert.ok(wireBytes([large]) <= BATCH_BYTES_MAX);
  }
});

test('a turn writes only one entry with a large body', () => {
  const scenario = new Scenario().create({ callback: { ...draft().callback, body: 'x'.repeat(400_000) } });
  const queue = new ProposalQueue(() => ENTRY_VERSION);
  for (const decision of new Array(3).fill(scenario.entries[0]?.pairs[0])) queue.add(decision, () => {}, 'client');
  assert.equal(queue.takeBatch(0).decisions, 1);
});

test('the largest task of entry version 10 fits in a log entry and in an RPC message', () => {
  const scenario = new Scenario();
  const body = `"${'\\'.repeat(128 * 1_024 - 2)}"`;
  const largest = draft({
    name: '\ud800'.repeat(200),
    tags: Array.from({ length: 20 }, () => '\ud800'.repeat(64)),
    callback: {
      url: `http://127.0.0.1:9000/${'x'.repeat(4_074)}`,
      method: 'DELETE',
      headers: { x: '\t'.repeat(6_143) },
      body,
    },
  });
  const command = {
    type: 'CreateTask',
    draft: largest,
    idempotency: { key: '"'.repeat(255), fingerprint: 'f'.repeat(64) },
  } as const;
  scenario.when(command);
  const [content] = scenario.entries;
  assert.ok(content !== undefined);
  const decision = JSON.stringify(content.pairs[0]);
  assert.ok(decision.length + 256 <= DECISION_CHARS_MAX, `${decision.length}`);
  const request: RpcMessage = {
    kind: 'ask',
    askId: 'a'.repeat(128) as CommandId,
    ask: { type: 'submit', by: 'token', command },
    term: NUMBER,
  };
  const batches = [...splitIntoBatches([append(encodeEntry(content))], [toSizedRpcMessage(request)], assert.fail)];
  assert.equal(batches.length, 2);
  for (const batch of batches) assert.ok(wireBytes(batch) <= BATCH_BYTES_MAX);
});

test('a node rejects a write that exceeds the peer message size with task_too_large, and keeps working', () =>
  withNode(async (node) => {
    const callback = { ...draft().callback, body: JSON.stringify('字'.repeat(DECISION_BYTES_MAX / 3)) };
    const outcome = await node.submit(
      { type: 'CreateTask', draft: draft({ callback }), idempotency: null },
      { by: 'test' },
    );
    assert.equal(outcome.outcome === 'refused' ? outcome.refusal.code : outcome.outcome, 'task_too_large');
    await createTaskOn(node, {});
  }));

const createLargeMessage = (): SizedRpcMessage => toSizedRpcMessage(createRpcMessage('x'.repeat(200_000)));

function createPeers(sent: PeerBatch[], dropped: string[]): PeerMessenger {
  const transport = { ...noopTransport, send: (_to: MemberId, batch: PeerBatch) => void sent.push(batch) };
  return new PeerMessenger({
    transport,
    clock: { ...systemClock, addSample: () => true, ownMs: () => 0, implausibleMs: null },
    dropped: (_from, cause) => dropped.push(cause),
  });
}

test('the RPC outbox of a peer is bounded by bytes, and an oversized message is dropped and reported', async () => {
  const sent: PeerBatch[] = [];
  const dropped: string[] = [];
  const peers = createPeers(sent, dropped);
  const one = createLargeMessage();
  const fitting = Math.floor(RPC_OUTBOX_BYTES_MAX / one.bytes);
  for (let count = 0; count < fitting + 10; count += 1) peers.sendRpc(n2, one);
  await new Promise((resolve) => systemClock.nextTurn(() => systemClock.nextTurn(() => resolve(null))));
  assert.equal(sent.flatMap(({ notes }) => notes).length, fitting);
  assert.ok(sent.every((batch) => wireBytes(batch) <= BATCH_BYTES_MAX));
  peers.sendRpc(n2, toSizedRpcMessage(createRpcMessage('x'.repeat(LARGE_BATCH_BYTES_MAX))));
  await new Promise((resolve) => systemClock.nextTurn(() => systemClock.nextTurn(() => resolve(null))));
  assert.deepEqual(dropped, ['an outgoing RPC message exceeds the maximum message size']);
});

const rpcsThatFit = Math.floor(RPCS_PENDING_BYTES_MAX / createLargeMessage().bytes);
const large: RpcRequest = (createLargeMessage().message as Extract<RpcMessage, { kind: 'ask' }>).ask;
const askId = (at: number): CommandId => `n1/i1/1/${at}` as CommandId;

test('the RPC client that calls the leader limits the total bytes of its pending requests', async () => {
  const leadership = new LeadershipTracker(systemClock, n1);
  const leaderClient = new LeaderClient(systemClock, leadership, () => {});
  const outcomes = Array.from({ length: rpcsThatFit + 1 }, (_, at) => leaderClient.call(askId(at), large, 60_000));
  assert.equal((await outcomes.at(-1))?.kind, 'overloaded');
  leaderClient.stop();
  assert.ok((await Promise.all(outcomes.slice(0, rpcsThatFit))).every(({ kind }) => kind === 'late'));
  const again = leaderClient.call(askId(0), large, 60_000);
  leaderClient.stop();
  assert.equal((await again).kind, 'late', 'cancelled RPCs no longer count towards the limit');
});

test('the leader RPC server bounds its deferred and in-flight requests by bytes', async () => {
  let started = 0;
  const release: (() => void)[] = [];
  const leadership = new LeadershipTracker(systemClock, n1);
  leadership.setLeader(n1, 1);
  const server = new LeaderRpcServer({
    leadership,
    clock: systemClock,
    handle: () => {
      started += 1;
      return new Promise((resolve) => release.push(() => resolve({ type: 'taken' })));
    },
    send: () => {},
    failed: assert.fail,
  });
  const ask = (at: number) => ({ kind: 'ask', askId: askId(at), ask: large, term: 1 }) as const;
  for (let at = 0; at < rpcsThatFit + 10; at += 1) server.handleRequest(n2, ask(at));
  assert.equal(started, 0, 'requests are deferred until the term has started');
  leadership.onTermStarted();
  await new Promise((resolve) => setImmediate(resolve));
  assert.ok(started >= rpcsThatFit && started < rpcsThatFit + 10, `${started} deferred requests started`);
  for (const one of release.splice(0)) one();
  await new Promise((resolve) => setImmediate(resolve));
  started = 0;
  for (let at = 0; at < rpcsThatFit + 10; at += 1) server.handleRequest(n2, ask(at));
  assert.ok(started >= rpcsThatFit && started < rpcsThatFit + 10, `${started}`);
  for (const one of release) one();
  await new Promise((resolve) => setImmediate(resolve));
  const before = started;
  server.handleRequest(n2, ask(99_999));
  assert.equal(started, before + 1);
});

test('the proposal queue reports that it is full at its size limit, until a batch is dequeued', () => {
  const queue = new ProposalQueue(() => ENTRY_VERSION);
  const callback = { ...draft().callback, body: 'x'.repeat(250_000) };
  const decided = decideCreate({ type: 'CreateTask', draft: draft({ callback }), idempotency: null }, '1' as TaskId, {
    nowMs: 0,
    logTimeMs: 0,
    planner: schedulePlanner,
    by: 'test',
    level: ENTRY_VERSION,
  });
  assert.ok(decided.ok);
  const fitting = Math.ceil(PROPOSALS_PENDING_CHARS_MAX / encodeDecision(decided.value, ENTRY_VERSION).length);
  for (let count = 0; count < fitting; count += 1) {
    assert.ok(!queue.isFull, `${count} of ${fitting}`);
    queue.add(decided.value, () => {}, 'client');
  }
  assert.ok(queue.isFull);
  queue.takeBatch(0);
  assert.ok(!queue.isFull);
});
