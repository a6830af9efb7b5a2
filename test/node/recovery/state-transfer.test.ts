import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { test } from 'node:test';
import { StateFetcher } from '../../../src/node/recovery/state-transfer.ts';
import { toSnapshotChunk } from '../../../src/store/snapshots/snapshot-store.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createManualClock } from '../../sim/year/manual-clock.ts';
import { removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';

const CHUNKS = 30;
const { checksum } = toSnapshotChunk(Buffer.from('x'));
const head = { snapshotId: 's', index: 1, term: 1, bytes: CHUNKS + 1, configuration: { members: [] } };

for (const chunkMs of [100, 700, 2_800])
  test(`a repair skips a silent member, and repeats few chunks if each takes ${chunkMs} ms and one is lost`, async (t) => {
    const directory = temporaryDirectory();
    t.after(() => removeDirectory(directory));
    const paths = groupPaths(directory);
    mkdirSync(paths.directory, { recursive: true });
    const clock = createManualClock(0);
    const offsets: number[] = [];
    let busyUntilMs = 0;
    let receivedBytes = 0;
    let requested = Promise.withResolvers<void>();
    requested.resolve();
    const fetcher = new StateFetcher({
      others: () => ['silent', 'slow'],
      clock,
      machineHost: { clock: { setTimeout, clearTimeout }, onTransition: () => {} },
      send(to, { offset }) {
        requested.resolve();
        if (to === 'silent' || offsets.push(offset) === 20) return;
        busyUntilMs = Math.max(busyUntilMs, clock.nowMs()) + chunkMs;
        clock.setTimer(busyUntilMs - clock.nowMs(), () => {
          // The clock stands still while a new chunk is written.
          if (offset === receivedBytes) requested = Promise.withResolvers();
          receivedBytes = Math.max(receivedBytes, offset + 1);
          fetcher.handleResponse(to, { piece: { head, offset, data: btoa('x'), checksum } });
        });
      },
    });
    const stop = new AbortController();
    const fetched = fetcher.fetch(paths, 0, stop.signal);
    while (receivedBytes < CHUNKS) {
      await clock.advance(100);
      await requested.promise;
      assert.ok(offsets.length <= 1.3 * CHUNKS && clock.nowMs() < 5_000 + 1.3 * CHUNKS * chunkMs, offsets.join());
    }
    stop.abort();
    assert.equal(await fetched, null);
  });
