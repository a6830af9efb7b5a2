import fs, { type StatsFs } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import type { TestContext } from 'node:test';

/** Overrides fields of the asynchronous `statfs` until the test ends. */
export function fakeStatfs(t: TestContext, readFields: () => Partial<StatsFs>): void {
  const { mock } = t.mock.method(fs.promises, 'statfs', async (path: string) => ({
    ...fs.statfsSync(path),
    ...readFields(),
  }));
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
}
