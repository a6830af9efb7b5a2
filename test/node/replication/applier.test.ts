import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { LogApplier } from '../../../src/node/replication/applier.ts';
import { APPLY_PREFETCH_REFS_MAX } from '../../../src/node/replication/limits.ts';
import { ProposalQueue } from '../../../src/node/replication/proposal-queue.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import type { Entry } from '../../../src/raft/types.ts';
import type { LogStore } from '../../../src/store/log/log-store.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import type { EntityRef } from '../../../src/tasks/log/entry.ts';
import { encodeEntry } from '../../../src/tasks/log/entry-codec.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import {
  createMemoryStateDisk,
  type MemoryStateDisk,
  openMemoryProjection,
} from '../../sim/memory/memory-projection.ts';
import { responseOutcome, Scenario } from '../../tasks/scenario.ts';

/** A member that replays its log, with nothing of the log or the state in memory yet. */
interface Replay {
  readonly loads: EntityRef[][];
  readonly projection: Projection;
  readonly applier: LogApplier;
  /** Commits up to `index` and applies until the applier blocks on the disk. Resolves when the rows are loaded. */
  startApplying(index: number): Promise<void>;
  /** Commits and applies all entries up to `index`. */
  applyThrough(index: number): Promise<void>;
}

interface ReplayOptions {
  readonly disk?: MemoryStateDisk;
  readonly loaded?: (projection: Projection) => Promise<void>;
}

function createReplay(
  entries: readonly Entry[],
  { disk = createMemoryStateDisk(), loaded }: ReplayOptions = {},
): Replay {
  const projection = openMemoryProjection({ disk, evictsOnFlush: true });
  const loads: EntityRef[][] = [];
  const countingProjection: Projection = Object.create(projection, {
    load: {
      value: async (refs: readonly EntityRef[]) => {
        loads.push([...refs]);
        await projection.load(refs);
        await loaded?.(projection);
      },
    },
  });
  const core = {
    appliedIndex: projection.appliedIndex,
    reportedCommitIndex: projection.appliedIndex,
    log: { recent: [], lastIndex: entries.length },
    leading: null,
  };
  const log = {
    read: (from: number, bytesMax: number) => {
      const page: Entry[] = [];
      for (let bytes = 0; bytes < bytesMax && entries[from - 1 + page.length] !== undefined;) {
        const entry = entries[from - 1 + page.length] as Entry;
        bytes += entry.data.length;
        page.push(entry);
      }
      return page;
    },
  };
  let stepped = Promise.withResolvers<void>();
  const applier = new LogApplier({
    core: core as unknown as RaftCore,
    log: log as unknown as LogStore,
    projection: countingProjection,
    proposals: new ProposalQueue(() => ENTRY_VERSION),
    clock: systemClock,
    onApplied: () => {},
    termStarted: () => {},
    onReplaced: () => {},
    onUnblocked: () => stepped.resolve(),
    failed: (error) => stepped.reject(error),
  });
  async function startApplying(index: number): Promise<void> {
    core.reportedCommitIndex = index;
    stepped = Promise.withResolvers<void>();
    applier.apply((entry) => applier.resolveProposals(entry));
    while (applier.isBlocked) {
      await stepped.promise;
      stepped = Promise.withResolvers<void>();
    }
  }
  return {
    loads,
    projection,
    applier,
    startApplying,
    async applyThrough(index) {
      do await startApplying(index);
      while (applier.isBehind);
    },
  };
}

/** Builds a log that creates this many tasks and then fires each, with one decision per entry. */
function createHistory(tasks: number): { readonly entries: readonly Entry[]; readonly created: number } {
  const scenario = new Scenario();
  const ids: TaskId[] = [];
  for (let made = 0; made < tasks; made += 1) {
    scenario.create({ schedule: '* * * * * *' });
    ids.push(scenario.taskId);
  }
  const created = scenario.entries.length;
  scenario.after(1_000);
  for (const taskId of ids) {
    scenario.taskId = taskId;
    scenario.claim();
    scenario.outcome(scenario.task.runCount, responseOutcome(200));
  }
  return { entries: toLogEntries(scenario), created };
}

const toLogEntries = (scenario: Scenario): readonly Entry[] =>
  scenario.entries.map((content, at) => ({ index: at + 1, term: 1, kind: 'events', data: encodeEntry(content) }));

async function hashOf(entries: readonly Entry[]): Promise<string> {
  const { projection, applyThrough } = createReplay(entries);
  await applyThrough(entries.length);
  return (await projection.stateHash()).hash;
}

/** Creates a disk that holds the state at `index`. */
async function createDiskAt(entries: readonly Entry[], index: number): Promise<MemoryStateDisk> {
  const disk = createMemoryStateDisk();
  const { projection, applyThrough } = createReplay(entries, { disk });
  await applyThrough(index);
  await projection.flush();
  return disk;
}

