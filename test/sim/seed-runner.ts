import { Worker } from 'node:worker_threads';
import type { SeedJob } from './seed-worker.ts';
import type { SimulationReport } from './simulate.ts';

/** A run uses only one core, so two run in parallel. */
const WORKERS = 2;

/** Runs the jobs that `next` returns until it returns null, and calls `report` after each run. */
export async function runSeeds(next: () => SeedJob | null, report: (run: SimulationReport) => void): Promise<void> {
  const workers = Array.from({ length: WORKERS }, () => new Worker(new URL('./seed-worker.ts', import.meta.url)));
  try {
    await Promise.all(workers.map((worker) => feedWorker(worker, next, report)));
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
}

function feedWorker(
  worker: Worker,
  next: () => SeedJob | null,
  report: (run: SimulationReport) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const dispatch = (): void => {
      const job = next();
      if (job === null) resolve();
      else worker.postMessage(job);
    };
    worker.on('message', (run: SimulationReport) => {
      report(run);
      dispatch();
    });
    worker.on('error', reject);
    dispatch();
  });
}
