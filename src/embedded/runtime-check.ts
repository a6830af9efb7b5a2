import { existsSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { dirname, extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { NodeOptions } from './types.ts';

const TIMER_TIMEOUT_SECONDS = 0.5;
/** A blocked event loop can use up the timeout before a real timer has had a chance to fire. */
const EVENT_LOOP_ITERATIONS_MIN = 20;

/**
 * Returns the reason why a node cannot run in this process, or null. This check runs before the node's code is loaded,
 * because loading it from a bundle already fails. The client has none of these limits, except that it needs real
 * timers too.
 */
export async function findRuntimeProblem({ receivers = {} }: NodeOptions): Promise<string | null> {
  if (process.versions.bun !== undefined)
    return 'an embedded xcron node cannot run on Bun, whose replacement for undici cannot send callbacks: use Node.js, or connect to `xcron serve`';
  if (process.versions.deno !== undefined && Object.keys(receivers).length > 0)
    return 'the option receivers does not work on Deno: start a worker with receive({ url: node.url, token: node.token, name }, handler)';
  if (isBundled())
    return "an embedded xcron node cannot be bundled, because it loads a native module and a worker thread: mark 'xcron' as external (esbuild: --external:xcron, Next.js: serverExternalPackages)";
  if (!(await doTimersFire()))
    return 'an embedded xcron node cannot run with fake timers: use real timers, and control time with startNode({ clock: movableClock() })';
  return null;
}

function isBundled(): boolean {
  // A CommonJS bundle has no import.meta.url.
  if (!import.meta.url?.startsWith('file:')) return true;
  const file = fileURLToPath(import.meta.url);
  return !existsSync(join(dirname(file), '..', 'store', 'state', `projection-worker${extname(file)}`));
}

/** Waits with file I/O and `process.uptime`, which fake timer libraries do not replace. */
async function doTimersFire(): Promise<boolean> {
  const fired = new Set<string>();
  const timeout = setTimeout(() => fired.add('timeout'), 0);
  const immediate = setImmediate(() => fired.add('immediate'));
  const deadline = process.uptime() + TIMER_TIMEOUT_SECONDS;
  for (let iteration = 0; iteration < EVENT_LOOP_ITERATIONS_MIN || process.uptime() < deadline; iteration += 1) {
    await access(fileURLToPath(import.meta.url));
    if (fired.size === 2) return true;
  }
  clearTimeout(timeout);
  clearImmediate(immediate);
  return false;
}
