import { consumeClaimed } from '../evolve/evolve-occurrences.ts';
import { addOpenRun, recordSkip } from '../evolve/evolve-task.ts';
import { MAX_RUNS_UPPER_BOUND } from '../limits.ts';
import { ENTRY_VERSION } from '../log/entry-version.ts';
import { decideClaim, decideSkipDueTimes } from '../runs/claim.ts';
import type { Task } from '../task.ts';
import { listStartedOpenRuns } from './backfill.ts';
import { nextPollAtMs, restrictToCurrentSchedule, type SchedulePlanner } from './due-times.ts';

/** A placeholder claim holder, because a preview sends nothing. */
const NO_SENDER = { nodeId: 'preview', incarnation: 0 };

export interface UpcomingRun {
  readonly atMs: number;
  readonly notes: readonly string[];
}

/**
 * Yields the runs of a task from `nowMs` on. It uses the same decision code as the scheduler, so the preview matches
 * the real runs. Every run is assumed to end before the next one is due.
 */
export function* previewRuns(task: Task, nowMs: number, planner: SchedulePlanner): Generator<UpcomingRun, void> {
  let simulated: Task = { ...restrictToCurrentSchedule(task), openRuns: [], backfills: [] };
  let notes: readonly string[] = overlapNotes(task);
  while (simulated.state === 'scheduled' && simulated.nextAtMs !== null) {
    const atMs = Math.max(nowMs, nextPollAtMs(simulated) ?? nowMs);
    const [skipped] = decideSkipDueTimes(simulated, { nowMs: atMs, planner, schedulingSinceMs: atMs })?.events ?? [];
    if (skipped?.type === 'DueTimesSkipped') {
      simulated = recordSkip(simulated, skipped, 'preview', atMs, ENTRY_VERSION);
      notes = ['misfire: missed due times are skipped'];
      continue;
    }
    const decided = decideClaim(simulated, { nowMs: atMs, aheadMs: 0, planner, sender: NO_SENDER });
    if (!decided.ok) return;
    const { claimed, decision } = decided.value;
    if (decision.events.length > 1) notes = ['misfire: only the latest missed due time is sent'];
    else if (claimed.scheduledAtMs < nowMs) {
      const when = atMs > nowMs ? 'after the excluded days' : 'as soon as possible';
      notes = [...notes, `this time has passed: it is sent ${when}`];
    }
    simulated = { ...consumeClaimed(addOpenRun(simulated, claimed.run, claimed), claimed, atMs), openRuns: [] };
    const { maxRuns = MAX_RUNS_UPPER_BOUND } = simulated.definition;
    if ((simulated.scheduledRuns ?? 0) >= maxRuns) notes = [...notes, 'max_runs: this is the last run'];
    yield { atMs: claimed.scheduledAtMs, notes };
    notes = [];
  }
}

/** The duration of a run is unknown, but a run that is open now may still be open at the next due time. */
function overlapNotes(task: Task): readonly string[] {
  const { overlap } = task.definition;
  if (listStartedOpenRuns(task).length === 0 || overlap === 'allow') return [];
  const then = { skip: 'this one is skipped', queue: 'this one waits for it', replace: 'it is cancelled' }[overlap];
  return [`overlap: if the current run has not finished by then, ${then}`];
}
