import { begunRuns } from './backfill.ts';
import { decideClaim, decidePassingOver } from './claim.ts';
import { lookAtMs, type SchedulePlanner, sinceChanged } from './due-times.ts';
import { openRun, recordSkip } from './evolve.ts';
import { MAX_RUNS_MAX } from './limits.ts';
import type { Task } from './task.ts';

/** Nobody is asked to send anything. */
const NO_SENDER = { nodeId: 'preview', incarnation: 0 };

export interface Upcoming {
  readonly atMs: number;
  readonly notes: readonly string[];
}

/**
 * The runs of a task from `nowMs` on. The same code decides as at a real due time, so a preview cannot promise anything
 * else. Every run is assumed to end before the next one is due.
 */
export function* upcomingRuns(task: Task, nowMs: number, planner: SchedulePlanner): Generator<Upcoming, void> {
  let after: Task = { ...sinceChanged(task), openRuns: [] };
  let notes: readonly string[] = overlapNotes(task);
  while (after.state === 'scheduled' && after.nextAtMs !== null) {
    const atMs = Math.max(nowMs, lookAtMs(after) ?? nowMs);
    const [skipped] = decidePassingOver(after, { nowMs: atMs, planner, presentSinceMs: atMs })?.events ?? [];
    if (skipped?.type === 'DueTimesSkipped') {
      after = recordSkip(after, skipped, 'preview', atMs);
      notes = ['misfire: missed times are left out'];
      continue;
    }
    const decided = decideClaim(after, { nowMs: atMs, aheadMs: 0, planner, sender: NO_SENDER });
    if (!decided.ok) return;
    const { claimed, pair } = decided.value;
    if (pair.events.length > 1) notes = ['misfire: only the newest of the missed times is sent'];
    else if (claimed.scheduledAtMs < nowMs) {
      const when = atMs > nowMs ? 'when the days off are over' : 'as soon as possible';
      notes = [...notes, `this time has passed: it is sent ${when}`];
    }
    after = { ...openRun(after, claimed.run, claimed), openRuns: [] };
    const { maxRuns = MAX_RUNS_MAX } = after.definition;
    if ((after.scheduledRuns ?? 0) >= maxRuns) notes = [...notes, 'max_runs: this is the last one'];
    yield { atMs: claimed.scheduledAtMs, notes };
    notes = [];
  }
}

/** How long a run takes is not known. But one that is open now may still be open at the next due time. */
function overlapNotes(task: Task): readonly string[] {
  const { overlap } = task.definition;
  if (begunRuns(task).length === 0 || overlap === 'allow') return [];
  const then = { skip: 'this one is left out', queue: 'this one waits for it', replace: 'it is cancelled' }[overlap];
  return [`overlap: if the run that is open now has not ended by then, ${then}`];
}
