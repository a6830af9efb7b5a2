import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, test } from 'node:test';
import type { Configuration, InstanceId, MemberId, NodeId } from '../../src/raft/types.ts';
import type { AppliedPosition } from '../../src/store/log/log-recovery.ts';
import { type LogStore, StorageRefused } from '../../src/store/log/log-store.ts';
import { logEntries, logEntry } from './log-store.ts';

export interface LogRecoveryUnderTest {
  /** Opens a store on the same disk each time. The previous store must be closed. */
  open(options?: { readonly onLostTail?: 'refuse' | 'recover'; readonly state?: AppliedPosition }): LogStore;
  /**
   * Removes the last `count` entries although they were acknowledged. With `guardToo`, the guard file no longer reveals
   * the loss either. The store must be closed.
   */
  loseTail(count: number, guardToo: boolean): void;
  /**
   * Saves the current content of the log file. The returned function rolls the file back to it, as happens when SQLite
   * loses its WAL. The store must be closed for the rollback.
   */
  checkpoint(): (guardToo: boolean) => void;
  remove(): void;
}

const EVERYTHING = Number.MAX_SAFE_INTEGER;
const hardState = { term: 4, votedFor: 'n1/a' as MemberId };
const twoVoters: Configuration = {
  members: ['n1', 'n2'].map((node) => ({ nodeId: node as NodeId, instance: `${node}-i` as InstanceId, kind: 'voter' })),
};
const jointConfiguration: Configuration = { members: [...twoVoters.members.slice(0, 1)], outgoing: twoVoters.members };
const WRITTEN = [logEntry(1, 0, JSON.stringify(twoVoters), 'configuration'), ...logEntries(2, 20, 3)];
const isCorruption = (error: unknown): boolean => error instanceof StorageRefused && error.code === 'damaged';
/** A state that has applied more entries than the log still has. */
const stateAhead: AppliedPosition = {
  appliedIndex: 18,
  lastIncluded: { index: 18, term: 3, configuration: jointConfiguration },
};

