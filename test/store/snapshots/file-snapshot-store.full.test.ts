import assert from 'node:assert/strict';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { SnapshotMetadata } from '../../../src/raft/messages.ts';
import type { Configuration, MemberId } from '../../../src/raft/types.ts';
import { openDataDirectory, readIdentity } from '../../../src/store/data-directory.ts';
import { openGuardFile } from '../../../src/store/log/guard-file.ts';
import { StorageRefused } from '../../../src/store/log/log-store.ts';
import { checkStore } from '../../../src/store/repair/store-check.ts';
import {
  finishSnapshotInstall,
  isInstallingSnapshot,
  writeInstallMarker,
} from '../../../src/store/snapshots/snapshot-install.ts';
import { toSnapshotChunk } from '../../../src/store/snapshots/snapshot-store.ts';
import { STORE_FORMAT_VERSION } from '../../../src/store/store-format.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import { logEntries, logEntry } from '../../contract/log-store.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { snapshotStoreContract } from '../../contract/snapshot-store.ts';
import { thoroughTest } from '../../support/randomized.ts';
import { checkEachCrashPoint } from '../crash-points.ts';
import { removeDirectory, temporaryDirectory, testNode } from '../log-directory.ts';
import { bulkEntry, bulkHashes } from '../projection-bulk.ts';
import { type OpenedSnapshotNode, openSnapshotNode } from '../snapshot-node.ts';

snapshotStoreContract('files', async () => {
  const path = temporaryDirectory();
  let opened: OpenedSnapshotNode | undefined;
  return {
    async open() {
      await opened?.close();
      opened = await openSnapshotNode(path);
      return opened;
    },
    async remove() {
      await opened?.close();
      removeDirectory(path);
    },
  };
});

const SCRIPT = fileURLToPath(new URL('../snapshot-install-process.ts', import.meta.url));
const LOCAL_INDEX = 2;
const SNAPSHOT_INDEX = 4;
const TERM = 3;
const LATEST_CONFIGURATION: Configuration = { members: [], featureLevel: ENTRY_VERSION };

