import { createDstComparer, type SchedulerDialect } from '../../schedule/elsewhere.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import type { LineReason } from './import-entry.ts';
import type { ImportLine } from './import-requests.ts';

/** The lines that fire at other times than they did, each with the first day on which that happens. */
export function differencesOf(lines: readonly ImportLine[], system: SchedulerDialect | null): readonly LineReason[] {
  if (system === null) return [];
  const nowMs = Date.now();
  const compare = createDstComparer(system, nowMs);
  return lines.flatMap(({ line, job, timezone = 'UTC', dst, key }) => {
    const parsed = parseSchedule(job.schedule, { timezone, dst, nowMs, seed: key });
    const reason = parsed.ok ? compare(parsed.value) : null;
    return reason === null ? [] : [{ line, reason }];
  });
}
