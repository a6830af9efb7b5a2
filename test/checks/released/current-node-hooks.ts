/**
 * Preloaded into the tests of a released checkout, which is the working directory. Their `startNode` then starts a node
 * of the current version, while its client and its workers remain the released ones.
 */
import assert from 'node:assert/strict';
import { registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';

const CURRENT = new URL('../../../', import.meta.url).href;
const RELEASED = pathToFileURL(`${process.cwd()}/`).href;
const RUN = 'src/embedded/run.ts';
const CLOCK = 'src/embedded/movable-clock.ts';
const CLIENT = 'src/client/client.ts';
const RECEIVER = 'src/embedded/in-process-receiver.ts';
/** Re-exports a module, with a function whose options are converted between the two versions. */
const adapt = (url: string, name: string, conversion: string): string =>
  `data:text/javascript,${encodeURIComponent(`
    import { ${name} as original } from ${JSON.stringify(url)};
    export * from ${JSON.stringify(url)};
    export const ${name} = (options, ...rest) => original({ ...options, ${conversion} }, ...rest);`)}`;
const UPGRADE_STEPS = 'dataDir: options.dataDir ?? null, settings: { insecure_open: true, ...options.settings }';
const REDIRECTS = new Map([
  [RELEASED + RUN, adapt(CURRENT + RUN, 'runEmbeddedNode', UPGRADE_STEPS)],
  [RELEASED + CLOCK, CURRENT + CLOCK],
  [CURRENT + CLIENT, adapt(RELEASED + CLIENT, 'connect', 'namespace: options.namespace ?? undefined')],
  [CURRENT + RECEIVER, RELEASED + RECEIVER],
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
