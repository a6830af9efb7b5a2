import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, test } from 'node:test';
import type { DiscoveryMessage } from '../../src/raft/bootstrap.ts';
import type { Message, MessageBody } from '../../src/raft/messages.ts';
import type { Configuration, Entry, InstanceId, MemberId, NodeId } from '../../src/raft/types.ts';
import { memberId } from '../../src/raft/types.ts';
import type { PeerBatch, Transport } from '../../src/transport/transport.ts';
import { until } from '../harness/wait.ts';

/** A network that connects the nodes of one cluster. */
export interface NetworkUnderTest {
  /** Resolves when the new node can receive messages from the others. */
  join(nodeId: NodeId, instance: InstanceId): Promise<Transport>;
  close(): Promise<void>;
}

export interface RecordingEndpoint {
  readonly transport: Transport;
  readonly self: MemberId;
  readonly batches: { readonly from: MemberId; readonly batch: PeerBatch }[];
  readonly discoveries: unknown[];
  readonly unreachable: MemberId[];
  readonly absent: MemberId[];
}

export function recordTransport(transport: Transport, self: MemberId): RecordingEndpoint {
  const endpoint: RecordingEndpoint = { transport, self, batches: [], discoveries: [], unreachable: [], absent: [] };
  transport.listen({
    received: (from, batch) => endpoint.batches.push({ from, batch }),
    unreachable: (peer) => endpoint.unreachable.push(peer),
    absent: (peer) => endpoint.absent.push(peer),
    onDiscovery: (message) => endpoint.discoveries.push(message),
  });
  return endpoint;
}

export const batchOf = (raft: readonly Message[], notes: readonly unknown[] = []): PeerBatch => ({
  raft,
  notes,
  clockMs: 1_700_000_000_123,
  clusterMs: 1_700_000_000_456,
  scheduling: { term: 3, sinceMs: 1_600_000_000_000, throughMs: 1_700_000_000_400 },
});

const configuration: Configuration = {
  members: [{ nodeId: 'n1' as NodeId, instance: 'a' as InstanceId, kind: 'voter' }],
  featureLevel: 2,
};

const entry = (index: number, data: string): Entry => ({ index, term: 2, kind: 'events', data });

/**
 * One message of each type, with content that is hard to transmit: non-ASCII text, quotes, line breaks, empty values
 * and binary data.
 */
export const SAMPLE_MESSAGES: readonly MessageBody[] = [
  { type: 'pre-vote', forTerm: 3, lastIndex: 9, lastTerm: 2 },
  { type: 'pre-vote-answer', forTerm: 3, granted: true },
  { type: 'vote', lastIndex: 9, lastTerm: 2, transfer: false },
  { type: 'vote-answer', granted: false },
  {
    type: 'append',
    prevIndex: 9,
    prevTerm: 2,
    commitIndex: 8,
    entries: [
      entry(10, '{"body":"Zürich 東京 🕰️ \\"quoted\\" \\n"}'),
      { index: 11, term: 2, kind: 'term-started', data: '' },
      { index: 12, term: 2, kind: 'configuration', data: JSON.stringify(configuration) },
    ],
  },
  { type: 'append', prevIndex: 12, prevTerm: 2, commitIndex: 12, entries: [] },
  { type: 'append', prevIndex: 12, prevTerm: 2, commitIndex: 12, entries: [], quiet: true },
  { type: 'appended', matchIndex: 12 },
  { type: 'append-refused', prevIndex: 9, lastIndex: 4, hintIndex: 4, hintTerm: 1 },
  // Variants with and without the optional fields.
  { type: 'heartbeat', round: 7, commitIndex: 8, lastIndex: 12, logLost: false, matchIndex: 9, matchTerm: 2 },
  { type: 'heartbeat', round: 7, commitIndex: 8, lastIndex: 12, logLost: false },
  { type: 'heartbeat-answer', round: 7, durableIndex: 12, appliedIndex: 8, recovering: false, featureLevel: 2 },
  { type: 'snapshot-received', snapshotId: '8-2-x', offset: 4_096 },
  { type: 'timeout-now' },
  { type: 'read-index', readIds: [1, 2, 3] },
  { type: 'read-index-answer', readIds: [1, 2, 3], index: null },
];

