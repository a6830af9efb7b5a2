import { SCHEDULE_CHARS_MAX } from '../limits.ts';
import { getZonedCron } from '../next-fire.ts';
import { formatLocalTime } from '../preview.ts';
import type { CronSchedule, DstPolicy, Schedule } from '../types.ts';
import { findZone, listOffsetChanges, type OffsetChange, type Zone } from '../zones/time-zone.ts';
import { findNextLocalMatchSec } from './cron-fires.ts';

/** How another scheduler's interpretation of a cron expression differs from that of Linux cron and xcron. */
interface DialectBehaviour {
  /** The xcron DST policy that is closest to the other scheduler's behaviour on DST nights. */
  readonly dst: DstPolicy;
  /**
   * When a local time is due. `whenever`: each time the clock shows it, which is never or twice on DST nights. `first`:
   * the first time the clock shows it. `resolved`: at the single instant that Go's `time.Date` returns for it.
   */
  readonly due: 'whenever' | 'first' | 'resolved';
  /** The first date that a star with a step matches. Null if the scheduler has no cron expressions. */
  readonly firstDate: ((step: number) => number) | null;
}

/**
 * The behaviour of Kubernetes (robfig/cron 3) and systemd 252 was measured. The other entries follow their source code,
 * and FreeBSD follows its manual for cron without the option -s.
 */
export const SCHEDULER_DIALECTS = {
  kubernetes: { dst: 'skip', due: 'whenever', firstDate: () => 1 },
  // BusyBox counts dates from 0, which no month has.
  busybox: { dst: 'skip', due: 'whenever', firstDate: (step) => step },
  freebsd: { dst: 'skip', due: 'whenever', firstDate: null },
  supercronic: { dst: 'once', due: 'resolved', firstDate: () => 1 },
  systemd: { dst: 'skip', due: 'first', firstDate: null },
} as const satisfies Readonly<Record<string, DialectBehaviour>>;
export type SchedulerDialect = keyof typeof SCHEDULER_DIALECTS;

/**
 * Rewrites the day fields of an expression so that xcron interprets them as the other scheduler does. In cron, a star
 * with a step is not a restriction, so a day has to match both fields. In the other schedulers it is a restriction, and
 * matching one field is enough.
 */
export function translateDayFields(system: SchedulerDialect, line: string): string {
  const { firstDate }: DialectBehaviour = SCHEDULER_DIALECTS[system];
  // An overlong expression is left unchanged, because the parser rejects it anyway.
  const match = line.length > SCHEDULE_CHARS_MAX ? null : /^(.*\s)(\S+)(\s+\S+\s+)(\S+)$/s.exec(line);
  const [, before = '', dates = '', month = '', weekdays = ''] = match ?? [];
  if (firstDate === null || before === '' || line.startsWith('@')) return line;
  const stepped = /(?<![^,])[*?]\/([1-9]\d*)(?![^,])/g;
  const isOpen = (field: string): boolean => /^[*?](?:\/0*1)?$/.test(field);
  const expandDateStep = (field: string) =>
    field.replace(stepped, (_, step) => `${firstDate(Number(step))}-31/${step}`);
  const areBothRestricted = !isOpen(dates) && !isOpen(weekdays);
  return [
    before,
    areBothRestricted || (firstDate(2) !== 1 && !isOpen(dates)) ? expandDateStep(dates) : dates,
    month,
    areBothRestricted ? weekdays.replace(stepped, '0-6/$1') : weekdays,
  ].join('');
}

const COMPARISON_HORIZON_SEC = 5 * 366 * 86_400;

/**
 * Creates a function that describes the first night in the next five years on which a cron expression fires at
 * different times in xcron than in the other scheduler, or returns null if there is none. Only the hours around each
 * clock change are compared, minute by minute.
 */
