import { describeSchedule } from '../../schedule/describe.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { dependsOnTaskId, previewFires } from '../../schedule/preview.ts';
import type { LineReason } from './import-entry.ts';
import type { Created } from './import-lines.ts';
import type { ImportPlan } from './import-plan.ts';
import type { ImportLine } from './import-requests.ts';

/** A line that can be imported. */
export interface ReadLine {
  readonly line: ImportLine;
  /** The schedule in words. The line itself if its times depend on the id that the task gets. */
  readonly when: string;
  /** The next time on the clock of its zone. A dash if it depends on the task that is created, or never comes. */
  readonly next: string;
}

/** Of an instant such as 2027-03-14T03:00:00-04:00, all up to the minute. */
const MINUTE_CHARS = 16;

/**
 * `--dry-run`: checks the schedules locally, with the code that the node uses. It does not check what only the node
 * knows, such as its callback guard and its limits.
 */
export function rehearse(
  lines: readonly ImportLine[],
  { missing }: ImportPlan,
): Created & { readonly read: readonly ReadLine[] } {
  const refused: LineReason[] = [];
  const read: ReadLine[] = [];
  const nowMs = Date.now();
  for (const line of lines) {
    const { schedule } = line.job;
    const zone = line.timezone ?? 'UTC';
    const parsed = parseSchedule(schedule, { timezone: zone, dst: line.dst, nowMs, seed: line.key });
    if (parsed.ok) {
      const isOpen = dependsOnTaskId(parsed.value);
      const when = isOpen ? `${schedule} (${zone})` : describeSchedule(parsed.value);
      const isKnown = parsed.value.kind === 'cron' && !isOpen && line.isPaused !== true;
      const [fire] = isKnown ? previewFires(parsed.value, nowMs, 1) : [];
      const next = fire?.local.slice(0, MINUTE_CHARS).replace('T', ' ') ?? '-';
      read.push({ line, when: line.isPaused ? `${when}, paused` : when, next });
    } else refused.push({ line: line.line, reason: parsed.error.message });
  }
  const isMissing = new Set(missing);
  const created = read.filter(({ line }) => isMissing.has(line));
  const paused = created.filter(({ line }) => line.isPaused).length;
  return { created: created.length, paused, existing: 0, refused, unknown: [], notTried: 0, stopped: null, read };
}
