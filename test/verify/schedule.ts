import type { Check, Lane } from './checks.ts';

/** The number of checks that run at once in each lane. Chosen for two cores. */
const SLOTS: Readonly<Record<Lane, number>> = { static: 3, alone: 1, shared: 3 };

/** Runs a check, and resolves to whether it passed. */
export type RunCheck = (check: Check) => Promise<boolean>;

/**
 * Runs the static checks, and returns if one fails. Otherwise every other check runs, even after a failure. `prepare`
 * installs and builds what they need, and resolves to whether it succeeded.
 */
export async function runChecks(
  checks: readonly Check[],
  run: RunCheck,
  prepare: () => Promise<boolean>,
): Promise<void> {
  const runLane = (lane: Lane): Promise<boolean> =>
    runConcurrently(
      checks.filter((check) => check.lane === lane),
      SLOTS[lane],
      run,
    );
  if (!(await runLane('static'))) return;
  if (checks.every(({ lane }) => lane === 'static') || !(await prepare())) return;
  await runLane('alone');
  await runLane('shared');
}

async function runConcurrently(checks: readonly Check[], slots: number, run: RunCheck): Promise<boolean> {
  const pending = new Set(checks);
  const running = new Map<Check, Promise<void>>();
  const isLocked = ({ lock }: Check): boolean =>
    lock !== undefined && [...running.keys()].some((other) => other.lock === lock);
  let haveAllPassed = true;
  while (pending.size + running.size > 0) {
    for (const check of pending) {
      if (running.size === slots || isLocked(check)) continue;
      pending.delete(check);
      const ended = run(check).then((hasPassed) => {
        haveAllPassed &&= hasPassed;
        running.delete(check);
      });
      running.set(check, ended);
    }
    await Promise.race(running.values());
  }
  return haveAllPassed;
}
