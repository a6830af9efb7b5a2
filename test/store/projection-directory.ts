import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { systemClock } from '../../src/lib/base/clock.ts';
import {
  openProjection,
  type ProjectionOptions,
  type SqliteProjection,
} from '../../src/store/state/sqlite-projection.ts';
import { sharedThread } from './shared-thread.ts';

export const temporaryDirectory = (): string => mkdtempSync(join(tmpdir(), 'xcron-projection-'));

export const removeDirectory = (path: string): void => removeOwn(path);

/** Opens a projection with automatic flushes disabled. */
export const openManualFlushProjection = (
  directory: string,
  options: Partial<ProjectionOptions> = {},
): Promise<SqliteProjection> =>
  openProjection({
    directory,
    clock: systemClock,
    flushAtEntities: Number.POSITIVE_INFINITY,
    flushAfterMs: Number.POSITIVE_INFINITY,
    thread: sharedThread,
    ...options,
  });
