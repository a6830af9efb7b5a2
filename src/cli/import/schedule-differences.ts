import { createDstComparer, type SchedulerDialect } from '../../schedule/dialect-differences.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import type { LineDiagnostic } from './import-entry.ts';
import type { ImportLine } from './import-requests.ts';

/**
 * Returns the lines that fire at different times in xcron than in their source scheduler, each with the first day on
 * which they differ.
 */
export function findScheduleDifferences(
  lines: readonly ImportLine[],
  system: SchedulerDialect | null,
): readonly LineDiagnostic[] {
  if (system === null) return [];
  const nowMs = Date.now();
  const compare = createDstComparer(system, nowMs);
  return lines.flatMap(({ line, job, timezone = 'UTC', dst, key }) => {
    const parsed = parseSchedule(job.schedule, { timezone, dst, nowMs, seed: key });
    const reason = parsed.ok ? compare(parsed.value) : null;
    return reason === null ? [] : [{ line, reason }];
  });
}
