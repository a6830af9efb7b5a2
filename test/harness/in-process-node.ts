import { type NodeOptions, startNode } from '../../src/embedded/embedded.ts';
import { LONG_ELECTION_TIMEOUT } from './election-timeout.ts';
import { trackNodeLog } from './node-logs.ts';

/** A running node, either in its own process or in the test process. */
export interface TestNode {
  readonly url: string;
  /** Everything that the node has logged, for test failure messages. */
  readonly output: () => string;
  /** Stops the node and resolves to its exit code or signal. */
  kill(signal: 'SIGKILL' | 'SIGTERM'): Promise<number | string>;
}

/** The name of a secret that every node in these tests has, for tasks with signed callbacks. */
export const SECRET_NAME = 'test';

/**
 * Starts a node in the test process. This costs a third as much as a separate process, because nothing is loaded and
 * compiled again. Both signals cause a graceful shutdown, so a test that needs an abrupt exit must use a process.
 *
 * The node requires no token. `settings` use their names from xcron.toml. Like `startNode`, this function does not wait
 * until a cluster member is ready.
 */
export async function serveInProcess(
  dataDir: string,
  settings: Readonly<Record<string, string | number | boolean | readonly string[] | null>>,
): Promise<TestNode> {
  const given = Object.fromEntries(
    Object.entries({ election_timeout: LONG_ELECTION_TIMEOUT, insecure_open: true, ...settings }).filter(
      ([, value]) => value !== null,
    ),
  ) as NodeOptions['settings'];
  let output = '';
  const node = await startNode({
    dataDir,
    secrets: { [SECRET_NAME]: Buffer.alloc(32, 7).toString('base64') },
    ...(given === undefined ? {} : { settings: given }),
    log: ({ level, message, details }) => {
      output += `${level} ${message} ${JSON.stringify(details)}\n`;
    },
    onFailed: (error) => {
      output += `${error.stack}\n`;
    },
  });
  const untrack = trackNodeLog(node.url, () => output);
  return {
    url: node.url,
    output: () => output,
    async kill() {
      untrack();
      await node.stop();
      return 0;
    },
  };
}
