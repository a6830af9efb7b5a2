import { type Attempt, type Execution, formatScheduledExecutionId } from '../../tasks/execution.ts';
import type { TaskId } from '../../tasks/task.ts';

/**
 * The compact form of an ended run: a JSON array instead of an object. It is lossless. Times are offsets from the due
 * time, and the optional last element holds the fields that differ from those of a plain successful run.
 */
type CompactRun = readonly [
  scheduledAtMs: number,
  createdOffsetMs: number,
  endedOffsetMs: number | null,
  attempts: readonly CompactAttempt[],
  overrides?: Partial<Execution>,
];

type CompactAttempt = readonly [
  /** Relative to the creation of the run, which is usually the same instant. */
  claimedOffsetMs: number,
  startedOffsetMs: number | null,
  endedOffsetMs: number | null,
  status: number | null,
  version: number,
  nodeId: string,
  incarnation: number,
  instance: string | null,
  excerpt?: string | null,
  overrides?: Partial<Attempt>,
];

export const isCompactRun = (document: string): boolean => document.startsWith('[');

const RUN_DEFAULTS = {
  trigger: 'schedule',
  late: false,
  state: 'succeeded',
  failures: 0,
  nextAttemptAtMs: null,
} as const satisfies Partial<Execution>;

const ATTEMPT_DEFAULTS = { result: 'succeeded', error: null } as const satisfies Partial<Attempt>;

const shift = (ms: number | null, byMs: number): number | null => (ms === null ? null : ms + byMs);

/** Returns the last element of a compact form, or no element if all fields have their defaults. */
function findOverrides<Fields extends object>(fields: Fields, defaults: Partial<Fields>): [Partial<Fields>?] {
  let overrides: Partial<Fields> | undefined;
  for (const name in fields)
    if (fields[name] !== undefined && fields[name] !== defaults[name])
      overrides = { ...overrides, [name]: fields[name] } as Partial<Fields>;
  return overrides === undefined ? [] : [overrides];
}

/** The fields of `execution` must be in canonical order (rows.ts), because the overrides keep their order. */
export function encodeCompactRun(taskId: TaskId, execution: Omit<Execution, 'taskId' | 'run'>): string {
  const { scheduledAtMs, createdAtMs, endedAtMs, attempts, ...rest } = execution;
  const compact: CompactRun = [
    scheduledAtMs,
    createdAtMs - scheduledAtMs,
    shift(endedAtMs, -scheduledAtMs),
    attempts.map((attempt, index) => toCompactAttempt(attempt, index + 1, execution)),
    ...findOverrides(rest, { executionId: formatScheduledExecutionId(taskId, scheduledAtMs), ...RUN_DEFAULTS }),
  ];
  return JSON.stringify(compact);
}

type RunTimes = Pick<Execution, 'scheduledAtMs' | 'createdAtMs'>;

function toCompactAttempt(attempt: Attempt, number: number, { scheduledAtMs, createdAtMs }: RunTimes): CompactAttempt {
  const { claimedAtMs, startedAtMs, endedAtMs, status, version, nodeId, incarnation, instance, excerpt, ...rest } =
    attempt;
  const overrides = findOverrides(rest, { number, ...ATTEMPT_DEFAULTS });
  const tail = excerpt === null && overrides.length === 0 ? ([] as const) : ([excerpt, ...overrides] as const);
  return [
    claimedAtMs - createdAtMs,
    shift(startedAtMs, -scheduledAtMs),
    shift(endedAtMs, -scheduledAtMs),
    status,
    version,
    nodeId,
    incarnation,
    instance ?? null,
    ...tail,
  ];
}

export function decodeCompactRun(taskId: TaskId, run: number, document: string): Execution {
  const [scheduledAtMs, createdOffsetMs, endedOffsetMs, attempts, overrides] = JSON.parse(document) as CompactRun;
  const createdAtMs = scheduledAtMs + createdOffsetMs;
  return {
    executionId: formatScheduledExecutionId(taskId, scheduledAtMs),
    taskId,
    run,
    scheduledAtMs,
    attempts: attempts.map((attempt, index) => fromCompactAttempt(attempt, index + 1, { scheduledAtMs, createdAtMs })),
    createdAtMs,
    endedAtMs: shift(endedOffsetMs, scheduledAtMs),
    ...RUN_DEFAULTS,
    ...overrides,
  };
}

function fromCompactAttempt(
  compact: CompactAttempt,
  number: number,
  { scheduledAtMs, createdAtMs }: RunTimes,
): Attempt {
  const [claimed, started, ended, status, version, nodeId, incarnation, instance, excerpt = null, overrides] = compact;
  return {
    number,
    nodeId,
    incarnation,
    version,
    claimedAtMs: createdAtMs + claimed,
    startedAtMs: shift(started, scheduledAtMs),
    endedAtMs: shift(ended, scheduledAtMs),
    status,
    excerpt,
    ...ATTEMPT_DEFAULTS,
    ...(instance === null ? {} : { instance }),
    ...overrides,
  };
}

/** Reads only how and when the run ended, in half the time of `decodeCompactRun`. */
export function readCompactOutcome(document: string): Pick<Execution, 'state' | 'endedAtMs'> {
  const [scheduledAtMs, , endedOffsetMs, , overrides] = JSON.parse(document) as CompactRun;
  return { state: overrides?.state ?? RUN_DEFAULTS.state, endedAtMs: shift(endedOffsetMs, scheduledAtMs) };
}
