import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, test } from 'node:test';
import * as fc from 'fast-check';
import { InvariantBroken } from '../../src/lib/base/invariant.ts';
import type { Configuration } from '../../src/raft/types.ts';
import type { LastIncludedSource } from '../../src/store/log/log-store.ts';
import type { DuePosition } from '../../src/store/state/positions.ts';
import type { Projection, ProjectionStart } from '../../src/store/state/projection.ts';
import type { DeadLetter } from '../../src/store/state/queries/failures.ts';
import type { PruneCriteria } from '../../src/store/state/queries/retention.ts';
import {
  applyEntry,
  collectEntityRefs,
  type EntryContent,
  findRejectedIndexes,
  type LogDecision,
} from '../../src/tasks/log/entry.ts';
import { encodeEntry } from '../../src/tasks/log/entry-codec.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { openMemoryProjection } from '../sim/memory/memory-projection.ts';
import { type HistoryStep, historyOf, historySteps } from '../store/projection-history.ts';
import { type DeclareTest, randomizedTest } from '../support/randomized.ts';
import { isThorough } from '../support/thorough.ts';
import { InMemoryEntities } from '../tasks/in-memory-entities.ts';
import { responseOutcome, Scenario, START_MS } from '../tasks/scenario.ts';
import { createReadOracle, FAR_FUTURE_MS, queryEverything, readAllPages } from './projection-queries.ts';

/** The fixture for the projection contract tests. Each implementation runs them on its own disk. */
export interface ProjectionUnderTest {
  /** Opens a projection on the same disk each time. The previous one must be closed. It flushes only on request. */
  open(): Promise<Projection & { readonly start: ProjectionStart }>;
  /** Makes all writes of the open projection fail from now on, as on a full disk. */
  failWrites(): Promise<void>;
  /** Makes every replacement of the state fail from now on, at the point when the old file is already closed. */
  failReplacements(): void;
  /** Builds another projection from these entries and copies it to this disk with `copyTo`. Returns the file name. */
  receive(from: readonly EntryContent[], configuration?: Configuration | null): Promise<string>;
  remove(): Promise<void>;
}

/** Applies an entry as a node does: loads the entities that it needs, and then applies it synchronously. */
export async function applyToProjection(projection: Projection, index: number, content: EntryContent): Promise<void> {
  // Entries are still applied when the state can no longer be written.
  await projection.waitForCapacity().catch(() => undefined);
  for (let missing = projection.findMissing(collectEntityRefs(content)); missing.length > 0;) {
    await projection.load(collectEntityRefs(content));
    missing = projection.findMissing(collectEntityRefs(content));
  }
  projection.rejectedDecisions.add(index, findRejectedIndexes(applyEntry(projection.entities, content)));
  projection.markApplied(index, encodeEntry(content));
}

/** A minimal log stub for a projection. Every entry has term 0, and there is one configuration. */
export const createLogStub = (configuration: Configuration | null): LastIncludedSource => ({
  base: { index: 0, term: 0, checksum: '00000000', configuration },
  termAt: () => 0,
  lastOfKind: () => undefined,
});

export async function replayEntries(projection: Projection, entries: readonly EntryContent[]): Promise<void> {
  for (const [at, content] of entries.entries())
    if (at + 1 > projection.appliedIndex) await applyToProjection(projection, at + 1, content);
}

/** Returns the state hash after these entries, as computed by the in-memory projection. */
export async function referenceHash(entries: readonly EntryContent[]): Promise<string> {
  const reference = openMemoryProjection();
  await replayEntries(reference, entries);
  return (await reference.stateHash()).hash;
}

type Create = () => Promise<ProjectionUnderTest>;
type Interruption = 'none' | 'flush' | 'begin-flush' | 'reopen' | 'crash' | 'ask';
interface InterruptedStep {
  readonly step: HistoryStep;
  readonly afterwards: Interruption;
}

/**
 * The contract tests for a projection. `runs` is the number of random histories, and `npm run verify` runs ten times as
 * many. `declareTest` declares most of the other tests.
 */