/** The contract tests for how every log store implementation handles a lost tail (known bug 30). */
export function logRecoveryContract(name: string, create: () => LogRecoveryUnderTest): void {
  describe(`log recovery contract: ${name}`, () => {
    let disk: LogRecoveryUnderTest;
    let store: LogStore;
    beforeEach(() => {
      disk = create();
      store = disk.open();
      store.persist({ hardState, entries: WRITTEN });
    });
    afterEach(() => {
      store.close();
      disk.remove();
    });
    const loseEntries = (count: number, guardToo = false): void => {
      store.close();
      disk.loseTail(count, guardToo);
    };
    const recover = (state?: AppliedPosition): void => {
      store.close();
      store = disk.open({ onLostTail: 'recover', ...(state === undefined ? {} : { state }) });
    };

    test('the log store reports no lost entries for an intact log, whether or not it is opened in recovery mode', () => {
      for (const onLostTail of ['refuse', 'recover'] as const) {
        store.close();
        store = disk.open({ onLostTail, state: { appliedIndex: 20, lastIncluded: null } });
        assert.equal(store.lostTail, false);
        assert.deepEqual(store.read(1, EVERYTHING), WRITTEN);
      }
    });

    test('opening a log that lost its last entries fails by default, while recovery mode keeps the intact entries and the vote', () => {
      loseEntries(5);
      assert.throws(() => disk.open(), isCorruption);
      recover({ appliedIndex: 15, lastIncluded: null });
      assert.equal(store.lostTail, true);
      assert.deepEqual(store.read(1, EVERYTHING), WRITTEN.slice(0, 15));
      assert.deepEqual(store.hardState, hardState);
      store.persist({ entries: [logEntry(16, 4, 'new')] });
      assert.equal(store.lastOfKind('configuration', 16)?.index, 1);
    });

    test('the lostTail flag survives restarts, compaction and resets until the node has caught up', () => {
      loseEntries(5);
      recover();
      recover();
      assert.equal(store.lostTail, true, 'a second crash before it caught up');
      store.persist({ entries: logEntries(16, 30, 4) });
      store.compact(20, twoVoters, 100);
      store.resetTo({ index: 40, term: 4, configuration: twoVoters });
      store.close();
      store = disk.open();
      assert.equal(store.lostTail, true, 'a snapshot alone does not restore all acknowledged entries');
      store.markRecovered();
      assert.equal(store.lostTail, false);
      recover();
      assert.equal(store.lostTail, false);
    });

    test('when the leader detects that a follower lost log entries, the follower’s lostTail flag is persisted until it is cleared', () => {
      store.markTailLost();
      store.markTailLost();
      assert.equal(store.lostTail, true);
      recover();
      assert.equal(store.lostTail, true);
      assert.deepEqual(store.read(1, EVERYTHING), WRITTEN);
      store.markRecovered();
      store.markRecovered();
      store.close();
      store = disk.open();
      assert.equal(store.lostTail, false);
    });

    for (const guardToo of [false, true])
      test(`log recovery restarts a truncated log after the state’s applied index${guardToo ? '; nothing else told of the loss' : ''}`, () => {
        loseEntries(5, guardToo);
        recover(stateAhead);
        for (const again of [false, true]) {
          if (again) recover(stateAhead);
          assert.equal(store.lostTail, true);
          assert.deepEqual([store.base.index, store.base.term, store.lastIndex, store.lastTerm], [18, 3, 18, 3]);
          assert.deepEqual(
            store.base.configuration,
            jointConfiguration,
            'the configuration at that index, whose entry the log lost',
          );
          assert.deepEqual(store.hardState, hardState);
          assert.deepEqual(store.read(19, EVERYTHING), []);
        }
        store.persist({ entries: logEntries(19, 21, 4) });
        recover({ ...stateAhead, appliedIndex: 21 });
        assert.deepEqual(store.read(19, EVERYTHING), logEntries(19, 21, 4));
      });

    for (const guardToo of [false, true]) {
      const suffix = guardToo ? ', with the guard file rolled back too' : '';
      const replaceAndRollBack = (replacedFrom: number): void => {
        const rollBack = disk.checkpoint();
        const hardState = { term: 5, votedFor: 'n2/a' as MemberId };
        store.persist({ hardState, entries: logEntries(replacedFrom, 22, 5) });
        store.close();
        rollBack(guardToo);
      };

      test(`a log that rolled back to overwritten entries is detected as inconsistent with the state, at any length${suffix}`, () => {
        replaceAndRollBack(16);
        const state = { appliedIndex: 18, lastIncluded: { index: 18, term: 5, configuration: jointConfiguration } };
        if (guardToo) {
          // The guard file that recorded term 5 is lost. The last entry of the state therefore has a term that this
          // disk has never seen.
          assert.throws(() => disk.open({ onLostTail: 'recover', state }), isCorruption);
          return;
        }
        assert.throws(() => disk.open({ state }), isCorruption);
        recover(state);
        assert.equal(store.lostTail, true);
        assert.deepEqual([store.base.index, store.base.term, store.lastIndex], [18, 5, 18]);
        assert.deepEqual(store.base.configuration, jointConfiguration);
        assert.deepEqual(store.hardState, { term: 5, votedFor: 'n2/a' });
      });

      test(`a rolled-back log that contains the state’s last entry is retained${suffix}`, () => {
        replaceAndRollBack(16);
        recover({ appliedIndex: 15, lastIncluded: { index: 15, term: 3, configuration: twoVoters } });
        assert.equal(store.lostTail, !guardToo);
        assert.deepEqual(store.read(1, EVERYTHING), WRITTEN);
      });
    }

    test('opening a log that lost its membership configuration fails as corrupt, unless the state file supplies the configuration', () => {
      loseEntries(20);
      assert.throws(() => disk.open({ onLostTail: 'recover' }), isCorruption);
      assert.throws(() => disk.open(), isCorruption);
      recover(stateAhead);
      assert.deepEqual([store.base.index, store.lostTail], [18, true]);
    });

    test('log recovery fails if the state is from a later term than the last known vote (I8)', () => {
      loseEntries(5);
      const lastIncluded = { index: 18, term: hardState.term + 1, configuration: twoVoters };
      assert.throws(() => recover({ appliedIndex: 18, lastIncluded }), isCorruption);
    });

    test('log recovery restores a vote that only the guard record has kept (I8)', () => {
      const rollBack = disk.checkpoint();
      const later = { ...hardState, term: hardState.term + 1 };
      store.persist({ hardState: later, entries: [] });
      store.close();
      rollBack(false);
      assert.throws(() => disk.open(), isCorruption);
      recover();
      assert.deepEqual([store.hardState, store.lostTail], [later, true]);
    });

    test('log recovery fails if the snapshot metadata is missing or does not match the applied index', () => {
      loseEntries(5);
      for (const lastIncluded of [null, { index: 17, term: 3, configuration: twoVoters }])
        assert.throws(
          () => disk.open({ onLostTail: 'recover', state: { appliedIndex: 18, lastIncluded } }),
          isCorruption,
        );
      recover(stateAhead);
      assert.equal(store.base.index, 18);
    });
  });
}
