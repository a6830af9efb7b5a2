import { machines } from '../../machines/all.ts';
import { buildChart } from '../../machines/chart.ts';
import type { ChartLayout } from '../../src/ui/statechart/chart-layout.ts';
import { drawChart } from './layout.ts';

/** Lays out the statecharts of all machines. */
export const drawAllCharts = (): Promise<readonly ChartLayout[]> =>
  Promise.all(Object.entries(machines).map(([name, machine]) => drawChart(buildChart(name, machine))));
