import { describeTraceRecord, ROUTINE_EVENTS } from '../../trace/describe.ts';
import type { TraceRecord } from '../../trace/format.ts';
import { findDowntimeAt } from '../../trace/node-downtime.ts';
import { replayRoleMachine } from '../../trace/role-replay.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import type { EntityChange, FoldedEvent } from '../../trace/traced-tasks.ts';
import type { ActorEvent, ContextEntry } from './inspector/actor-view.ts';

/** Converts trace lines and log entries to the inspector's events. */

export interface TracedEvent extends ActorEvent {
  readonly lineIndex: number;
}

const FIELDS_MAX = 200;
const DEPTH_MAX = 6;
const VALUE_CHARS_MAX = 2_000;

/** Flattens nested data into fields with dotted names. An ellipsis marks what exceeds the limits. */
export function toFields(data: object): readonly ContextEntry[] {
  const fields: ContextEntry[] = [];
  const visit = (value: unknown, path: readonly string[]): void => {
    if (value === undefined || fields.length > FIELDS_MAX) return;
    if (typeof value !== 'object' || value === null) {
      const isInstant = typeof value === 'number' && /(?:^a|A)tMs$/.test(path.at(-1) ?? '');
      const text = String(isInstant ? toInstant(value) : value);
      fields.push([path.join('.'), text.length > VALUE_CHARS_MAX ? `${text.slice(0, VALUE_CHARS_MAX)}…` : text]);
    } else if (path.length === DEPTH_MAX) fields.push([path.join('.'), '…']);
    else for (const [name, child] of Object.entries(value)) visit(child, [...path, name]);
  };
  visit(data, []);
  return fields.length > FIELDS_MAX ? fields.with(FIELDS_MAX, ['…', 'more fields']) : fields;
}

/** Returns null for a time that is out of range. */
export const toInstant = (atMs: number): string | null => new Date(atMs).toJSON();

/** A trace line as an event of the whole cluster. Its fields are computed on demand, because few lines are shown. */
export class LineEvent implements TracedEvent {
  readonly from = null;
  readonly to = null;
  readonly line: TraceRecord;
  readonly lineIndex: number;
  readonly #trace: TraceIndex;
  readonly #nameOf: (taskId: string) => string;
  #detail: string | null = null;

  constructor(trace: TraceIndex, line: TraceRecord, lineIndex: number, nameOf: (taskId: string) => string) {
    this.#trace = trace;
    this.#nameOf = nameOf;
    this.line = line;
    this.lineIndex = lineIndex;
  }

  get at(): string | null {
    return toInstant(this.line.atMs);
  }
  get event(): string {
    return this.line.node ?? 'cluster';
  }
  get detail(): string {
    // Only a step is expensive to describe, and the name of a task may arrive later.
    if (this.line.what !== 'step') return describeTraceRecord(this.line, this.#nameOf);
    this.#detail ??= describeTraceRecord(this.line);
    return this.#detail;
  }
  get payload(): readonly ContextEntry[] {
    if (this.line.what !== 'step') return toFields(this.line);
    const { got, sent, wrote, refused, also } = this.line;
    const ignored = replayRoleMachine(this.line).flatMap((move) =>
      ROUTINE_EVENTS.has(move.event.type) ? [] : (move.refused ?? []),
    );
    return toFields({ received: got, sent, ignored, wrote, rejected: refused, other: also });
  }
  get context(): readonly ContextEntry[] {
    return this.#trace.nodes.flatMap((node) => {
      if (findDowntimeAt(this.#trace, node, this.lineIndex) !== undefined)
        return toFields({ [node]: { role: 'unreachable' } });
      const { role, term, last, commit, applied } = this.#trace.stepAt(node, this.lineIndex) ?? {};
      return toFields({ [node]: { role, term, last, commit, applied } });
    });
  }
}

/** Maps log event types to state machine events. */
const TASK_MACHINE_EVENTS: Readonly<Record<string, string>> = {
  TaskUpdated: 'UPDATE',
  TaskPaused: 'PAUSE',
  TaskResumed: 'RESUME',
  TaskCancelled: 'CANCEL',
  ExecutionClaimed: 'FIRE',
  ExecutionRequested: 'FIRE',
  ExecutionOpened: 'FIRE',
  ExecutionRevived: 'FIRE',
};
const EXECUTION_MACHINE_EVENTS: Readonly<Record<string, string>> = {
  ExecutionClaimed: 'CLAIM',
  AttemptClaimed: 'CLAIM',
  ExecutionRequested: 'REQUEST',
  ExecutionOpened: 'REQUEST',
  ExecutionRevived: 'REVIVE',
  ExecutionSucceeded: 'SUCCEED',
  JobAwaited: 'AWAIT',
  AttemptFailed: 'RETRY',
  AttemptWithheld: 'RELEASE',
  AttemptLost: 'LOSE',
  ExecutionFailed: 'FAIL',
  ExecutionDoubted: 'DOUBT',
  ExecutionsWithdrawn: 'CANCEL',
  TaskCancelled: 'CANCEL',
};

/** The log has no separate event type for the transitions into these states. */
const EVENTS_BY_STATE: Readonly<Record<string, string>> = { completed: 'FINISH', held: 'HOLD', skipped: 'SKIP' };

function concernsRun(event: FoldedEvent['event'], run: number): boolean {
  // The entry that releases one run can withdraw others.
  if (event.type === 'ExecutionsWithdrawn') return event.runs.includes(run);
  if ('replaces' in event && event.replaces?.includes(run)) return true;
  return !('run' in event) || event.run === run;
}

function describeUpstreamEvent(event: FoldedEvent['event'] | undefined): string | null {
  const isTrialStep = event?.type === 'ExecutionRequested' && (event.chain ?? []).length > 0;
  if (event?.type === 'ExecutionOpened' || isTrialStep) return 'waits for upstream tasks';
  if (event?.type !== 'UpstreamChecked') return null;
  return event.isReleased ? 'released' : event.upstream.map(({ key, state }) => `${key}: ${state}`).join(', ');
}

/** Describes what one log entry did to a task or a run. `applied` are the entry's events for that task. */
export function toChangeEvent(
  change: EntityChange,
  applied: readonly FoldedEvent[],
  lineIndex: number,
  at: string | null,
): TracedEvent {
  const { kind, before, after } = change;
  const run = change.kind === 'execution' ? (change.after ?? change.before)?.run : undefined;
  const events = applied.map(({ event }) => event).filter((event) => run === undefined || concernsRun(event, run));
  const names = kind === 'task' ? TASK_MACHINE_EVENTS : EXECUTION_MACHINE_EVENTS;
  const named = events.findLast((event) => Object.hasOwn(names, event.type)) ?? events[0];
  const type = named?.type ?? '';
  const detail = describeUpstreamEvent(named);
  const from = before?.state ?? (kind === 'execution' ? 'due' : null);
  const to = after?.state ?? null;
  const isRepair = from === 'failed' && to === 'cancelled';
  return {
    lineIndex,
    at,
    event: isRepair ? 'REPAIR' : ((from === to ? undefined : EVENTS_BY_STATE[to ?? '']) ?? names[type] ?? type),
    from,
    to,
    ...(detail !== null && { detail }),
    get payload() {
      return events.flatMap(toFields);
    },
    get context() {
      return toFields(after ?? {});
    },
  };
}
