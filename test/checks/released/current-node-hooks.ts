/**
 * Preloaded into the tests of a released checkout, which is the working directory. Their `startNode` then starts a node
 * of the current version, while its client and its workers remain the released ones.
 */
import assert from 'node:assert/strict';
import { registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';

const CURRENT = new URL('../../../', import.meta.url).href;
const RELEASED = pathToFileURL(`${process.cwd()}/`).href;
const NODE_MODULES = ['src/embedded/run.ts', 'src/embedded/movable-clock.ts'];
const CLIENT_MODULES = ['src/client/client.ts', 'src/embedded/in-process-receiver.ts'];
const REDIRECTS = new Map([
  ...NODE_MODULES.map((path) => [RELEASED + path, CURRENT + path] as const),
  ...CLIENT_MODULES.map((path) => [CURRENT + path, RELEASED + path] as const),
]);
/** The released checkout has no development dependencies. */
const TEST_PACKAGES = ['zod', 'standardwebhooks'];

const unused = new Set(REDIRECTS.keys());
registerHooks({
  resolve(specifier, context, nextResolve) {
    const resolved = nextResolve(
      specifier,
      TEST_PACKAGES.includes(specifier) ? { ...context, parentURL: CURRENT } : context,
    );
    unused.delete(resolved.url);
    return { ...resolved, url: REDIRECTS.get(resolved.url) ?? resolved.url };
  },
});
// After a file has moved, the tests could otherwise pass with a client and a node of the same version.
process.once('beforeExit', () => assert.deepEqual([...unused], [], 'these modules were not redirected'));
