import { JOB_BASELINE } from './checkouts.ts';
import { FSYNC_DELAY_MS } from './slow-disk.ts';
import { CALLERS, DEBOUNCE_KEYS, type Workload } from './workloads.ts';

export type Measurement =
  | { readonly kind: 'workload'; readonly workload: Workload }
  /** Enqueues a backlog and drains it. */
  | { readonly kind: 'cpu'; readonly count: number }
  | { readonly kind: 'create-task'; readonly seconds: number };

export interface Row {
  readonly name: string;
  readonly label: string;
  readonly measurement: Measurement;
  readonly hasSlowDisk?: true;
  /** The goal for one node, as a ratio to BullMQ unless it names a release. */
  readonly goal?: string;
}

/** Long enough for several flushes of the state, so that a node cannot leave their cost for later. */
const CALLS_MS = 2_500;

/** `scale` multiplies the durations and the numbers of jobs. */
export function listRows(scale: number): readonly Row[] {
  const scaled = (size: number): number => Math.ceil(size * scale);
  const row = (name: string, label: string, workload: Workload): Row => ({
    name,
    label,
    measurement: { kind: 'workload', workload },
  });
  const calls = (kind: 'enqueue' | 'keyed' | 'debounce', callers = CALLERS): Workload => ({
    kind,
    callers,
    durationMs: scaled(CALLS_MS),
  });
  const drainRow = (name: string, jobMs: number, concurrency: number, count: number): Row =>
    row(name, `drain ${jobMs === 0 ? 'empty' : `${jobMs} ms`} jobs, concurrency ${concurrency}`, {
      kind: 'drain',
      jobMs,
      concurrency,
      count: scaled(count),
    });
  const onSlowDisk = ({ name, label, measurement }: Row): Row => ({
    name: `slow-${name}`,
    label: `${label}, ${FSYNC_DELAY_MS} ms more per fsync`,
    measurement,
    hasSlowDisk: true,
  });
  const enqueue = row('enqueue', '`enqueue`', calls('enqueue'));
  const drain = drainRow('drain', 0, CALLERS, 15_000);
  const mixed = row('mixed', 'enqueue and work at once', { kind: 'mixed', count: scaled(10_000) });
  const delay = row('delay', '`enqueue` to handler, idle, ms', { kind: 'delay', count: scaled(150) });

  return [
    {
      name: 'cpu',
      label: 'CPU time to enqueue and drain a job, µs',
      measurement: { kind: 'cpu', count: scaled(15_000) },
      goal: `≤ 0.75 of \`${JOB_BASELINE}\``,
    },
    { ...enqueue, goal: '≥ 0.7' },
    { ...drain, goal: '≥ 0.75' },
    { ...mixed, goal: '≥ 0.85' },
    { ...delay, goal: '≤ 1.5' },
    row('one-caller', '`enqueue`, one caller', calls('enqueue', 1)),
    row('bulk', '`enqueueMany`, one caller', { kind: 'bulk', count: scaled(15_000) }),
    row('keyed', '`enqueue` with a key', calls('keyed')),
    row('debounce', `\`debounce\`, ${DEBOUNCE_KEYS} keys`, calls('debounce')),
    { ...onSlowDisk(enqueue), goal: '≥ 1.1' },
    { ...onSlowDisk(drain), goal: '≥ 1.5' },
    { ...onSlowDisk(mixed), goal: '≥ 1.6' },
    onSlowDisk(delay),
    drainRow('slots', 0, 1, 1_500),
    drainRow('slots', 0, 4, 3_000),
    drainRow('slots', 10, 1, 100),
    drainRow('slots', 10, 4, 400),
    drainRow('slots', 10, CALLERS, 4_000),
    { name: 'create-task', label: '`createTask`', measurement: { kind: 'create-task', seconds: scaled(2) } },
  ];
}
