import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseRpcMessage, RPC_KINDS } from '../../../src/node/rpc/messages.ts';

const head = { snapshotId: '7-1-a', index: 7, term: 1, bytes: 9, configuration: { members: [] } };
const piece = { head, offset: 0, data: 'AAAA', checksum: 1 };
const request = { kind: 'state-asked', snapshotId: null, offset: 0, fromIndex: 3 };

test('the RPC parser accepts valid state transfer messages and rejects malformed ones', () => {
  for (const message of [
    request,
    { ...request, snapshotId: head.snapshotId, offset: 4 },
    { kind: 'state-told', piece: null },
    { kind: 'state-told', piece },
  ])
    assert.deepEqual(parseRpcMessage(message), message);
  for (const message of [
    { ...request, offset: '0' },
    { ...request, snapshotId: 7 },
    { ...request, fromIndex: undefined },
    { kind: 'state-told' },
    { kind: 'state-told', piece: 'AAAA' },
    { kind: 'state-told', piece: { ...piece, data: [65] } },
    { kind: 'state-told', piece: { ...piece, offset: 0.5 } },
    { kind: 'state-told', piece: { ...piece, head: null } },
    { kind: 'state-told', piece: { ...piece, head: { ...head, bytes: '9' } } },
    { kind: 'state-told', piece: { ...piece, head: { ...head, configuration: null } } },
    { kind: 'state-told', piece: { ...piece, head: { ...head, configuration: { members: [1] } } } },
  ])
    assert.equal(parseRpcMessage(message), null, JSON.stringify(message));
});

test('the RPC parser rejects a disk status unless all its sizes are numbers', () => {
  const parse = (disk: unknown) =>
    parseRpcMessage({
      kind: RPC_KINDS.nodeStatus,
      httpUrl: 'http://n1.test',
      host: { disk, certificateExpiresAtMs: null },
    });
  const sizes = { freeBytes: 2 ** 62, totalBytes: 2 ** 63, stateBytes: 1, lentBytes: 0 };
  const usage = { usedBytes: 1, snapshotBytes: 1, logBytes: 1, temporaryBytes: 0 };
  for (const disk of [null, sizes, { ...sizes, usage }]) assert.notEqual(parse(disk), null);
  for (const disk of [
    undefined,
    'full',
    { ...sizes, usage: null },
    ...Object.keys(sizes).map((name) => ({ ...sizes, [name]: '1' })),
    ...Object.keys(usage).map((name) => ({ ...sizes, usage: { ...usage, [name]: '1' } })),
  ])
    assert.equal(parse(disk), null, JSON.stringify(disk));
});
