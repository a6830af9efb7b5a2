import { type Attempt, type Execution, formatScheduledExecutionId } from '../../../tasks/execution.ts';
import type { TaskId } from '../../../tasks/task.ts';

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

const shift = (ms: number | null, byMs: number): number | null => (ms === null ? null : ms + byMs);

/** Returns the fields that differ from those that the rest of the array implies, or undefined if there are none. */
function findOverrides<Fields extends object>(fields: Fields, implied: Fields): Partial<Fields> | undefined {
  let overrides: Partial<Fields> | undefined;
  for (const name in fields) {
    const value = fields[name];
    if (value === undefined || value === implied[name]) continue;
    overrides ??= {};
    overrides[name] = value;
  }
  return overrides;
}

/** The fields of `execution` must be in canonical order (rows.ts), because the overrides keep their order. */
export function encodeCompactRun(taskId: TaskId, execution: Omit<Execution, 'taskId' | 'run'>): string {
  const { scheduledAtMs, createdAtMs, endedAtMs, attempts } = execution;
  const compact: CompactRun = [
    scheduledAtMs,
    createdAtMs - scheduledAtMs,
    shift(endedAtMs, -scheduledAtMs),
    attempts.map((attempt, index) => toCompactAttempt(attempt, index + 1, execution)),
  ];
  const overrides = findOverrides(execution, toPlainRun(taskId, 0, compact, attempts));
  return JSON.stringify(overrides === undefined ? compact : [...compact, overrides]);
}

type RunTimes = Pick<Execution, 'scheduledAtMs' | 'createdAtMs'>;

function toCompactAttempt(attempt: Attempt, number: number, run: RunTimes): CompactAttempt {
  const plain = [
    attempt.claimedAtMs - run.createdAtMs,
    shift(attempt.startedAtMs, -run.scheduledAtMs),
    shift(attempt.endedAtMs, -run.scheduledAtMs),
    attempt.status,
    attempt.version,
    attempt.nodeId,
    attempt.incarnation,
    attempt.instance ?? null,
  ] as const;
  const compact: CompactAttempt = attempt.excerpt === null ? plain : [...plain, attempt.excerpt];
  const overrides = findOverrides(attempt, toPlainAttempt(compact, number, run));
  return overrides === undefined ? compact : [...plain, attempt.excerpt, overrides];
}

export function decodeCompactRun(taskId: TaskId, run: number, document: string): Execution {
  const compact = JSON.parse(document) as CompactRun;
  const [scheduledAtMs, createdOffsetMs, , compactAttempts, overrides] = compact;
  const times = { scheduledAtMs, createdAtMs: scheduledAtMs + createdOffsetMs };
  const attempts = compactAttempts.map((one, index) => Object.assign(toPlainAttempt(one, index + 1, times), one[9]));
  return Object.assign(toPlainRun(taskId, run, compact, attempts), overrides);
}

/** Builds the run without its overrides. These defaults must never change, because stored rows rely on them. */
function toPlainRun(taskId: TaskId, run: number, compact: CompactRun, attempts: readonly Attempt[]): Execution {
  const [scheduledAtMs, createdOffsetMs, endedOffsetMs] = compact;
  return {
    executionId: formatScheduledExecutionId(taskId, scheduledAtMs),
    taskId,
    run,
    trigger: 'schedule',
    scheduledAtMs,
    late: false,
    state: 'succeeded',
    attempts,
    failures: 0,
    nextAttemptAtMs: null,
    createdAtMs: scheduledAtMs + createdOffsetMs,
    endedAtMs: shift(endedOffsetMs, scheduledAtMs),
  };
}

function toPlainAttempt(compact: CompactAttempt, number: number, { scheduledAtMs, createdAtMs }: RunTimes): Attempt {
  const [claimed, started, ended, status, version, nodeId, incarnation, instance, excerpt = null] = compact;
  const attempt: Attempt = {
    number,
    nodeId,
    incarnation,
    version,
    claimedAtMs: createdAtMs + claimed,
    result: 'succeeded',
    startedAtMs: shift(started, scheduledAtMs),
    endedAtMs: shift(ended, scheduledAtMs),
    status,
    error: null,
    excerpt,
  };
  return instance === null ? attempt : Object.assign(attempt, { instance });
}

/** Reads only how and when the run ended, in half the time of `decodeCompactRun`. */
export function readCompactOutcome(document: string): Pick<Execution, 'state' | 'endedAtMs'> {
  const [scheduledAtMs, , endedOffsetMs, , overrides] = JSON.parse(document) as CompactRun;
  return {
    state: overrides?.state ?? 'succeeded',
    endedAtMs: overrides?.endedAtMs ?? shift(endedOffsetMs, scheduledAtMs),
  };
}
