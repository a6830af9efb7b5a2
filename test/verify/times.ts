/** The times of the checks. They show which check has become slow, and never fail one. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CHECK_SETS, type Check } from './checks.ts';

/** `npm run verify -- --record` rewrites this file. */
export const TIMES_FILE = join(import.meta.dirname, 'times.tsv');
const HEADER = 'check\twall seconds\tCPU seconds';

export interface Time {
  readonly wallMs: number;
  readonly cpuMs: number;
}
export type RecordedTimes = ReadonlyMap<string, Time>;
export interface CheckTime extends Time, Pick<Check, 'name' | 'set'> {}

export function readTimes(path: string): RecordedTimes {
  const rows = readFileSync(path, 'utf8').trimEnd().split(/\r?\n/).slice(1);
  return new Map(
    rows.map((row, at) => {
      const [, name, wall, cpu] = /^(\S+)\t(\d+)\t(\d+)$/.exec(row) ?? [];
      if (name === undefined)
        throw new Error(`${path}:${at + 2}: expected a check and two numbers of whole seconds, separated by tabs`);
      return [name, { wallMs: Number(wall) * 1000, cpuMs: Number(cpu) * 1000 }];
    }),
  );
}

export function writeTimes(path: string, times: RecordedTimes): void {
  const rows = [...times].map(([name, { wallMs, cpuMs }]) =>
    [name, Math.round(wallMs / 1000), Math.round(cpuMs / 1000)].join('\t'),
  );
  writeFileSync(path, `${[HEADER, ...rows.sort()].join('\n')}\n`);
}

/** The longest checks start first, so that those of a lane end together. A check without a record may be long. */
export function sortLongestFirst(checks: readonly Check[], recorded: RecordedTimes): readonly Check[] {
  const wallMsOf = ({ name }: Check): number => recorded.get(name)?.wallMs ?? Number.MAX_SAFE_INTEGER;
  return checks.toSorted((a, b) => wallMsOf(b) - wallMsOf(a));
}

/** Formats a table of the checks, slowest first, beside their records, and of the sum of each set. Wall times overlap. */
export function formatTimes(times: readonly CheckTime[], recorded: RecordedTimes): string {
  const rows = times
    .toSorted((a, b) => b.wallMs - a.wallMs)
    .map((time) => formatRow(time.name, time.set, [...formatTime(time), ...formatTime(recorded.get(time.name))]));
  const sums = CHECK_SETS.flatMap((set) => {
    const members = times.filter((time) => time.set === set);
    const sum = (field: keyof Time): number => members.reduce((all, time) => all + time[field], 0);
    return members.length === 0
      ? []
      : [formatRow('sum', set, formatTime({ wallMs: sum('wallMs'), cpuMs: sum('cpuMs') }))];
  });
  return [formatRow('check', 'set', ['wall', 'CPU', 'recorded wall', 'recorded CPU']), ...rows, ...sums].join('\n');
}

const formatTime = (time: Time | undefined): readonly string[] =>
  time === undefined ? [] : [time.wallMs, time.cpuMs].map((ms) => `${Math.round(ms / 1000)} s`);

const formatRow = (name: string, set: string, figures: readonly string[]): string =>
  `${name.padEnd(20)}${set.padEnd(8)}${figures.map((figure, at) => figure.padStart(at < 2 ? 8 : 15)).join('')}`;
