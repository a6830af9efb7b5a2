import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Cell, measureCell } from './host-matrix.ts';
import { COMPARISONS } from './released-figures.ts';

const OPEN_REQUESTS_MAX = 320;

/** Tests that no task is cut off, repeated or lost (D8), and that a pool of workers is never idle. */
export function testWorkDoneOnce(cell: Cell, doneMaxS = Number.POSITIVE_INFINITY): void {
  test(`work is done once: ${JSON.stringify(cell)}`, async () => {
    const { open, doneS, ...counts } = await measureCell(cell);
    assert.deepEqual(counts, { cut: 0, repeated: 0, lost: 0 });
    assert.ok(open <= OPEN_REQUESTS_MAX, `${open} open requests`);
    const maxS = cell.workers === undefined ? doneMaxS : Math.ceil(cell.tasks / cell.workers) * cell.workS;
    assert.ok(doneS <= maxS, `done after ${doneS} of ${maxS} s`);
  });
}

export function testAgainstRelease(isSelected: (host: Omit<Cell, 'api'>) => boolean): void {
  for (const { host, released, worse } of COMPARISONS.filter((row) => isSelected(row.host)))
    for (const kind of ['createTask', 'allow', 'skip', 'queue', 'replace'] as const) {
      const limits = worse?.[kind] ?? released[kind];
      if (limits === undefined) continue;
      const cell: Cell = kind === 'createTask' ? { api: kind, ...host } : { api: 'v1', overlap: kind, ...host };
      test(`at most ${limits[0]} repeated requests and ${limits[1]} lost runs: ${JSON.stringify(cell)}`, async () => {
        const { repeated, lost } = await measureCell(cell);
        assert.ok(repeated <= limits[0] && lost <= limits[1], `${repeated} repeated, ${lost} lost`);
      });
    }
}
