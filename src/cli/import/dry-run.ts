import { describeSchedule } from '../../schedule/describe.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { dependsOnTaskId, previewFires } from '../../schedule/preview.ts';
import type { LineDiagnostic } from './import-entry.ts';
import type { ImportPlan } from './import-plan.ts';
import type { ImportLine } from './import-requests.ts';
import type { ImportCreateResult } from './write-tasks.ts';

/** The dry-run preview of a line that can be imported. */
export interface ImportLinePreview {
  readonly line: ImportLine;
  /**
   * A human-readable description of the schedule, or the expression itself if its times depend on the id of the future
   * task.
   */
  readonly when: string;
  /** The next fire time in the schedule's time zone, or a dash if it depends on the future task or never occurs. */
  readonly next: string;
}

/** The length of an instant such as 2027-03-14T03:00:00-04:00, up to and including the minute. */
const MINUTE_CHARS = 16;

/**
 * `--dry-run`: validates the schedules locally, with the same code as the node. It skips the checks that only the node
 * can do, such as the SSRF guard and the limits.
 */
export function dryRunImport(
  lines: readonly ImportLine[],
  { missing, found }: ImportPlan,
): ImportCreateResult & { readonly previews: readonly ImportLinePreview[] } {
  const refused: LineDiagnostic[] = [];
  const previews: ImportLinePreview[] = [];
  const nowMs = Date.now();
  for (const line of lines) {
    const { schedule } = line.job;
    const zone = line.timezone ?? (found.get(line)?.item.timezone || 'UTC');
    const parsed = parseSchedule(schedule, { timezone: zone, dst: line.dst, nowMs, seed: line.key });
    if (parsed.ok) {
      const needsTaskId = dependsOnTaskId(parsed.value);
      const when = needsTaskId ? `${schedule} (${zone})` : describeSchedule(parsed.value);
      const isPredictable = parsed.value.kind === 'cron' && !needsTaskId && line.isPaused !== true;
      const [fire] = isPredictable ? previewFires(parsed.value, nowMs, 1) : [];
      const next = fire?.local.slice(0, MINUTE_CHARS).replace('T', ' ') ?? '-';
      previews.push({ line, when: line.isPaused ? `${when}, paused` : when, next });
    } else refused.push({ line: line.line, reason: parsed.error.message });
  }
  const missingLines = new Set(missing);
  const created = previews.filter(({ line }) => missingLines.has(line));
  const paused = created.filter(({ line }) => line.isPaused).length;
  return {
    created: created.length,
    paused,
    existing: 0,
    refused,
    unknown: [],
    notAttempted: 0,
    stopped: null,
    previews,
  };
}
