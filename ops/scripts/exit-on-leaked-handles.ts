import { after } from 'node:test';

/** How long a process may keep running after its last test. */
const EXIT_GRACE_MS = 20_000;

/**
 * Exits the process if it keeps running after its tests, and prints the leaked handles. Node's test runner would
 * otherwise wait for as long as any handle is open, even one from a test that timed out.
 */
export function endWhenDone(): void {
  after(() => {
    setTimeout(() => {
      const leaked = process.getActiveResourcesInfo().join(', ');
      process.stderr.write(`the tests of this process have ended, but it is kept alive by: ${leaked}\n`);
      process.exit();
    }, EXIT_GRACE_MS).unref();
  });
}
