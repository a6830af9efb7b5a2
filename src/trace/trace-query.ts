import { resolveCallbackUrl } from '../tasks/callbacks/receiver.ts';
import type { TaskEvent } from '../tasks/evolve/event.ts';
import { decodeEntry } from '../tasks/log/entry-codec.ts';
import { targetCoversUrl } from '../tasks/retries/outage.ts';
import type { TaskId } from '../tasks/task.ts';
import type { StepRecord, TracedEntry, TransitionRecord } from './format.ts';
import { changesRoleState, isHeartbeatStep } from './step-kinds.ts';

/** The filters that a node applies to its trace before it limits the size of a page. A record must pass all of them. */
export interface TraceQuery {
  readonly task?: string;
  /** A run of `task`. */
  readonly run?: number;
  /** An origin, an origin and path, or a worker URL. */
  readonly target?: string;
  /** A name in `machines/all.ts`. */
  readonly machine?: string;
  /** False omits the steps that only exchange heartbeats. */
  readonly heartbeats?: boolean;
}

type NodeRecord = StepRecord | TransitionRecord;

/** Returns the resolved callback URL of a task, or undefined if the task does not exist or is not in memory. */
export type TaskUrlLookup = (taskId: TaskId) => string | undefined;

export interface TraceSelection {
  readonly lines: readonly NodeRecord[];
  /** The oldest records, which were not examined because the query exceeded its work limits. */
  readonly unexamined: readonly NodeRecord[];
}

/** The work limits of one query (I10). It runs on the event loop, where it delays heartbeats. */
const QUERY_DECODED_CHARS_MAX = 2 * 1_024 * 1_024;
export const QUERY_TASK_LOOKUPS_MAX = 2_000;

/**
 * Returns the records of one node that match a query, oldest first. The steps that commit a matching entry or report its
 * failed preconditions match too, because without them a reader cannot know whether the entry took effect.
 */
export function selectRecords(records: readonly NodeRecord[], query: TraceQuery, urlOf: TaskUrlLookup): TraceSelection {
  const matcher = new RecordMatcher(query, urlOf);
  const matches = new Set<NodeRecord | TracedEntry>();
  let first = records.length;
  for (; first > 0 && !matcher.isExhausted; first -= 1) {
    const record = records[first - 1] as NodeRecord;
    const entries = record.what === 'step' ? matcher.matchingEntriesOf(record) : [];
    for (const entry of entries) matches.add(entry);
    if (entries.length > 0 || matcher.matches(record)) matches.add(record);
  }
  const written = new Set<number>();
  let uncommitted: number[] = [];
  const lines = records.slice(first).filter((record) => {
    if (record.what !== 'step') return matches.has(record);
    for (const { index } of record.wrote?.filter((entry) => matches.has(entry)) ?? []) {
      written.add(index);
      uncommitted.push(index);
    }
    const commits = uncommitted.some((index) => index <= record.commit);
    if (commits) uncommitted = uncommitted.filter((index) => index > record.commit);
    return matches.has(record) || commits || record.refused?.some(({ index }) => written.has(index)) === true;
  });
  return { lines, unexamined: records.slice(0, first) };
}

/** The machines whose transitions are events in the log, and the events of each. */
const EVENTS_BY_MACHINE: ReadonlyMap<string, (event: TaskEvent) => boolean> = new Map([
  ['task', (event: TaskEvent) => 'taskId' in event],
  ['execution', (event: TaskEvent) => runsOf(event).length > 0],
  ['target', (event: TaskEvent) => targetsOf(event).length > 0],
]);

class RecordMatcher {
  readonly #query: TraceQuery;
  readonly #urlOf: TaskUrlLookup;
  readonly #isTaskOfTarget = new Map<string, boolean>();
  /** Whether the query selects by task, run or target. */
  readonly #hasSubject: boolean;
  #decodedChars = 0;

  constructor(query: TraceQuery, urlOf: TaskUrlLookup) {
    this.#query = query;
    this.#urlOf = urlOf;
    this.#hasSubject = query.task !== undefined || query.target !== undefined;
  }

  get isExhausted(): boolean {
    return this.#decodedChars > QUERY_DECODED_CHARS_MAX || this.#isTaskOfTarget.size > QUERY_TASK_LOOKUPS_MAX;
  }

  /** Whether a record matches regardless of the entries that it wrote. */
  matches(record: NodeRecord): boolean {
    const { machine, heartbeats, task, target } = this.#query;
    if (record.what === 'step') {
      if (this.#hasSubject) return false;
      if (machine !== undefined) return machine === 'raft-role' && changesRoleState(record);
      return heartbeats !== false || !isHeartbeatStep(record);
    }
    if (machine !== undefined && record.machine !== machine) return false;
    if (!this.#hasSubject) return true;
    if (record.machine !== 'attempt') return task === undefined && record.of === target;
    const [taskId = '', run] = record.of.split('/');
    return this.#matchesRun(taskId, [Number(run)]) && this.#matchesTargetOfTask(taskId);
  }

  matchingEntriesOf({ wrote = [] }: StepRecord): readonly TracedEntry[] {
    const { machine, task = '' } = this.#query;
    if (machine === undefined ? !this.#hasSubject : !EVENTS_BY_MACHINE.has(machine)) return [];
    return wrote.filter(({ kind, data }) => {
      if (kind !== 'events' || data === undefined || !data.includes(task)) return false;
      this.#decodedChars += data.length;
      return decodeEvents(data).some((event) => this.#matchesEvent(event));
    });
  }

  #matchesEvent(event: TaskEvent): boolean {
    const { machine, target } = this.#query;
    if (machine !== undefined && EVENTS_BY_MACHINE.get(machine)?.(event) !== true) return false;
    const taskId = 'taskId' in event ? event.taskId : '';
    if (!this.#matchesRun(taskId, runsOf(event))) return false;
    if (target === undefined) return true;
    if ('definition' in event && targetCoversUrl(target, resolveCallbackUrl(event.definition))) return true;
    return taskId === ''
      ? targetsOf(event).some((name) => name === target || name.startsWith(`${target}/`))
      : this.#matchesTargetOfTask(taskId);
  }

  #matchesRun(taskId: string, runs: readonly number[]): boolean {
    const { task, run } = this.#query;
    return task === undefined || (taskId === task && (run === undefined || runs.includes(run)));
  }

  #matchesTargetOfTask(taskId: string): boolean {
    const { target } = this.#query;
    if (target === undefined) return true;
    let isMatch = this.#isTaskOfTarget.get(taskId);
    if (isMatch === undefined) {
      const url = this.#urlOf(taskId as TaskId);
      isMatch = url !== undefined && targetCoversUrl(target, url);
      this.#isTaskOfTarget.set(taskId, isMatch);
    }
    return isMatch;
  }
}

function decodeEvents(data: string): readonly TaskEvent[] {
  const decoded = decodeEntry(data);
  return decoded.ok ? decoded.value.pairs.flatMap(({ events }) => events) : [];
}

function runsOf(event: TaskEvent): readonly number[] {
  if ('runs' in event) return event.runs;
  return 'run' in event && event.run !== undefined ? [event.run] : [];
}

function targetsOf(event: TaskEvent): readonly string[] {
  if (event.type !== 'TargetsChanged') return 'target' in event ? [event.target] : [];
  return [...[...event.down, ...event.back].map(({ target }) => target), ...(event.forsaken ?? [])];
}