describe('snapshot installation crash safety (§7)', () => {
  let hashes: readonly string[];
  before(async () => {
    hashes = await bulkHashes(SNAPSHOT_INDEX + 1);
  });

  /** Creates a node that has received a snapshot at `SNAPSHOT_INDEX`, and whose own log ends at `logEnd`. */
  async function createReceiver(logEnd: number): Promise<string> {
    const source = temporaryDirectory();
    const path = temporaryDirectory();
    const leader = await openSnapshotNode(source);
    leader.log.persist({ hardState: { term: TERM, votedFor: null }, entries: logEntries(1, SNAPSHOT_INDEX, TERM) });
    for (let index = 1; index <= SNAPSHOT_INDEX; index += 1)
      await applyToProjection(leader.projection, index, bulkEntry(index));
    const copy = await leader.snapshots.make();
    const header: SnapshotMetadata = { ...copy, configuration: LATEST_CONFIGURATION };
    const node = await openSnapshotNode(path);
    node.log.persist({ hardState: { term: TERM, votedFor: null }, entries: logEntries(1, logEnd, 1) });
    for (let index = 1; index <= LOCAL_INDEX; index += 1)
      await applyToProjection(node.projection, index, bulkEntry(index));
    await node.projection.flush();
    for (let offset = 0; offset < copy.bytes;) {
      const chunk = await leader.snapshots.read(copy.snapshotId, offset, 256 * 1024);
      assert.ok(chunk !== null);
      offset = await node.snapshots.write(header, offset, toSnapshotChunk(chunk.data));
    }
    await node.close();
    await leader.close();
    removeDirectory(source);
    writeFileSync(join(path, 'head.json'), JSON.stringify(header));
    return path;
  }

  const FILES = [
    ...['state.db', 'state.db-wal', 'snapshot.partial', 'log.db', 'log.db-wal', 'guard'],
    ...['snapshot.install', 'snapshot.install.new', 'snapshot.partial-head'],
  ];

  /** The longer log has more entries to lose. `npm run verify` tests both. */
  const logs = [
    [9, 'a longer log that conflicts with the snapshot', test],
    [3, 'a log that ends before the snapshot', thoroughTest],
  ] as const;
  for (const [logEnd, name, declareTest] of logs)
    declareTest(`${name}: after a crash during installation, state and log are both old or both new`, async (t) => {
      const path = await createReceiver(logEnd);
      const outcomes = { old: 0, installed: 0, finished: 0 };
      const kills = await checkEachCrashPoint({
        script: SCRIPT,
        before: path,
        paths: FILES.map((file) => `group-0/${file}`),
        async check(directory, ended) {
          const paths = groupPaths(directory);
          const report = checkStore(directory);
          if (isInstallingSnapshot(paths)) {
            assert.equal(report.kind, 'unfinished-install');
            assert.equal(readIdentity(directory)?.format, STORE_FORMAT_VERSION, 'an older xcron must not finish it');
            outcomes.finished += 1;
          }
          const node = await openSnapshotNode(directory);
          const { log, projection } = node;
          assert.deepEqual(log.hardState, { term: TERM, votedFor: null });
          if (log.base.index === 0) {
            assert.equal(ended, false);
            assert.deepEqual(log.read(1, Number.MAX_SAFE_INTEGER), logEntries(1, logEnd, 1));
            assert.deepEqual(await projection.stateHash(), { index: LOCAL_INDEX, hash: hashes[LOCAL_INDEX] });
            outcomes.old += 1;
          } else {
            assert.deepEqual([log.base.index, log.base.term, log.lastIndex], [SNAPSHOT_INDEX, TERM, SNAPSHOT_INDEX]);
            assert.deepEqual(log.base.configuration, LATEST_CONFIGURATION);
            assert.deepEqual(await projection.stateHash(), { index: SNAPSHOT_INDEX, hash: hashes[SNAPSHOT_INDEX] });
            log.persist({ entries: [logEntry(SNAPSHOT_INDEX + 1, TERM)] });
            await applyToProjection(projection, SNAPSHOT_INDEX + 1, bulkEntry(SNAPSHOT_INDEX + 1));
            assert.equal((await projection.stateHash()).hash, hashes[SNAPSHOT_INDEX + 1]);
            outcomes.installed += 1;
          }
          await node.close();
          assert.equal(checkStore(directory).kind, 'whole');
          const leftovers = readdirSync(paths.directory).filter((file) => /^snapshot.*(?<!new)$/.test(file));
          assert.deepEqual(leftovers, log.base.index > 0 ? [] : ['snapshot.partial', 'snapshot.partial-head']);
        },
      });
      removeDirectory(path);
      t.diagnostic(`${kills} kills: ${JSON.stringify(outcomes)}`);
      assert.ok(outcomes.old > 0 && outcomes.installed > 0 && outcomes.finished > 0);
    });

  test('snapshot installation over a log that lost entries restores the vote from the guard file, and fails without that file (I8)', async () => {
    const guardHardState = { term: TERM + 1, votedFor: 'n2/other' as MemberId };
    const configuration = { members: [{ nodeId: 'n2', instance: 'other', kind: 'voter' }] } as unknown as Configuration;
    for (const guard of ['whole', 'damaged']) {
      const path = await createReceiver(3);
      const paths = groupPaths(path);
      writeInstallMarker(paths, { index: SNAPSHOT_INDEX, term: TERM, configuration });
      openGuardFile(paths.guard, { ...guardHardState, lastIndex: 12, checksum: 1 }).close();
      if (guard === 'whole') {
        const node = await openSnapshotNode(path);
        const { log, projection } = node;
        assert.deepEqual(
          [log.base.index, log.lastIndex, log.hardState],
          [SNAPSHOT_INDEX, SNAPSHOT_INDEX, guardHardState],
        );
        assert.deepEqual(log.base.configuration, configuration);
        assert.equal(log.lostTail, true, 'no vote before it has caught up');
        assert.deepEqual(await projection.stateHash(), { index: SNAPSHOT_INDEX, hash: hashes[SNAPSHOT_INDEX] });
        await node.close();
        assert.equal(checkStore(path).kind, 'whole');
      } else {
        writeFileSync(paths.guard, 'rubbish');
        const directory = openDataDirectory(path, testNode);
        for (const _start of [1, 2])
          assert.throws(
            () => finishSnapshotInstall(directory),
            (error) =>
              error instanceof StorageRefused && /guard file/.test(error.message) && /empty/.test(error.remedy),
          );
        directory.close();
      }
      removeDirectory(path);
    }
  });

  test('a corrupt install marker is removed if no file has been replaced yet', async () => {
    const path = await createReceiver(3);
    writeFileSync(groupPaths(path).installMarker, 'rubbish');
    const node = await openSnapshotNode(path);
    assert.deepEqual([node.log.lastIndex, node.projection.appliedIndex], [3, LOCAL_INDEX]);
    await node.close();
    assert.equal(existsSync(groupPaths(path).installMarker), false);
    removeDirectory(path);
  });
});