const EVERY_BYTE = Uint8Array.from({ length: 256 }, (_, byte) => byte);
const CHUNK_BYTES = 256 * 1_024;

export function transportContract(name: string, open: () => Promise<NetworkUnderTest>): void {
  describe(`transport: ${name}`, () => {
    let network: NetworkUnderTest;
    let n1: RecordingEndpoint;
    let n2: RecordingEndpoint;
    let n3: RecordingEndpoint;

    beforeEach(async () => {
      network = await open();
      const join = async (nodeId: string): Promise<RecordingEndpoint> => {
        const self = memberId(nodeId as NodeId, `i-${nodeId}` as InstanceId);
        return recordTransport(await network.join(nodeId as NodeId, `i-${nodeId}` as InstanceId), self);
      };
      [n1, n2, n3] = [await join('n1'), await join('n2'), await join('n3')];
    });
    afterEach(() => network.close());

    const messageBetween = (from: RecordingEndpoint, to: RecordingEndpoint, body: MessageBody): Message => ({
      from: from.self,
      to: to.self,
      term: 5,
      ...body,
    });
    const waitForBatches = (node: RecordingEndpoint, count: number): Promise<void> =>
      until(
        () => node.batches.length >= count,
        () => `${node.self} heard ${node.batches.length} of ${count} batches`,
      );

    test('a batch arrives unchanged, with the id of its sender', async () => {
      const batch = batchOf(
        SAMPLE_MESSAGES.map((body) => messageBetween(n1, n2, body)),
        [{ kind: 'ask', askId: 'n1/a/1', ask: { text: 'ä "\n' } }],
      );
      n1.transport.send(n2.self, batch);
      await waitForBatches(n2, 1);
      assert.deepEqual(n2.batches, [{ from: n1.self, batch }]);
    });

    test('a batch that contains only RPC messages is delivered', async () => {
      n1.transport.send(n2.self, batchOf([], [{ note: 1 }]));
      await waitForBatches(n2, 1);
      assert.deepEqual(n2.batches[0]?.batch, batchOf([], [{ note: 1 }]));
    });

    test('snapshot chunks arrive byte for byte, together with the other messages of their batch', async () => {
      const data = new Uint8Array(CHUNK_BYTES);
      for (let at = 0; at < CHUNK_BYTES; at += EVERY_BYTE.length) data.set(EVERY_BYTE, at);
      const head = { snapshotId: 's', index: 8, term: 2, configuration, bytes: 2 * CHUNK_BYTES };
      const chunks = [0, CHUNK_BYTES].map((offset) =>
        messageBetween(n1, n2, { type: 'snapshot-chunk', head, offset, data, checksum: 77 }),
      );
      const appended = messageBetween(n1, n2, { type: 'appended', matchIndex: 4 });
      n1.transport.send(n2.self, batchOf([...chunks, appended], ['a note']));
      const raft = (): readonly Message[] => n2.batches.flatMap(({ batch }) => batch.raft);
      await until(
        () => raft().length === 3,
        () => `${raft().length} of 3 messages`,
      );
      const received = raft().filter((message) => message.type === 'snapshot-chunk');
      assert.deepEqual(
        received.map((message) => ({ ...message, data: Uint8Array.from(message.data) })),
        chunks,
      );
      assert.ok(raft().some((message) => message.type === 'appended'));
      assert.deepEqual(
        n2.batches.flatMap(({ batch }) => batch.notes),
        ['a note'],
      );
    });

    test('batches between two nodes arrive in order', async () => {
      for (let round = 1; round <= 500; round += 1) {
        const heartbeat = messageBetween(n1, n2, {
          type: 'heartbeat',
          round,
          commitIndex: 0,
          lastIndex: 0,
          logLost: false,
        });
        n1.transport.send(n2.self, batchOf([heartbeat]));
      }
      await waitForBatches(n2, 500);
      const rounds = n2.batches.map(({ batch: { raft } }) => (raft[0]?.type === 'heartbeat' ? raft[0].round : 0));
      assert.deepEqual(
        rounds,
        Array.from({ length: 500 }, (_, at) => at + 1),
      );
    });

    test('each node receives only the batches addressed to it', async () => {
      n1.transport.send(n2.self, batchOf([], ['for n2']));
      n3.transport.send(n2.self, batchOf([], ['for n2 too']));
      n1.transport.send(n3.self, batchOf([], ['for n3']));
      await Promise.all([waitForBatches(n2, 2), waitForBatches(n3, 1)]);
      assert.deepEqual(
        [n1, n2, n3].map(({ batches }) => batches.map(({ from, batch }) => [from, batch.notes[0]]).sort()),
        [
          [],
          [
            [n1.self, 'for n2'],
            [n3.self, 'for n2 too'],
          ],
          [[n1.self, 'for n3']],
        ],
      );
    });

    test('a discovery broadcast reaches every node except its sender', async () => {
      const discovery: DiscoveryMessage = {
        state: 'empty',
        nodeId: 'n1' as NodeId,
        instance: 'i-n1' as InstanceId,
        sees: {},
        wants: 'found',
      };
      n1.transport.broadcast(discovery);
      await until(
        () => n2.discoveries.length === 1 && n3.discoveries.length === 1,
        () => `${n2.discoveries.length}, ${n3.discoveries.length}`,
      );
      assert.deepEqual([n1.discoveries, n2.discoveries, n3.discoveries], [[], [discovery], [discovery]]);
    });

    test('mutating a batch after send does not change what is delivered', async () => {
      const notes = [{ text: 'as it was' }];
      n1.transport.send(n2.self, batchOf([], notes));
      (notes[0] as { text: string }).text = 'changed';
      await waitForBatches(n2, 1);
      assert.deepEqual(n2.batches[0]?.batch.notes, [{ text: 'as it was' }]);
    });

    test('the flush promise of a transport resolves, and is then null until the next send', async () => {
      n1.transport.send(n2.self, batchOf([], ['now']));
      await n1.transport.whenWritten();
      assert.equal(n1.transport.whenWritten(), null);
      await waitForBatches(n2, 1);
    });

    test('a new transport listener replaces the previous one', async () => {
      const later = recordTransport(n2.transport, n2.self);
      n1.transport.send(n2.self, batchOf([], ['later']));
      await waitForBatches(later, 1);
      assert.equal(n2.batches.length, 0);
    });

    test('a ping is delivered to a live peer, and reports a closed peer as absent', async () => {
      n1.transport.probe(n2.self, batchOf([], ['are you there']));
      await waitForBatches(n2, 1);
      await n3.transport.close();
      await until(
        () => {
          for (const peer of [n2.self, n3.self]) n1.transport.probe(peer, batchOf([]));
          return n1.absent.length > 0;
        },
        () => 'the absence of n3 was not reported',
      );
      assert.deepEqual([...new Set(n1.absent)], [n3.self]);
      assert.deepEqual(n1.batches, []);
    });

    test('a closed transport neither sends nor receives, and causes no errors', async () => {
      await n2.transport.close();
      n1.transport.send(n2.self, batchOf([], ['to nobody']));
      n2.transport.send(n1.self, batchOf([], ['from nobody']));
      n1.transport.send(n3.self, batchOf([], ['last']));
      await waitForBatches(n3, 1);
      assert.deepEqual([n1.batches.length, n2.batches.length], [0, 0]);
    });
  });
}
