import type { Cell } from './host-matrix.ts';

/** For tasks from createTask, and from `/v1` with each `overlap`. */
type FiguresByKind = Partial<
  Record<'createTask' | NonNullable<Cell['overlap']>, readonly [repeated: number, lost: number]>
>;

interface Comparison {
  readonly host: Omit<Cell, 'api' | 'overlap'>;
  readonly released: FiguresByKind;
  /** The current figures of the cells in which one of the two exceeds that of the release (decision 0041). */
  readonly worse?: FiguresByKind;
}

/** What `measureCell` returns for 0.5.0. To measure a new row, copy this folder into a checkout of that release. */
export const COMPARISONS: readonly Comparison[] = [
  {
    host: { everyMinutes: 1, tasks: 100, workS: 45 },
    released: { createTask: [0, 64], allow: [47, 353], skip: [192, 256], queue: [176, 240], replace: [112, 359] },
    worse: { replace: [129, 348] },
  },
  {
    host: { everyMinutes: 1, tasks: 14, workS: 20, workers: 5 },
    released: { createTask: [25, 27], allow: [54, 45], skip: [30, 30], queue: [48, 43], replace: [51, 51] },
  },
  {
    host: { everyMinutes: 1, tasks: 100, workS: 20, workers: 5 },
    released: { createTask: [0, 390], allow: [36, 395], skip: [224, 395], queue: [224, 395], replace: [113, 395] },
    worse: { allow: [58, 390], replace: [122, 395] },
  },
  {
    host: { everyMinutes: 1, tasks: 100, workS: 2, losesFirst: true },
    released: { createTask: [0, 96], allow: [0, 0], skip: [0, 36], queue: [0, 0], replace: [0, 36] },
    worse: { createTask: [0, 100], allow: [0, 21] },
  },
  {
    host: { everyMinutes: 1, tasks: 10, workS: 20, losesFirst: true },
    released: { createTask: [0, 0], allow: [0, 0], skip: [0, 0], queue: [0, 0], replace: [0, 0] },
  },
  {
    host: { everyMinutes: 1, tasks: 10, workS: 55 },
    released: { createTask: [0, 0], allow: [40, 10], skip: [20, 20], queue: [30, 20], replace: [40, 40] },
  },
  {
    host: { everyMinutes: 5, tasks: 100, workS: 45 },
    released: { createTask: [0, 0], allow: [400, 0], skip: [400, 0], queue: [400, 0], replace: [400, 0] },
  },
  {
    host: { everyMinutes: 5, tasks: 70, workS: 20, workers: 5 },
    released: { createTask: [0, 0], allow: [275, 263], skip: [200, 230], queue: [275, 255], replace: [290, 269] },
    worse: { skip: [203, 183] },
  },
  {
    host: { everyMinutes: 5, tasks: 100, workS: 20, workers: 5 },
    released: { createTask: [19, 264], allow: [395, 383], skip: [302, 383], queue: [395, 383], replace: [426, 390] },
  },
  {
    host: { everyMinutes: 5, tasks: 100, workS: 2, losesFirst: true },
    released: { createTask: [0, 100], allow: [0, 0], skip: [0, 0], queue: [0, 0], replace: [0, 0] },
  },
  {
    host: { everyMinutes: 5, tasks: 10, workS: 20, losesFirst: true },
    released: { createTask: [0, 0], allow: [0, 0], skip: [0, 0], queue: [0, 0], replace: [0, 0] },
  },
  {
    host: { everyMinutes: 5, tasks: 10, workS: 295 },
    released: { createTask: [0, 0], allow: [40, 10], skip: [20, 20], queue: [40, 10], replace: [40, 40] },
  },
  { host: { tasks: 100, workS: 20, workers: 5, proxyS: 60 }, released: { createTask: [464, 85], allow: [501, 95] } },
  { host: { tasks: 100, workS: 45, proxyS: 60 }, released: { createTask: [0, 0], allow: [100, 0] } },
  { host: { tasks: 100, workS: 90, proxyS: 60 }, released: { createTask: [508, 100], allow: [514, 100] } },
  { host: { tasks: 50, workS: 2, hanging: 200, proxyS: 60 }, released: { createTask: [0, 0], allow: [0, 0] } },
  {
    host: { tasks: 150, workS: 20, workers: 5, change: 'transfer' },
    released: { createTask: [0, 0], allow: [294, 58] },
  },
  { host: { tasks: 200, workS: 120, change: 'transfer' }, released: { createTask: [0, 0], allow: [200, 0] } },
  {
    host: { tasks: 150, workS: 20, workers: 5, change: 'crash' },
    released: { createTask: [285, 50], allow: [527, 145] },
  },
  { host: { tasks: 200, workS: 120, change: 'crash' }, released: { createTask: [192, 0], allow: [296, 0] } },
  { host: { tasks: 150, workS: 20, workers: 5, featureLevel: 15 }, released: { createTask: [0, 0], allow: [292, 56] } },
  { host: { tasks: 200, workS: 45, featureLevel: 15 }, released: { createTask: [0, 0], allow: [200, 0] } },
  { host: { everyMinutes: 5, tasks: 400, workS: 45 }, released: { createTask: [0, 0], allow: [529, 1085] } },
  { host: { everyMinutes: 5, tasks: 300, workS: 90, jitter: 50 }, released: { createTask: [0, 1], allow: [661, 582] } },
  { host: { everyMinutes: 1, tasks: 100, workS: 40, jitter: 40 }, released: { createTask: [0, 52], allow: [96, 237] } },
];
