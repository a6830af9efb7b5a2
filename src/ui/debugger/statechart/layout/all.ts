import { machines } from '../../../../../machines/all.ts';
import { buildChart } from '../../../../../machines/chart.ts';
import type { MachineLayouts } from '../chart-layout.ts';
import { drawCompactChart } from './compact-layout.ts';
import { drawChart } from './layout.ts';

/** Lays out the statecharts of all machines. */
export const drawAllCharts = (): Promise<readonly MachineLayouts[]> =>
  Promise.all(
    Object.entries(machines).map(async ([name, machine]) => {
      const chart = buildChart(name, machine);
      return { name, compact: drawCompactChart(chart), detailed: await drawChart(chart) };
    }),
  );
