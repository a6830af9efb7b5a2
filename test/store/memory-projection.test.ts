import { setImmediate as nextTurn } from 'node:timers/promises';
import { logOf, type ProjectionUnderTest, projectionContract, replay } from '../contract/projection.ts';
import { projectionReplacementContract } from '../contract/projection-replacement.ts';
import { createMemoryStateDisk, openMemoryProjection } from '../sim/memory/memory-projection.ts';
import { isThorough } from '../thorough.ts';

for (const [name, whole, delay] of [
  ['memory', true, async () => undefined],
  ['memory, every answer a turn later', isThorough, () => nextTurn()],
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
        if (configuration !== undefined) source.standOn(logOf(configuration));
        await replay(source, entries);
        await source.copyTo('copy');
        const copy = other.copies.get('copy');
        if (copy !== undefined) disk.copies.set('received', copy);
        return 'received';
      },
      remove: async () => undefined,
    };
  };
  projectionContract(name, 20, create, whole);
  if (whole) projectionReplacementContract(name, create);
}
