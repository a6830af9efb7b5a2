import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { InvariantBroken } from '../../src/lib/base/invariant.ts';
import type { SnapshotMetadata } from '../../src/raft/messages.ts';
import type { Configuration, InstanceId, MemberId, NodeId } from '../../src/raft/types.ts';
import type { LogStore } from '../../src/store/log/log-store.ts';
import {
  RETAINED_SNAPSHOTS_MAX,
  type SnapshotCopy,
  SnapshotDamaged,
  type SnapshotStore,
  toSnapshotChunk,
} from '../../src/store/snapshots/snapshot-store.ts';
import type { Projection } from '../../src/store/state/projection.ts';
import { applyEntry, type EntryContent } from '../../src/tasks/log/entry.ts';
import { drawHistory } from '../store/projection-history.ts';
import { InMemoryEntities } from '../tasks/in-memory-entities.ts';
import { logEntry } from './log-store.ts';
import { applyToProjection, referenceHash } from './projection.ts';
import { createReadOracle, queryEverything } from './projection-queries.ts';

/** The stores on the disk of one node. */
export interface SnapshotNode {
  readonly projection: Projection;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
}

/** The fixture for the snapshot store contract tests. Each node has its own disk. */
export interface SnapshotNodeUnderTest {
  /** Opens the same disk each time, as a starting node does. Previously open stores are closed without a flush. */
  open(): Promise<SnapshotNode>;
  remove(): Promise<void>;
}

const TERM = 3;
const VOTE = 'n1/a' as MemberId;
const configuration: Configuration = {
  members: [{ nodeId: 'n1' as NodeId, instance: 'a' as InstanceId, kind: 'voter' }],
};
const HISTORY = await drawHistory(300, 21);
const SNAPSHOT_INDEX = 40;

/** Appends `HISTORY` to the log up to `index`, and applies it. */
async function advanceTo({ log, projection }: SnapshotNode, index: number): Promise<void> {
  if (log.hardState.term < TERM) log.persist({ hardState: { term: TERM, votedFor: VOTE }, entries: [] });
  for (let at = log.lastIndex + 1; at <= index; at += 1)
    log.persist({ entries: [logEntry(at, at < 20 ? 2 : TERM, JSON.stringify(HISTORY[at - 1]))] });
  while (projection.appliedIndex < index) {
    const at = projection.appliedIndex + 1;
    await applyToProjection(projection, at, HISTORY[at - 1] as EntryContent);
  }
}

async function readAllChunks(
  { snapshots }: SnapshotNode,
  { snapshotId, bytes }: SnapshotCopy,
  chunkBytes = 700,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for (let offset = 0; offset < bytes;) {
    const read = await snapshots.read(snapshotId, offset, chunkBytes);
    assert.ok(read !== null, `${snapshotId} at ${offset}`);
    assert.deepEqual(read, toSnapshotChunk(read.data));
    assert.ok(read.data.length > 0 && read.data.length <= chunkBytes);
    chunks.push(read.data);
    offset += read.data.length;
  }
  return Buffer.concat(chunks);
}

const headerOf = ({ snapshotId, index, term, bytes }: SnapshotCopy): SnapshotMetadata => ({
  snapshotId,
  index,
  term,
  bytes,
  configuration,
});

async function sendChunks(
  to: SnapshotNode,
  header: SnapshotMetadata,
  content: Uint8Array,
  from = 0,
  chunkBytes = 4_096,
): Promise<number> {
  let offset = from;
  while (offset < content.length) {
    const next = await to.snapshots.write(
      header,
      offset,
      toSnapshotChunk(content.subarray(offset, offset + chunkBytes)),
    );
    assert.equal(next, Math.min(content.length, offset + chunkBytes));
    offset = next;
  }
  return offset;
}

