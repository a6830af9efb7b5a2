import assert from 'node:assert/strict';
import { nextFireMs } from '../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import type { Schedule, ScheduleParseContext, ScheduleRefusal } from '../../src/schedule/types.ts';

export const NEW_YEAR_2027 = '2027-01-01T00:00:00Z';

export function createScheduleContext(
  timezone: string,
  from: string = NEW_YEAR_2027,
  seed = 'task-1',
): ScheduleParseContext {
  return { timezone, dst: 'once', nowMs: Date.parse(from), seed };
}

export function mustParseSchedule(format: string, timezone = 'UTC', from: string = NEW_YEAR_2027): Schedule {
  const parsed = parseSchedule(format, createScheduleContext(timezone, from));
  assert.ok(parsed.ok, `${format}: ${parsed.ok ? '' : parsed.error.message}`);
  return parsed.value;
}

export function mustRejectSchedule(
  format: string,
  context: ScheduleParseContext = createScheduleContext('UTC'),
): ScheduleRefusal {
  const parsed = parseSchedule(format, context);
  assert.ok(!parsed.ok, `${JSON.stringify(format)} should be rejected`);
  return parsed.error;
}

/** Returns `2027-03-14T07:00:00Z`, without milliseconds. */
export function formatIsoSeconds(atMs: number): string {
  return new Date(atMs).toISOString().replace('.000Z', 'Z');
}

export function listFires(schedule: Schedule, from: string, count: number): readonly string[] {
  const fires: string[] = [];
  let atMs: number | null = Date.parse(from);
  while (fires.length < count) {
    atMs = nextFireMs(schedule, atMs);
    if (atMs === null) break;
    fires.push(formatIsoSeconds(atMs));
  }
  return fires;
}
