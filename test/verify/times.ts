import { CHECK_SETS, type Check } from './checks.ts';

export interface CheckTime extends Pick<Check, 'name' | 'set'> {
  readonly wallMs: number;
  readonly cpuMs: number;
}

/** Formats a table of the checks, slowest first, and of the sum of each set. Wall times overlap. */
export function formatTimes(times: readonly CheckTime[]): string {
  const sums = CHECK_SETS.flatMap((set): readonly CheckTime[] => {
    const members = times.filter((time) => time.set === set);
    const sum = (field: 'wallMs' | 'cpuMs'): number => members.reduce((all, time) => all + time[field], 0);
    return members.length === 0 ? [] : [{ name: 'sum', set, wallMs: sum('wallMs'), cpuMs: sum('cpuMs') }];
  });
  const rows = [...times.toSorted((a, b) => b.wallMs - a.wallMs), ...sums].map(({ name, set, wallMs, cpuMs }) =>
    formatRow(name, set, formatSeconds(wallMs), formatSeconds(cpuMs)),
  );
  return [formatRow('check', 'set', 'wall', 'CPU'), ...rows].join('\n');
}

const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

const formatRow = (name: string, set: string, wall: string, cpu: string): string =>
  `${name.padEnd(20)}${set.padEnd(8)}${wall.padStart(9)}${cpu.padStart(10)}`;
