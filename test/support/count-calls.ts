/** Counts function calls with V8's precise coverage, from the import of this module on. That slows the process down. */
import { Session } from 'node:inspector';

const SOURCES = ['../../src/', '../../machines/'].map((path) => new URL(path, import.meta.url).href);

const session = new Session();
session.connect();
session.post('Profiler.enable');
session.post('Profiler.startPreciseCoverage', { callCount: true });
let calls = 0;

/** Returns how often the product's functions have been called. Unlike CPU time, that does not depend on the machine. */
export function countCalls(): number {
  // A session in the same thread responds synchronously.
  session.post('Profiler.takePreciseCoverage', (error, coverage) => {
    if (error !== null) throw error;
    for (const { url, functions } of coverage.result)
      if (SOURCES.some((source) => url.startsWith(source)))
        for (const { ranges } of functions) calls += ranges[0]?.count ?? 0;
  });
  return calls;
}