test('the applier prefetches the rows of many entries in one load, within the prefetch limit', async () => {
  const tasks = 600;
  const { entries, created } = createHistory(tasks);
  const { loads, projection, applyThrough } = createReplay(entries, { disk: await createDiskAt(entries, created) });
  await applyThrough(entries.length);
  const loadsMax = (entries.length - created) / 64;
  assert.ok(loads.length <= loadsMax, `${loads.length} loads for ${entries.length - created} entries`);
  assert.ok(loads.every((refs) => refs.length <= APPLY_PREFETCH_REFS_MAX + 2));
  assert.equal((await projection.stateHash()).hash, await hashOf(entries));
});

test('when the applier prefetches rows for later entries, those entries still see the changes of earlier entries', async () => {
  const scenario = new Scenario().create({ schedule: '* * * * * *' });
  const onDisk = scenario.entries.length;
  scenario.after(1_000).claim();
  const first = scenario.taskId;
  // This task is created, changed, fired and cancelled in entries after the blocked one.
  scenario.create({ schedule: '* * * * * *' }).after(1_000);
  scenario.claim();
  scenario.when({ type: 'PauseTask', version: null });
  scenario.outcome(1, responseOutcome(200));
  scenario.when({ type: 'ResumeTask', version: null });
  scenario.after(2_000).claim();
  scenario.when({ type: 'CancelTask', version: null });
  scenario.taskId = first;
  scenario.claim();
  scenario.when({ type: 'CancelTask', version: null });
  const entries = toLogEntries(scenario);
  const disk = await createDiskAt(entries, onDisk);
  const { loads, projection, applyThrough } = createReplay(entries, { disk });
  await applyThrough(entries.length);
  assert.equal((await projection.stateHash()).hash, await hashOf(entries));
  assert.ok(loads.length <= 2, `${loads.length} loads for ${entries.length - onDisk} entries`);
});

test('the applier loads rows per entry, without prefetching again, when prefetched rows are evicted', async () => {
  const { entries, created } = createHistory(100);
  let isEvicting = false;
  const { loads, projection, applyThrough } = createReplay(entries, {
    disk: await createDiskAt(entries, created),
    loaded: async (projection) => {
      if (isEvicting || loads.length === 0) return;
      isEvicting = true;
      // Evict everything, then reload the rows of the blocked entry, which must stay in memory.
      await projection.flush();
      await projection.load(loads.at(-1)?.slice(0, 2) ?? []);
      isEvicting = false;
    },
  });
  await applyThrough(entries.length);
  const requested = loads.reduce((sum, refs) => sum + refs.length, 0);
  const limit = 4 * (entries.length - created);
  assert.ok(requested <= limit, `${requested} entities requested, ${limit} allowed`);
  assert.equal((await projection.stateHash()).hash, await hashOf(entries));
});

test('the applier fails on an entry of a newer version when it reaches it, and not during prefetch', async () => {
  const { entries, created } = createHistory(3);
  const unknown: Entry = {
    index: entries.length + 1,
    term: 1,
    kind: 'events',
    data: JSON.stringify({ v: ENTRY_VERSION + 1, atMs: 0, pairs: [] }),
  };
  const { applier, applyThrough } = createReplay([...entries, unknown], { disk: await createDiskAt(entries, created) });
  await assert.rejects(applyThrough(unknown.index), { message: /^entry \d+ is .* Run the newer xcron/ });
  assert.equal(applier.index, entries.length);
});

test('the applier discards its prefetch position after a snapshot replaces the state', async () => {
  const { entries, created } = createHistory(300);
  const middle = created + 40;
  const disk = await createDiskAt(entries, created);
  const { applier, loads, projection, startApplying, applyThrough } = createReplay(entries, { disk });
  await startApplying(entries.length);
  assert.equal(loads.length, 1);
  assert.ok((loads[0]?.length ?? 0) > 2 * (middle - created), 'the snapshot must end within the prefetched entries');
  disk.copies.set('snapshot', await createDiskAt(entries, middle));
  await projection.replaceWith('snapshot');
  applier.onStateReplaced(middle);
  await applyThrough(entries.length);
  const loadsMax = (entries.length - middle) / 64;
  assert.ok(loads.length <= loadsMax, `${loads.length} loads for ${entries.length - middle} entries`);
  assert.equal((await projection.stateHash()).hash, await hashOf(entries));
});

test('the applier does not buffer uncommitted entries, which may still be overwritten', async () => {
  const { entries } = createHistory(20);
  const changed = [...entries];
  const { projection, applyThrough } = createReplay(changed);
  await applyThrough(10);
  const other = createHistory(15).entries;
  changed.splice(10, changed.length, ...other.slice(10));
  await applyThrough(other.length);
  assert.equal((await projection.stateHash()).hash, await hashOf(other));
});
