import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createLogStub, type ProjectionUnderTest, projectionContract, replayEntries } from '../contract/projection.ts';
import { projectionReplacementContract } from '../contract/projection-replacement.ts';
import { createMemoryStateDisk, openMemoryProjection } from '../sim/memory/memory-projection.ts';
import { thoroughTest } from '../support/randomized.ts';

for (const [name, declareTest, delay] of [
  ['memory', test, async () => undefined],
  ['memory, with asynchronous responses', thoroughTest, () => nextTurn()],
] as const) {
  const create = async (): Promise<ProjectionUnderTest> => {
    const disk = createMemoryStateDisk();
    return {
      open: async () => openMemoryProjection({ disk, delay, evictsOnFlush: true }),
      async failWrites() {
        disk.failure = new Error('no space left on device');
      },
      failReplacements() {
        disk.failure = new Error('input/output error');
      },
      async receive(entries, configuration) {
        const other = createMemoryStateDisk();
        const source = openMemoryProjection({ disk: other });
        if (configuration !== undefined) source.attachLog(createLogStub(configuration));
        await replayEntries(source, entries);
        await source.copyTo('copy');
        const copy = other.copies.get('copy');
        if (copy !== undefined) disk.copies.set('received', copy);
        return 'received';
      },
      remove: async () => undefined,
    };
  };
  projectionContract(name, 20, create, declareTest);
  projectionReplacementContract(name, create, declareTest);
}