export function snapshotStoreContract(name: string, create: () => Promise<SnapshotNodeUnderTest>): void {
  describe(`snapshot store contract: ${name}`, () => {
    let disks: SnapshotNodeUnderTest[];
    let leader: SnapshotNode;
    let receiver: SnapshotNode;
    const reopen = async (): Promise<void> => {
      receiver = await (disks[1] as SnapshotNodeUnderTest).open();
    };
    beforeEach(async () => {
      disks = [await create(), await create()];
      leader = await (disks[0] as SnapshotNodeUnderTest).open();
      await reopen();
      await advanceTo(leader, SNAPSHOT_INDEX);
    });
    afterEach(async () => {
      for (const disk of disks) await disk.remove();
    });

    test('a snapshot records its index and term, and is unaffected by later state changes', async () => {
      const first = await leader.snapshots.make();
      assert.deepEqual([first.index, first.term], [SNAPSHOT_INDEX, TERM]);
      const content = await readAllChunks(leader, first);
      assert.equal(content.length, first.bytes);
      await advanceTo(leader, SNAPSHOT_INDEX + 20);
      await leader.projection.flush();
      assert.deepEqual(await readAllChunks(leader, first, 10_000), content, 'in chunks of any size');
      assert.equal(await leader.snapshots.read(first.snapshotId, first.bytes, 1), null);
      assert.equal(await leader.snapshots.read(`${first.snapshotId}0`, 0, 100), null);
    });

    test('the snapshot store keeps only the latest two snapshots readable', async () => {
      const created: SnapshotCopy[] = [];
      for (let at = SNAPSHOT_INDEX; at < SNAPSHOT_INDEX + 4; at += 1) {
        await advanceTo(leader, at);
        created.push(await leader.snapshots.make());
      }
      assert.equal(new Set(created.map(({ snapshotId }) => snapshotId)).size, created.length);
      const readable = await Promise.all(created.map(({ snapshotId }) => leader.snapshots.read(snapshotId, 0, 10)));
      assert.deepEqual(
        readable.map((chunk) => chunk !== null),
        created.map((_, at) => at >= created.length - RETAINED_SNAPSHOTS_MAX),
      );
      const [newest] = created.slice(-1);
      assert.equal(newest?.index, SNAPSHOT_INDEX + 3);
    });

    test('a snapshot that is being read outlasts a newer one that is not', async () => {
      const first = await leader.snapshots.make();
      for (let count = 1; count <= RETAINED_SNAPSHOTS_MAX; count += 1) {
        await advanceTo(leader, SNAPSHOT_INDEX + count);
        await leader.snapshots.make();
        assert.notEqual(await leader.snapshots.read(first.snapshotId, 0, 10), null);
      }
    });

    test('installing a received snapshot replaces the state and the log, also after a restart (§7)', async () => {
      await advanceTo(receiver, 12);
      const copy = await leader.snapshots.make();
      const header = headerOf(copy);
      await sendChunks(receiver, header, await readAllChunks(leader, copy));
      assert.deepEqual([receiver.projection.appliedIndex, receiver.log.lastIndex], [12, 12], 'nothing has changed yet');
      await receiver.snapshots.install(header);
      const state = new InMemoryEntities();
      for (const content of HISTORY.slice(0, SNAPSHOT_INDEX)) applyEntry(state, content);
      const hash = await referenceHash(HISTORY.slice(0, SNAPSHOT_INDEX));
      for (const again of [false, true]) {
        if (again) await reopen();
        const { log, projection } = receiver;
        assert.deepEqual([log.base.index, log.base.term, log.lastIndex], [SNAPSHOT_INDEX, TERM, SNAPSHOT_INDEX]);
        assert.deepEqual(log.base.configuration, configuration);
        assert.deepEqual(log.hardState, { term: TERM, votedFor: VOTE });
        assert.deepEqual([projection.appliedIndex, projection.durableIndex], [SNAPSHOT_INDEX, SNAPSHOT_INDEX]);
        assert.deepEqual(await projection.stateHash(), { index: SNAPSHOT_INDEX, hash });
        assert.deepEqual(
          await queryEverything(projection, state),
          await queryEverything(createReadOracle(state), state),
        );
      }
      await advanceTo(receiver, SNAPSHOT_INDEX + 30);
      const laterHash = await referenceHash(HISTORY.slice(0, SNAPSHOT_INDEX + 30));
      assert.deepEqual(await receiver.projection.stateHash(), { index: SNAPSHOT_INDEX + 30, hash: laterHash });
    });

    test('an empty node can start from a snapshot', async () => {
      const copy = await leader.snapshots.make();
      receiver.log.persist({ hardState: { term: TERM, votedFor: null }, entries: [] });
      await sendChunks(receiver, headerOf(copy), await readAllChunks(leader, copy));
      await receiver.snapshots.install(headerOf(copy));
      await reopen();
      assert.deepEqual([receiver.log.lastIndex, receiver.projection.appliedIndex], [SNAPSHOT_INDEX, SNAPSHOT_INDEX]);
    });

    test('a corrupt or out-of-order snapshot chunk does not change the received data', async () => {
      const copy = await leader.snapshots.make();
      const header = headerOf(copy);
      const content = await readAllChunks(leader, copy);
      const chunk = (offset: number, end: number) => toSnapshotChunk(content.subarray(offset, end));
      const corrupt = { ...chunk(0, 100), checksum: 1 };
      const { snapshots } = receiver;
      assert.equal(await snapshots.write(header, 0, corrupt), 0);
      assert.equal(await snapshots.write(header, 100, chunk(100, 200)), 0, 'nothing comes before it');
      assert.equal(await snapshots.write(header, 0, chunk(0, 100)), 100);
      assert.equal(await snapshots.write(header, 100, corrupt), 100);
      assert.equal(await snapshots.write(header, 150, chunk(150, 250)), 100, 'a gap');
      assert.equal(await snapshots.write(header, 0, chunk(0, 100)), 100, 'a duplicate');
      assert.equal(
        await snapshots.write(header, 100, toSnapshotChunk(new Uint8Array(header.bytes))),
        100,
        'more than there is',
      );
      assert.equal(await sendChunks(receiver, header, content, 100), content.length);
      receiver.log.persist({ hardState: { term: TERM, votedFor: null }, entries: [] });
      await snapshots.install(header);
      assert.equal((await receiver.projection.stateHash()).hash, await referenceHash(HISTORY.slice(0, SNAPSHOT_INDEX)));
    });

    test('a partly received snapshot survives a restart and is discarded when another snapshot starts', async () => {
      const first = await leader.snapshots.make();
      const second = await leader.snapshots.make();
      const contents = [await readAllChunks(leader, first), await readAllChunks(leader, second)] as const;
      const part = contents[0].subarray(0, 300);
      assert.equal(await receiver.snapshots.write(headerOf(first), 0, toSnapshotChunk(part)), 300);
      await reopen();
      assert.equal(
        await receiver.snapshots.write(headerOf(first), 0, toSnapshotChunk(part)),
        300,
        'the transfer resumes from there',
      );
      const middle = toSnapshotChunk(contents[1].subarray(300, 400));
      assert.equal(await receiver.snapshots.write(headerOf(second), 300, middle), 0, 'nothing is kept of another');
      assert.equal(await receiver.snapshots.write(headerOf(first), 0, toSnapshotChunk(part)), 300);
      receiver.log.persist({ hardState: { term: TERM, votedFor: null }, entries: [] });
      await sendChunks(receiver, headerOf(second), contents[1]);
      assert.equal(
        await receiver.snapshots.write(headerOf(first), 300, toSnapshotChunk(contents[0].subarray(300, 400))),
        0,
      );
      await assert.rejects(receiver.snapshots.install(headerOf(first)), SnapshotDamaged);
      await receiver.snapshots.install(headerOf(second));
      assert.equal(receiver.projection.appliedIndex, SNAPSHOT_INDEX);
    });

    test('an incomplete or corrupt snapshot is not installed, and can be sent again', async () => {
      await advanceTo(receiver, 12);
      const copy = await leader.snapshots.make();
      const header = headerOf(copy);
      const content = await readAllChunks(leader, copy);
      await receiver.snapshots.write(header, 0, toSnapshotChunk(content.subarray(0, 500)));
      await assert.rejects(receiver.snapshots.install(header), SnapshotDamaged);
      await sendChunks(receiver, header, content, 500);
      await assert.rejects(receiver.snapshots.install({ ...header, index: SNAPSHOT_INDEX + 1 }), SnapshotDamaged);
      const corrupt = Buffer.from(content);
      const at = corrupt.indexOf('"version":');
      corrupt[at + 10] = (corrupt[at + 10] ?? 0) ^ 1;
      await sendChunks(receiver, header, corrupt);
      await assert.rejects(receiver.snapshots.install(header), SnapshotDamaged);
      for (const again of [false, true]) {
        if (again) await reopen();
        assert.deepEqual([receiver.log.lastIndex, receiver.log.base.index], [12, 0]);
        await advanceTo(receiver, 12);
        assert.deepEqual((await receiver.projection.stateHash()).hash, await referenceHash(HISTORY.slice(0, 12)));
      }
      await sendChunks(receiver, header, content);
      await receiver.snapshots.install(header);
      assert.equal(receiver.projection.appliedIndex, SNAPSHOT_INDEX);
    });

    test('a snapshot that is older than the state (I4) or from an unknown term (I8) is not installed', async () => {
      const copy = await leader.snapshots.make();
      const content = await readAllChunks(leader, copy);
      await sendChunks(receiver, headerOf(copy), content);
      await assert.rejects(receiver.snapshots.install(headerOf(copy)), InvariantBroken, 'term 0 so far');
      await advanceTo(receiver, SNAPSHOT_INDEX + 5);
      await assert.rejects(receiver.snapshots.install(headerOf(copy)), InvariantBroken);
      assert.deepEqual(
        [receiver.log.lastIndex, receiver.projection.appliedIndex],
        [SNAPSHOT_INDEX + 5, SNAPSHOT_INDEX + 5],
      );
    });
  });
}