export function projectionContract(name: string, runs: number, create: Create, declareTest: DeclareTest): void {
  describe(`projection contract: ${name}`, () => {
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
    /** Applies the entries that the scenario has added since the last call. */
    const applyNewEntries = async ({ entries }: Scenario): Promise<void> => replayEntries(projection, entries);
    const dueNow = async (untilMs = FAR_FUTURE_MS): Promise<readonly string[]> =>
      (await projection.dueAfter(null, untilMs, 1_000)).map(({ taskId, run }) => `${taskId}/${run}`);

    test('a new projection is empty', async () => {
      assert.deepEqual(projection.start, { appliedIndex: 0, meta: { lastTaskId: '0', logTimeMs: 0, nodes: {} } });
      assert.deepEqual([projection.appliedIndex, projection.durableIndex, projection.overlaySize], [0, 0, 0]);
      assert.deepEqual(projection.counts.executions, 0);
      const empty = new InMemoryEntities();
      assert.deepEqual(await queryEverything(projection, empty), await queryEverything(createReadOracle(empty), empty));
      assert.equal((await projection.stateHash()).hash, await referenceHash([]));
    });

    test('a payload search finds the same short bodies before and after a flush, in each common spelling', async () => {
      const bodies = {
        none: null,
        plain: '{"order":4711,"to":"Müller/😀"}',
        php: String.raw`{"to":"M\u00fcller\/\ud83d\ude00"}`,
        slashes: String.raw`{"to":"Müller\/😀"}`,
        letters: String.raw`{"to":"M\u00FCller/\uD83D\uDE00"}`,
        gson: String.raw`"a\u003d1\u0026b"`,
        go: String.raw`"a=1\u0026b"`,
        quoted: JSON.stringify('say "5%" in C:\\tmp'),
        longest: `"${'4711'.padEnd(3_997, 'é')}"`,
        tooLong: `{"data":"${'4711'.padEnd(3_989, 'x')}"}`,
      };
      const expected = {
        '4711': ['plain', 'longest'],
        '"ORDER":4711,': ['plain'],
        '"to":"müller/😀"': ['plain', 'php', 'slashes', 'letters'],
        'a=1&b': ['gson', 'go'],
        '"5%" in c:\\t': ['quoted'],
        '%': ['quoted'],
        '47_1': [],
        '4711\0': [],
        example: [],
        null: [],
      };
      const given = new Scenario();
      for (const [name, body] of Object.entries(bodies))
        given.create({ name, callback: { url: 'https://a.example/4711', method: 'POST', headers: {}, body } });
      await applyNewEntries(given);
      for (const isFlushed of [false, true]) {
        if (isFlushed) await reopen(true);
        for (const [payload, names] of Object.entries(expected))
          for (const list of ['listTasks', 'listTaskSummaries'] as const) {
            const found = (await projection[list]({ payload }, null, 100)).map(({ definition }) => definition.name);
            assert.deepEqual(found, names, `${list} of ${payload}, flushed: ${isFlushed}`);
          }
      }
    });

    test('the projection records which conditional writes of each entry were rejected, across flushes, crashes and snapshots', async () => {
      const given = new Scenario().create();
      const created = given.entries[0] as EntryContent;
      // The task id is already taken, so one of the two decisions is rejected.
      const again: EntryContent = { ...created, pairs: [...created.pairs, { requires: [], events: [], by: 'test' }] };
      await applyToProjection(projection, 1, created);
      await applyToProjection(projection, 2, again);
      await reopen(true);
      await applyToProjection(projection, 3, again);
      const known = (): unknown => [
        projection.rejectedDecisions.knownAfter,
        ...[1, 2, 3].map((at) => projection.rejectedDecisions.at(at)),
      ];
      assert.deepEqual(known(), [0, [], [0], [0]]);
      await reopen(false);
      assert.deepEqual(known(), [0, [], [0], []], 'the third is to be applied again');
      await projection.replaceWith(await disk.receive([created]));
      assert.ok(projection.rejectedDecisions.knownAfter <= 1);
      assert.deepEqual(projection.rejectedDecisions.at(2), []);
    });

    randomizedTest(
      'projection queries and state hash match a reference model for any sequence of flushes, reopens and crashes (I4)',
      async () => {
        const interruptedSteps = fc.array(
          fc.record<InterruptedStep>({
            step: historySteps(1).map(([only]) => only as HistoryStep),
            afterwards: fc.constantFrom<Interruption>(
              ...(['none', 'none', 'none', 'none', 'none', 'none', 'none'] as const),
              ...(['flush', 'flush', 'begin-flush', 'begin-flush', 'ask', 'reopen', 'crash'] as const),
            ),
          }),
          // fast-check prefers short histories, but bugs need several steps to appear.
          { maxLength: 80, size: 'max' },
        );
        await fc.assert(
          fc.property(
            interruptedSteps.map((all) => all.filter(({ step }) => step !== undefined)),
            async (all) => {
              await projection.close({ flush: false });
              await disk.remove();
              disk = await create();
              projection = await disk.open();
              const entries = historyOf(all.map(({ step }) => step));
              const state = new InMemoryEntities();
              for (const [at, content] of entries.entries()) {
                applyEntry(state, content);
                await applyToProjection(projection, at + 1, content);
                const afterwards = all[at]?.afterwards ?? 'none';
                if (afterwards === 'flush') await projection.flush();
                else if (afterwards === 'begin-flush') projection.flush().catch(() => undefined);
                else if (afterwards === 'ask')
                  assert.deepEqual(
                    await queryEverything(projection, state),
                    await queryEverything(createReadOracle(state), state),
                  );
                else if (afterwards === 'reopen' || afterwards === 'crash') {
                  await reopen(afterwards === 'reopen');
                  const { appliedIndex } = projection.start;
                  assert.ok(appliedIndex <= at + 1);
                  if (afterwards === 'reopen') assert.equal(appliedIndex, at + 1);
                  // The state is exactly that of some earlier index. The rest is replayed from the log.
                  assert.equal(
                    (await projection.stateHash()).hash,
                    await referenceHash(entries.slice(0, appliedIndex)),
                  );
                  await replayEntries(projection, entries.slice(0, at + 1));
                }
              }
              assert.deepEqual(
                await queryEverything(projection, state),
                await queryEverything(createReadOracle(state), state),
              );
              const { index, hash } = await projection.stateHash();
              assert.equal(index, entries.length);
              assert.equal(hash, await referenceHash(entries));
              assert.deepEqual(
                await queryEverything(projection, state),
                await queryEverything(createReadOracle(state), state),
              );
              const tasks = [...state.tasks.values()];
              for (const kind of ['scheduled', 'paused', 'completed', 'cancelled'] as const)
                assert.equal(projection.counts.tasks[kind], tasks.filter((task) => task.state === kind).length, kind);
              assert.equal(projection.counts.executions, state.executions.size);
            },
          ),
          // Every step writes to a disk, so shrinking a failed case would take minutes. Its seed is printed instead.
          { numRuns: isThorough ? 10 * runs : runs, endOnFailure: true },
        );
      },
    );

    declareTest(
      'pausing a task removes its waiting executions from the due list, and resuming restores them',
      async () => {
        const given = new Scenario().create();
        given.when({ type: 'RunTask', version: null });
        const task = `${given.taskId}/0`;
        const run = `${given.taskId}/1`;
        await applyNewEntries(given);
        assert.deepEqual(await dueNow(), [run, task]);
        given.when({ type: 'PauseTask', version: null });
        await applyNewEntries(given);
        assert.deepEqual(await dueNow(), [], 'while nothing is flushed');
        await projection.flush();
        assert.deepEqual(await dueNow(), [], 'from the file');
        await reopen(true);
        given.when({ type: 'ResumeTask', version: null });
        await applyNewEntries(given);
        assert.deepEqual(await dueNow(), [run, task], 'resumed in memory, the execution is in the file');
        const flushing = projection.flush();
        assert.deepEqual(await dueNow(), [run, task], 'while it is being flushed');
        await flushing;
        assert.deepEqual(await dueNow(), [run, task]);
        await reopen(true);
        assert.deepEqual(await dueNow(), [run, task]);
      },
    );

    declareTest(
      'thousands of tasks due at one instant are paged in id order, from memory and from the file',
      async () => {
        const count = 2_500;
        const ids = await createTasksDueAt(projection, count, START_MS + 60_000);
        await projection.flush();
        // Every third task gets a manual run, which is due before its schedule.
        const pairs = ids
          .filter((_, at) => at % 3 === 0)
          .map(
            (taskId): LogDecision => ({
              requires: [{ type: 'task-exists', taskId }],
              events: [{ type: 'ExecutionRequested', taskId, run: 1, executionId: `${taskId}-run-1` as never }],
              by: 'test',
            }),
          );
        await applyToProjection(projection, projection.appliedIndex + 1, {
          v: ENTRY_VERSION,
          atMs: START_MS + 1,
          pairs,
        });
        const expected = [
          ...ids.filter((_, at) => at % 3 === 0).map((taskId) => ({ dueAtMs: START_MS + 1, taskId, run: 1 })),
          ...ids.map((taskId) => ({ dueAtMs: START_MS + 60_000, taskId, run: 0 })),
        ];
        const page = (after: DuePosition | null) => projection.dueAfter(after, START_MS + 60_000, 777);
        assert.deepEqual(await readAllPages<DuePosition, DuePosition>(page, (position) => position), expected);
        const flushing = projection.flush();
        assert.deepEqual(
          await readAllPages<DuePosition, DuePosition>(page, (position) => position),
          expected,
          'meanwhile',
        );
        await flushing;
        assert.deepEqual(
          await readAllPages<DuePosition, DuePosition>(page, (position) => position),
          expected,
          'afterwards',
        );
        assert.deepEqual(await projection.dueAfter(null, START_MS, 10), []);
      },
    );

    declareTest(
      'scanDue returns each run’s queue routing fields from memory and from the file, without loading its task',
      async () => {
        const callback = { url: 'https://a.example/x?"\\', method: 'POST', headers: {}, body: null } as const;
        const routing = { namespace: 'shop', overlap: 'skip', delivery: 'at_most_once', completion: 'report' } as const;
        const given = new Scenario().create({ ...routing, callback });
        given.when({ type: 'RunTask', version: null });
        await applyNewEntries(given);
        const scan = async () =>
          (await projection.scanDue(null, FAR_FUTURE_MS, 10)).map(({ run, routing: found }) => {
            const { namespace, overlap, delivery, completion, limit } = found ?? assert.fail('no routing');
            return { run, url: found.callback.url, namespace, overlap, delivery, completion, limit };
          });
        const { url } = given.task.definition.callback;
        const expected = [1, 0].map((run) => ({ run, url, ...routing, limit: undefined }));
        assert.deepEqual(await scan(), expected);
        await reopen(true);
        assert.deepEqual(await scan(), expected);
        assert.equal(projection.findMissing([{ kind: 'task', taskId: given.taskId }]).length, 1);
      },
    );

    declareTest(
      'scanDue in runs-only mode returns due runs but not due tasks, across pages, from memory and from the file',
      async () => {
        const ids = await createTasksDueAt(projection, 30, START_MS + 60_000);
        // The runs are due before, at and after the due time of all tasks.
        const expected = [1, 60_000, 90_000].flatMap((afterMs, group) =>
          ids.slice(5 * group, 5 * group + 5).map((taskId) => ({ dueAtMs: START_MS + afterMs, taskId, run: 1 })),
        );
        const request = async (runs: readonly DuePosition[]): Promise<void> => {
          for (const { dueAtMs: atMs, taskId, run } of runs) {
            const events = [
              { type: 'ExecutionRequested', taskId, run, executionId: `${taskId}-run-1` as never },
            ] as const;
            const pairs: LogDecision[] = [{ requires: [{ type: 'task-exists', taskId }], events, by: 'test' }];
            await applyToProjection(projection, projection.appliedIndex + 1, { v: ENTRY_VERSION, atMs, pairs });
          }
        };
        const scan = (untilMs = FAR_FUTURE_MS) =>
          readAllPages<DuePosition, DuePosition>(
            async (after) =>
              (await projection.scanDue(after, untilMs, 2, 'runs')).map(
                ({ routing: _routing, ...position }) => position,
              ),
            (position) => position,
          );
        assert.deepEqual(await scan(), []);
        await request(expected.slice(0, 7));
        assert.deepEqual(await scan(), expected.slice(0, 7), 'from memory');
        await projection.flush();
        await request(expected.slice(7));
        assert.deepEqual(await scan(), expected, 'from both');
        await reopen(true);
        assert.deepEqual(await scan(), expected, 'from the file');
        assert.deepEqual(await scan(START_MS + 60_000), expected.slice(0, 10));
      },
    );

    async function listPrunable(criteria: Partial<PruneCriteria>) {
      const defaults = { runs: 50, ageMs: null, nowMs: START_MS, leaps: undefined };
      return (await projection.listPrunable({ ...defaults, ...criteria }, null, 5)).rows;
    }

    declareTest('listPrunable prefers each of a task’s own limits to the default, and follows updates', async () => {
      const given = new Scenario().create({ schedule: '* * * * * *', history: { runs: 1 } });
      for (let run = 1; run <= 70; run += 1) {
        given.after(1_000).claim();
        given.outcome(run, responseOutcome(200));
      }
      const countPrunable = async (history: { runs?: number; ageMs?: number } | null, defaults = {}) => {
        given.when({ type: 'UpdateTask', version: null, changes: { history } });
        await applyNewEntries(given);
        return (await listPrunable({ nowMs: given.nowMs, ...defaults }))[0]?.runs.length ?? 0;
      };
      assert.equal(await countPrunable({ runs: 1 }, { runs: 1_000 }), 69);
      assert.equal(await countPrunable({ runs: 1_000 }), 0);
      assert.equal(await countPrunable({ runs: 1_000 }, { ageMs: 29_500 }), 40);
      assert.equal(await countPrunable({ ageMs: 9_500 }, { runs: 1_000 }), 60);
      assert.equal(await countPrunable({ ageMs: 600_000 }, { ageMs: 1_000 }), 20);
      assert.equal(await countPrunable(null), 20);
      assert.equal(await countPrunable(null, { runs: 1_000, ageMs: 29_500 }), 40);
    });

    declareTest('listPrunable measures age from the end of a run, and excludes forward clock steps', async () => {
      const given = new Scenario().create({ schedule: '* * * * * *', history: { ageMs: 60_000 } });
      for (let run = 1; run <= 3; run += 1) given.after(1_000).claim();
      for (const run of [1, 3]) given.outcome(run, responseOutcome(200));
      given.after(90_000).outcome(2, responseOutcome(200));
      await applyNewEntries(given);
      const { nowMs, taskId } = given;
      assert.deepEqual(await listPrunable({ nowMs }), [{ taskId, runs: [1, 3], throughRun: 1 }]);
      assert.deepEqual(await listPrunable({ nowMs, leaps: [{ fromMs: nowMs - 50_000, toMs: nowMs }] }), []);
    });

    declareTest(
      'listPrunable returns finished runs beyond the retention limit, except dead letters, and stops its cursor at an unfinished run',
      async () => {
        const given = new Scenario().create({
          schedule: '* * * * * *',
          retry: { attempts: 1, backoffMs: 1, backoffMaxMs: 1 },
        });
        for (let run = 1; run <= 70; run += 1) {
          given.after(1_000).claim();
          if (run !== 20) given.outcome(run, responseOutcome(run % 10 === 0 ? 500 : 200));
        }
        await applyNewEntries(given);
        const ended = Array.from({ length: 70 }, (_, at) => at + 1).filter((run) => run % 10 !== 0);
        for (const retained of [50, 5]) {
          const [found, ...others] = await listPrunable({ runs: retained });
          assert.deepEqual(others, []);
          assert.deepEqual(found, {
            taskId: given.taskId,
            runs: ended.slice(0, ended.length - retained),
            throughRun: retained === 50 ? 14 : 19,
          });
        }
        assert.deepEqual(await listPrunable({ runs: 60 }), []);
        assert.deepEqual(
          (await projection.deadLettersBefore(FAR_FUTURE_MS, 3)).map(({ run }) => run),
          [10, 30, 40],
        );
      },
    );

    declareTest('dead letters are paged newest first, including those that ended at the same instant', async () => {
      const given = new Scenario();
      const retry = { attempts: 1, backoffMs: 1, backoffMaxMs: 1 };
      for (let task = 0; task < 3; task += 1) {
        given.create({ schedule: '* * * * * *', retry });
        given.after(1_000).claim();
        given.after(1_000).claim();
        // Two runs of one task, and one run of each of the next two tasks, end at the same instant.
        for (const run of [1, 2]) given.outcome(run, responseOutcome(500));
        for (let next = 0; next < 2; next += 1) {
          given.create({ schedule: new Date(given.nowMs).toISOString(), retry }).claim();
          given.outcome(1, responseOutcome(500));
        }
      }
      const paged = (reads: Pick<typeof projection, 'newestDeadLetters'>) =>
        readAllPages<DeadLetter, DeadLetter>(
          (below) => reads.newestDeadLetters(below, 1),
          (letter) => letter,
        );
      const expected = await paged(createReadOracle(given.state));
      assert.equal(expected.length, 12);
      await applyNewEntries(given);
      assert.deepEqual(await paged(projection), expected);
      await reopen(true);
      assert.deepEqual(await paged(projection), expected);
    });

    declareTest('listFirstRuns returns a finished task with a bounded number of its runs', async () => {
      const given = new Scenario().create({ schedule: '* * * * * *' });
      for (let run = 1; run <= 1_002; run += 1) {
        given.after(1_000).claim();
        given.outcome(run, responseOutcome(200));
      }
      given.when({ type: 'CancelTask', version: null });
      await applyNewEntries(given);
      const [found] = await projection.listFirstRuns([given.taskId]);
      assert.equal(found?.runs.length, 1_000);
      assert.equal(found.complete, false);
      await projection.flush();
      given.apply({
        requires: [{ type: 'task-finished', taskId: given.taskId }],
        events: [{ type: 'HistoryPruned', taskId: given.taskId, runs: found.runs, throughRun: 1_000 }],
        by: 'retention',
      });
      await applyNewEntries(given);
      assert.deepEqual(await projection.listFirstRuns([given.taskId]), [
        { taskId: given.taskId, runs: [1_001, 1_002], complete: true },
      ]);
    });

    declareTest('reading a task or run that was not loaded into the projection’s memory throws (I4)', async () => {
      const given = new Scenario().create();
      await applyNewEntries(given);
      await reopen(true);
      const refs = [
        { kind: 'task', taskId: given.taskId },
        { kind: 'task', taskId: '5' as TaskId },
        { kind: 'execution', taskId: given.taskId, run: 9 },
        { kind: 'key', key: 'k' },
      ] as const;
      assert.deepEqual(projection.findMissing(refs), refs);
      assert.throws(() => projection.entities.task(given.taskId), InvariantBroken);
      assert.throws(() => projection.entities.execution(given.taskId, 9), InvariantBroken);
      assert.throws(() => projection.entities.key('k'), InvariantBroken);
      await projection.load(refs);
      assert.deepEqual(projection.findMissing(refs), []);
      assert.deepEqual(projection.entities.task(given.taskId), given.task);
      assert.equal(projection.entities.task('5' as TaskId), undefined, 'known to be absent');
      assert.equal(projection.entities.key('k'), undefined);
    });

    declareTest(
      'loading an "open-executions" reference into the projection loads the task and all of its unfinished runs',
      async () => {
        const given = new Scenario().create();
        for (let run = 1; run <= 3; run += 1) given.when({ type: 'RunTask', version: null });
        await applyNewEntries(given);
        await reopen(true);
        const refs = [{ kind: 'open-executions', taskId: given.taskId }] as const;
        assert.deepEqual(projection.findMissing(refs), refs);
        await projection.load(refs);
        for (const run of [1, 2, 3]) assert.equal(projection.entities.execution(given.taskId, run)?.run, run);
        given.when({ type: 'CancelTask', version: null });
        await applyNewEntries(given);
        assert.equal((await projection.readExecution(given.taskId, 2))?.state, 'cancelled');
      },
    );

    declareTest(
      'applying a log index twice, or flushing a partly applied entry, throws an invariant error (I4)',
      async () => {
        const given = new Scenario().create();
        await applyNewEntries(given);
        assert.throws(() => projection.markApplied(1), InvariantBroken);
        projection.entities.putTask({ ...given.task, version: 9 });
        await assert.rejects(projection.flush(), InvariantBroken);
      },
    );

    declareTest(
      'after a failed write, the projection reports it once, still serves reads and writes nothing more',
      async () => {
        const given = new Scenario().create();
        await applyNewEntries(given);
        await projection.flush();
        const failures: Error[] = [];
        projection.onFailure((error) => failures.push(error));
        await disk.failWrites();
        given.when({ type: 'PauseTask', version: null });
        await applyNewEntries(given);
        await assert.rejects(projection.flush());
        await assert.rejects(projection.flush());
        await assert.rejects(projection.stateHash());
        await assert.rejects(projection.waitForCapacity());
        assert.equal(failures.length, 1);
        assert.equal(projection.durableIndex, 1);
        assert.equal((await projection.readTask(given.taskId))?.state, 'paused');
        assert.equal((await projection.listTasks({ state: 'paused' }, null, 10)).length, 1);
        assert.deepEqual(await dueNow(), []);
      },
    );
  });
}

/** Creates tasks that all have the same next due time, 500 in each entry. */
export async function createTasksDueAt(projection: Projection, count: number, nextAtMs: number): Promise<TaskId[]> {
  const { definition } = new Scenario().create().task;
  const ids = Array.from({ length: count }, (_, at) => String(95_000 + at) as TaskId);
  for (let at = 0; at < count; at += 500) {
    const pairs = ids.slice(at, at + 500).map(
      (taskId): LogDecision => ({
        requires: [],
        events: [{ type: 'TaskCreated', taskId, definition, nextAtMs }],
        by: 'test',
      }),
    );
    await applyToProjection(projection, projection.appliedIndex + 1, { v: ENTRY_VERSION, atMs: START_MS, pairs });
  }
  return ids;
}
