import { DAY_MS, HOUR_MS, MINUTE_MS } from './naive-occurrences.ts';

/** The shapes of an edit simulation. Three nodes and frequent tasks cost more per hour, so they get less time. */

/** How often the tasks fire, and the durations that follow from that. */
export interface Pace {
  readonly isFrequent: boolean;
  /** The unit of outages, backfills and the time between actions: about the time in which a task runs a few times. */
  readonly periodMs: number;
  /** How long a hanging run takes. It ends in the middle of a second, and spans some due times. */
  readonly hangMs: number;
  readonly hangChance: number;
  /** How far before and after the simulation a change can reach. */
  readonly marginMs: number;
  /** A simulation starts at one of these times. */
  readonly startsMs: readonly number[];
}

export interface Shape {
  readonly nodeIds: readonly string[];
  readonly owners: number;
  readonly periods: number;
  readonly pace: Pace;
}

const DAILY: Pace = {
  isFrequent: false,
  periodMs: DAY_MS,
  hangMs: 3 * HOUR_MS + 1_500,
  hangChance: 0.1,
  marginMs: 45 * DAY_MS,
  // Each of the following six weeks includes the clock changes of several zones.
  startsMs: ['2027-03-05', '2027-08-28', '2027-10-01', '2027-10-20'].flatMap((date) =>
    [0, 1, 2, 3, 4, 5, 6].map((days) => Date.parse(date) + days * DAY_MS + 7 * MINUTE_MS),
  ),
};

const FREQUENT: Pace = {
  isFrequent: true,
  periodMs: 20 * MINUTE_MS,
  hangMs: 11 * MINUTE_MS + 1_500,
  hangChance: 0.2,
  marginMs: 6 * HOUR_MS,
  // Shortly before midnight in several zones: on workdays, before and after a weekend, and before clock changes.
  startsMs: [
    '2027-03-09T22:07Z',
    '2027-03-12T22:07Z',
    '2027-06-13T21:37Z',
    '2027-06-16T03:07Z',
    '2027-03-27T23:37Z',
    '2027-09-05T03:07Z',
    '2027-10-30T23:37Z',
  ].map(Date.parse),
};

const ONE_NODE = ['n1'];
const THREE_NODES = ['n1', 'n2', 'n3'];
const WEEKS: Shape = { nodeIds: ONE_NODE, owners: 6, periods: 42, pace: DAILY };
const SHAPES: readonly Shape[] = [
  { nodeIds: ONE_NODE, owners: 4, periods: 14, pace: FREQUENT },
  WEEKS,
  { nodeIds: THREE_NODES, owners: 4, periods: 8, pace: FREQUENT },
  WEEKS,
  { nodeIds: THREE_NODES, owners: 6, periods: 14, pace: DAILY },
  WEEKS,
];

/** Every second seed simulates weeks of one node, and seeds 1 and 2 together have every dimension. */
export const selectShape = (seed: number): Shape => SHAPES[seed % SHAPES.length] ?? WEEKS;
