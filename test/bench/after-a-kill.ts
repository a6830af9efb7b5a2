import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { removeOwn } from '../../ops/tools/remove-own.mjs';

/**
 * A cleanup process that outlives a benchmark. A killed benchmark cannot stop its servers or remove its directories, so
 * this process does. Each line on stdin names one resource, with "+" when it is created and "-" when the benchmark has
 * released it. EOF on stdin means that the benchmark has exited.
 */
const resources = new Set<string>();
for await (const line of createInterface({ input: process.stdin })) {
  if (line.startsWith('+')) resources.add(line.slice(1));
  else resources.delete(line.slice(1));
}
const pids = [...resources].map(Number).filter(Number.isInteger);
for (const pid of pids) attempt(() => process.kill(pid, 'SIGKILL'));
// Retry, because a server may still be writing for a moment, which leaves its directory non-empty.
for (const folder of [...resources].filter((one) => Number.isNaN(Number(one))))
  for (let attempts = 0; attempts < 20 && !attempt(() => removeOwn(folder)); attempts += 1) await pause(100);

function attempt(action: () => void): boolean {
  try {
    action();
    return true;
  } catch {
    return false;
  }
}
