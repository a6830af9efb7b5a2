import type { SimulationReport } from './simulate.ts';

/** The smallest list of faults found that still violates the same rule, which makes the failure easier to debug. */
export interface ShrinkResult {
  /** The indexes of these faults in the plan. */
  readonly faults: readonly number[];
  readonly report: SimulationReport;
  readonly tries: number;
}

const TRIES_MAX = 400;

/**
 * Minimizes a failing run by delta debugging (Zeller 2002): omits half of the faults, then quarters, and finally single
 * faults, as long as the same rule is still violated.
 */
export async function shrink(
  failed: SimulationReport,
  injected: readonly number[],
  run: (keepFaults: readonly number[]) => SimulationReport | Promise<SimulationReport>,
): Promise<ShrinkResult> {
  const rule = failed.failure?.rule;
  let tries = 0;
  let report = failed;
  const stillFails = async (keepFaults: readonly number[]): Promise<boolean> => {
    tries += 1;
    const tried = await run(keepFaults);
    if (tried.failure?.rule !== rule) return false;
    report = tried;
    return true;
  };
  let kept = injected;
  for (let size = Math.ceil(kept.length / 2); size >= 1 && tries < TRIES_MAX;) {
    const without = await tryOmitChunk(kept, size, async (fewer) => tries < TRIES_MAX && (await stillFails(fewer)));
    if (without === null) {
      if (size === 1) break;
      size = Math.ceil(size / 2);
    } else {
      kept = without;
      size = Math.min(size, Math.max(1, Math.ceil(kept.length / 2)));
    }
  }
  return { faults: kept, report, tries };
}

async function tryOmitChunk(
  kept: readonly number[],
  size: number,
  stillFails: (fewer: readonly number[]) => Promise<boolean>,
): Promise<readonly number[] | null> {
  for (let from = 0; from < kept.length; from += size) {
    const fewer = [...kept.slice(0, from), ...kept.slice(from + size)];
    if (await stillFails(fewer)) return fewer;
  }
  return null;
}
