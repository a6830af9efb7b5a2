import { formatReceiverUrl, parseReceiverName } from '../../../tasks/callbacks/receiver.ts';
import type { QueueStats } from '../../rpc/target-status.ts';

const SAMPLE_INTERVAL_MS = 3_000;
/** A sample visits every due run, so a large backlog is sampled less often: a million runs every 50 s. */
const SAMPLE_INTERVAL_MS_PER_RUN = 0.05;
const SAMPLE_INTERVAL_MS_MAX = 60_000;
const SAMPLES_MAX = 40;
const SAMPLE_AGE_MS_MAX = 300_000;

/** Sums the due runs by the URL of their job type. */
export function sumJobQueues(queues: readonly QueueStats[]): ReadonlyMap<string, number> {
  const depths = new Map<string, number>();
  for (const { target, app, jobType, depth } of queues) {
    const receiver = app ?? parseReceiverName(target ?? '');
    if (jobType === undefined || receiver === null) continue;
    const url = `${formatReceiverUrl(receiver)}/${jobType}`;
    depths.set(url, (depths.get(url) ?? 0) + depth);
  }
  return depths;
}

/**
 * Recent queue depths on the leader. The rate of results does not show when a backlog ends, because delayed jobs,
 * schedules and retries become due without an event.
 */
export class BacklogTrends {
  #samples: readonly { readonly atMs: number; readonly depths: ReadonlyMap<string, number> }[] = [];
  #intervalMs = SAMPLE_INTERVAL_MS;

  /** Needs no timer, because a backlog shrinks only while entries are applied. */
  sample(status: { queueStats(): readonly QueueStats[] }, atMs: number): void {
    if (Math.abs(atMs - (this.#samples.at(-1)?.atMs ?? 0)) < this.#intervalMs) return;
    const queues = status.queueStats();
    const neededMs = queues.reduce((sum, { depth }) => sum + depth, 0) * SAMPLE_INTERVAL_MS_PER_RUN;
    this.#intervalMs = Math.min(SAMPLE_INTERVAL_MS_MAX, Math.max(SAMPLE_INTERVAL_MS, neededMs));
    this.#samples = [...this.#samples.slice(1 - SAMPLES_MAX), { atMs, depths: sumJobQueues(queues) }];
  }

  /** Extrapolates the decline since the most recent peak. Returns null if the backlog is not shrinking. */
  estimateDrainMs(url: string, depth: number, nowMs: number): number | null {
    let peak = { depth, ageMs: 0 };
    for (const { atMs, depths } of this.#samples) {
      const sample = { depth: depths.get(url) ?? 0, ageMs: nowMs - atMs };
      if (sample.depth >= peak.depth && sample.ageMs >= 0 && sample.ageMs <= SAMPLE_AGE_MS_MAX) peak = sample;
    }
    const isShrinking = peak.depth > depth && peak.ageMs >= SAMPLE_INTERVAL_MS;
    return isShrinking ? Math.ceil((depth * peak.ageMs) / (peak.depth - depth)) : null;
  }
}