export function createDstComparer(system: SchedulerDialect, nowMs: number): (schedule: Schedule) => string | null {
  const nowSec = Math.floor(nowMs / 1_000);
  const untilSec = nowSec + COMPARISON_HORIZON_SEC;
  const changes = new Map<string, readonly OffsetChange[]>();
  const descriptions = new Map<string, string | null>();
  return (schedule) => {
    const zone = schedule.kind === 'cron' ? findZone(schedule.timezone) : null;
    if (schedule.kind !== 'cron' || zone === null) return null;
    const ofZone = changes.getOrInsertComputed(zone.name, () => listOffsetChanges(zone, nowSec, untilSec));
    return descriptions.getOrInsertComputed(`${schedule.fields} ${zone.name} ${schedule.dst}`, () => {
      let description: string | null = null;
      for (const change of ofZone) description ??= describeDifferenceAt(change, schedule, zone, system);
      return description;
    });
  };
}

function describeDifferenceAt(
  change: OffsetChange,
  schedule: CronSchedule,
  zone: Zone,
  system: SchedulerDialect,
): string | null {
  const compiled = getZonedCron(schedule);
  if (compiled === null) return null;
  const { atSec, beforeSec, afterSec } = change;
  const shiftSec = Math.abs(afterSec - beforeSec);
  const fromSec = atSec - shiftSec;
  const untilSec = atSec + shiftSec;
  const listByMinute = (firstSec: number, endSec: number, next: (fromSec: number) => number | null): number[] => {
    const found: number[] = [];
    for (let sec = next(firstSec); sec !== null && sec < endSec; sec = next((Math.floor(sec / 60) + 1) * 60))
      found.push(sec);
    return found;
  };
  const xcronFires = listByMinute(fromSec, untilSec, (sec) => {
    const fireMs = compiled.nextFireMs(sec * 1_000 - 1);
    return fireMs === null ? null : fireMs / 1_000;
  });
  const named = listByMinute(fromSec + beforeSec, untilSec + afterSec, (sec) =>
    findNextLocalMatchSec(compiled.line, sec),
  );
  const otherFires = named.flatMap((localSec) => instantsOf(localSec, change, zone, system));
  const onlyOther = new Set(otherFires).difference(new Set(xcronFires));
  const onlyXcron = new Set(xcronFires).difference(new Set(otherFires));
  if (onlyOther.size + onlyXcron.size === 0) return null;
  const clock = (sec: number, offsetSec = zone.offsetSecAt(sec)) =>
    formatLocalTime(sec * 1_000, offsetSec).slice(11, 16);
  const day = formatLocalTime(atSec * 1_000, afterSec).slice(0, 10);
  if (afterSec < beforeSec) {
    const times = (fires: readonly number[]): string => {
      const first = fires.some((sec) => sec < atSec);
      const second = fires.some((sec) => sec >= atSec);
      return first && second ? 'both times' : `the ${first ? 'first' : 'second'} time`;
    };
    const hour = `${clock(atSec, afterSec)} to ${clock(atSec, beforeSec)}`;
    return `on ${day}, when ${hour} occurs twice, it ran ${times(otherFires)} in the source scheduler, and runs ${times(xcronFires)} in xcron`;
  }
  const [ran, runs] = [onlyOther, onlyXcron].map(([first]) => (first === undefined ? null : clock(first)));
  const jump = `${clock(atSec, beforeSec)} to ${clock(atSec, afterSec)}`;
  return `on ${day}, when the clock jumps from ${jump}, it ${ran === null ? 'did not run' : `ran at ${ran}`} in the source scheduler, and ${runs === null ? 'does not run' : `runs at ${runs}`} in xcron`;
}

/** Returns the instants at which the other scheduler fires for a local time near a clock change. */
function instantsOf(
  localSec: number,
  { atSec, beforeSec, afterSec }: OffsetChange,
  zone: Zone,
  system: SchedulerDialect,
): readonly number[] {
  const { due }: DialectBehaviour = SCHEDULER_DIALECTS[system];
  if (due === 'resolved') return [localSec - zone.offsetSecAt(localSec - zone.offsetSecAt(localSec))];
  const shown = [localSec - beforeSec].filter((sec) => sec < atSec);
  shown.push(...[localSec - afterSec].filter((sec) => sec >= atSec));
  return due === 'first' ? shown.slice(0, 1) : shown;
}
