import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Configuration } from '../../src/raft/types.ts';
import { type LastIncluded, StorageRefused } from '../../src/store/log/log-store.ts';
import type { Projection, ProjectionStart } from '../../src/store/state/projection.ts';
import { applyEntry } from '../../src/tasks/log/entry.ts';
import { createMemoryLogDisk, openMemoryLogStore } from '../sim/memory/memory-log-store.ts';
import { drawHistory } from '../store/projection-history.ts';
import type { DeclareTest } from '../support/randomized.ts';
import { InMemoryEntities } from '../tasks/in-memory-entities.ts';
import { Scenario } from '../tasks/scenario.ts';
import { logEntry } from './log-store.ts';
import { type ProjectionUnderTest, referenceHash, replayEntries } from './projection.ts';
import { createReadOracle, queryEverything } from './projection-queries.ts';

/** The contract tests for replacing the state of a projection with a snapshot (paper §7). */
export function projectionReplacementContract(
  name: string,
  create: () => Promise<ProjectionUnderTest>,
  declareTest: DeclareTest,
): void {
  describe(`projection replacement contract: ${name}`, () => {
    let disk: ProjectionUnderTest;
    let projection: Projection & { readonly start: ProjectionStart };
    beforeEach(async () => {
      disk = await create();
      projection = await disk.open();
    });
    afterEach(async () => {
      await projection.close({ flush: false });
      await disk.remove();
    });
    const reopen = async (flush: boolean): Promise<void> => {
      await projection.close({ flush });
      projection = await disk.open();
    };

    declareTest('a snapshot replaces the state, including unflushed changes and a running flush (§7)', async () => {
      const localHistory = await drawHistory(500, 11);
      const remoteHistory = await drawHistory(500, 12);
      const snapshotHistory = remoteHistory.slice(0, 60);
      assert.ok(localHistory.length > 20 && remoteHistory.length > 70);
      const state = new InMemoryEntities();
      for (const content of snapshotHistory) applyEntry(state, content);
      for (const when of ['at once', 'unflushed', 'flushing', 'flushed'] as const) {
        await projection.close({ flush: false });
        await disk.remove();
        disk = await create();
        projection = await disk.open();
        if (when !== 'at once') await replayEntries(projection, localHistory.slice(0, 10));
        if (when === 'flushed') await projection.flush();
        await replayEntries(projection, localHistory.slice(0, 20));
        const { entities } = projection;
        const flushing = when === 'flushing' ? projection.flush() : undefined;
        const file = await disk.receive(snapshotHistory);
        await projection.replaceWith(file);
        await flushing;
        for (const again of [false, true]) {
          if (again) await reopen(false);
          assert.deepEqual(
            [projection.appliedIndex, projection.durableIndex, projection.overlaySize],
            [snapshotHistory.length, snapshotHistory.length, 0],
          );
          assert.deepEqual(projection.entities.meta(), state.meta());
          assert.deepEqual(
            await queryEverything(projection, state),
            await queryEverything(createReadOracle(state), state),
            when,
          );
          assert.deepEqual(await projection.stateHash(), {
            index: snapshotHistory.length,
            hash: await referenceHash(snapshotHistory),
          });
          const scheduled = [...state.tasks.values()].filter((task) => task.state === 'scheduled').length;
          assert.deepEqual(
            [projection.counts.executions, projection.counts.tasks.scheduled],
            [state.executions.size, scheduled],
          );
          if (!again)
            assert.equal(projection.entities, entities, 'an existing reference to the entities sees the new state');
        }
        assert.deepEqual(projection.start.appliedIndex, snapshotHistory.length);
      }
      await replayEntries(projection, remoteHistory);
      for (const content of remoteHistory.slice(snapshotHistory.length)) applyEntry(state, content);
      await reopen(true);
      assert.deepEqual(await projection.stateHash(), {
        index: remoteHistory.length,
        hash: await referenceHash(remoteHistory),
      });
      assert.deepEqual(await queryEverything(projection, state), await queryEverything(createReadOracle(state), state));
    });

    declareTest(
      'a flush requested while a snapshot replaces the state writes none of the old state into the new one (I4)',
      async () => {
        const localHistory = (await drawHistory(500, 11)).slice(0, 20);
        const snapshotHistory = (await drawHistory(500, 12)).slice(0, 60);
        const stateOf = async (entries: typeof localHistory) => ({
          index: entries.length,
          hash: await referenceHash(entries),
        });
        const after = await stateOf(snapshotHistory);
        const file = await disk.receive(snapshotHistory);
        for (const [count, isInvalid] of [
          [10, true],
          [20, false],
        ] as const) {
          await replayEntries(projection, localHistory.slice(0, count));
          const before = await stateOf(localHistory.slice(0, count));
          let isDone = false;
          const replaced = projection.replaceWith(isInvalid ? `${file}-not` : file).finally(() => {
            isDone = true;
          });
          const outcome = isInvalid ? assert.rejects(replaced, StorageRefused) : replaced;
          const pendingHashes: ReturnType<Projection['stateHash']>[] = [];
          while (!isDone) {
            await nextTurn();
            pendingHashes.push(projection.stateHash());
          }
          await outcome;
          for (const found of await Promise.all(pendingHashes))
            assert.deepEqual(found, found.index === count ? before : after);
          assert.deepEqual(await projection.stateHash(), isInvalid ? before : after);
        }
        await reopen(true);
        assert.deepEqual(await projection.stateHash(), after);
      },
    );

    const lastIncluded = (): LastIncluded | null => projection.lastIncluded;

    declareTest(
      'each flush of the projection records its last included log entry, and a copy of the file keeps that record',
      async () => {
        const given = new Scenario().create();
        await replayEntries(projection, given.entries);
        await projection.flush();
        assert.equal(lastIncluded(), null, 'no log was named');
        const members = (count: number): Configuration => ({ members: [], featureLevel: count });
        const log = openMemoryLogStore(createMemoryLogDisk());
        const configured = (index: number) => logEntry(index, 1, JSON.stringify(members(index)), 'configuration');
        const written = [configured(1), logEntry(2, 1), logEntry(3, 2), configured(4)];
        log.persist({ hardState: { term: 2, votedFor: null }, entries: written.map((one) => ({ ...one, term: 2 })) });
        projection.attachLog(log);
        given.when({ type: 'PauseTask', version: null });
        given.when({ type: 'ResumeTask', version: null });
        await replayEntries(projection, given.entries);
        assert.equal(lastIncluded(), null, 'not flushed');
        await projection.flush();
        const end: LastIncluded = { index: 3, term: 2, configuration: members(1) };
        for (const again of [false, true]) {
          if (again) await reopen(false);
          assert.deepEqual(lastIncluded(), end);
        }
        log.resetTo({ index: 4, term: 2, configuration: members(4) });
        projection.attachLog(log);
        given.when({ type: 'PauseTask', version: null });
        await replayEntries(projection, given.entries);
        await projection.flush();
        assert.deepEqual(lastIncluded(), { index: 4, term: 2, configuration: members(4) }, 'at the very base');
        const file = await disk.receive(given.entries.slice(0, 1), end.configuration);
        await projection.replaceWith(file);
        assert.deepEqual(lastIncluded(), { index: 1, term: 0, configuration: end.configuration });
        await reopen(false);
        assert.deepEqual(lastIncluded()?.configuration, end.configuration);
      },
    );

    declareTest('replacing the state with an invalid file is rejected and changes nothing', async () => {
      const given = new Scenario().create();
      await replayEntries(projection, given.entries);
      await projection.flush();
      await assert.rejects(projection.replaceWith(`${await disk.receive([])}-not`), StorageRefused);
      given.when({ type: 'PauseTask', version: null });
      await replayEntries(projection, given.entries);
      await projection.flush();
      await reopen(false);
      assert.equal(projection.start.appliedIndex, 2);
      assert.equal((await projection.readTask(given.taskId))?.state, 'paused');
    });

    declareTest(
      'a disk failure while a snapshot replaces the state is reported once and stops the projection',
      async () => {
        const given = new Scenario().create();
        await replayEntries(projection, given.entries);
        await projection.flush();
        const file = await disk.receive([]);
        const failures: Error[] = [];
        projection.onFailure((error) => failures.push(error));
        disk.failReplacements();
        await assert.rejects(projection.replaceWith(file));
        await assert.rejects(projection.flush());
        assert.equal(failures.length, 1);
      },
    );
  });
}
