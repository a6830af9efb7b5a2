import type { Task } from '../../tasks/task.ts';
import type { StepRecord, TransitionRecord } from '../../trace/format.ts';
import { replayMatchesTrace } from '../../trace/role-replay.ts';
import { changesRoleState } from '../../trace/step-kinds.ts';
import type { CommittedEntry, TraceIndex } from '../../trace/trace-index.ts';
import { TraceEntityStore } from '../../trace/traced-tasks.ts';
import { formatTaskLabel } from '../components/names.ts';
import type { ActorEvent } from './inspector/actor-view.ts';
import { extractLifecycleEvents, extractRoleEvents, toEntries } from './inspector/node-events.ts';
import { LineEvent, type TracedEvent, toChangeEvent, toFields, toInstant } from './trace-events.ts';

export interface TracedActor {
  readonly kind: 'node' | 'task' | 'run' | 'target';
  readonly id: string;
  /** The events of each machine, oldest first. */
  readonly machines: Map<string, TracedEvent[]>;
}

/** Groups the lines and committed entries of a trace by actor. A trace is append-only, so each is read once. */
export class TraceActors {
  readonly byKind: Readonly<Record<TracedActor['kind'], Map<string, TracedActor>>> = {
    node: new Map(),
    task: new Map(),
    run: new Map(),
    target: new Map(),
  };
  readonly taskNames = new Map<string, string>();
  lines: LineEvent[] = [];
  /** Describes the first log entry that could not be applied. */
  problem: string | null = null;
  readonly #trace: TraceIndex;
  readonly #store = new TraceEntityStore();

  constructor(trace: TraceIndex) {
    this.#trace = trace;
  }

  readonly nameOf = (taskId: string): string => this.taskNames.get(taskId) ?? taskId;

  /** Finds an actor by `KIND:ID`. */
  find(name: string): TracedActor | undefined {
    const [kind, actors] = Object.entries(this.byKind).find(([one]) => name.startsWith(`${one}:`)) ?? [];
    return actors?.get(name.slice(`${kind}:`.length));
  }

  /** Reads the lines that were appended, and forgets those that were dropped. */
  update(): void {
    const trace = this.#trace;
    const next = (this.lines.at(-1)?.lineIndex ?? -1) + 1;
    const entries = Map.groupBy(trace.committed.slice(trace.committedAt(next - 1) + 1), ({ lineIndex }) => lineIndex);
    for (let lineIndex = next; lineIndex < trace.end; lineIndex += 1) {
      const line = trace.line(lineIndex);
      if (line !== undefined) this.lines.push(new LineEvent(trace, line, lineIndex, this.nameOf));
      if (line?.what === 'step') this.#readStep(line, lineIndex);
      if (line?.what === 'move') this.#readTransition(line, lineIndex);
      for (const entry of entries.get(lineIndex) ?? []) this.#readEntry(entry, toInstant(line?.atMs ?? trace.firstMs));
    }
    if ((this.lines[0]?.lineIndex ?? trace.first) < trace.first) this.#dropBefore(trace.first);
  }

  #readStep(line: StepRecord, lineIndex: number): void {
    const events = this.#eventsOf('node', line.node, 'raft-role');
    const isChange = changesRoleState(line);
    if (!isChange && events.at(-1)?.to === line.role) return;
    // If another version wrote the line, the replay may differ, and only the recorded result is reliable.
    const changes = isChange && replayMatchesTrace(line) ? extractRoleEvents([line], line.node) : [];
    for (const event of changes) events.push(toTracedEvent(event, lineIndex));
    if (changes.length > 0) return;
    const context = toEntries({ self: line.node, term: line.term, votedFor: line.vote, leader: line.leader });
    events.push({ lineIndex, at: toInstant(line.atMs), event: 'observed', from: null, to: line.role, context });
  }

  #readTransition(line: TransitionRecord, lineIndex: number): void {
    const { machine, node, of, atMs, event, from, to } = line;
    const cause = event === 'watched' ? { event: 'observed', from: null } : { event, from };
    const traced = { lineIndex, at: toInstant(atMs), ...cause, to, payload: toFields({ node, subject: of }) };
    if (machine === 'attempt') this.#eventsOf('run', /^[^/]+\/\d+/.exec(of)?.[0] ?? of, machine).push(traced);
    else if (machine === 'target') this.#eventsOf('target', of, machine).push(traced);
    else
      for (const one of extractLifecycleEvents([line], node, machine))
        this.#eventsOf('node', node, machine).push(toTracedEvent(one, lineIndex));
  }

  #readEntry(entry: CommittedEntry, at: string | null): void {
    const { index, lineIndex } = entry;
    const { changes, events, problem } = this.#store.fold(entry, (decision) =>
      this.#trace.failedPreconditionOf(index, decision),
    );
    if (problem !== null) this.problem ??= `Entry ${index}: ${problem}.`;
    const applied = Map.groupBy(
      events.filter(({ refused }) => refused === null),
      ({ event }) => ('taskId' in event ? event.taskId : null),
    );
    for (const change of changes) {
      const entity = change.after ?? change.before;
      if (entity === null) continue;
      if ('definition' in entity) this.taskNames.set(entity.taskId, toTaskName(entity));
      const event = toChangeEvent(change, applied.get(entity.taskId) ?? [], lineIndex, at);
      this.#eventsOf(change.kind === 'task' ? 'task' : 'run', change.id, change.kind).push(event);
    }
    for (const { event, older, refused } of events) {
      if (!('taskId' in event) || (!older && refused === null)) continue;
      const detail = older ? 'the task is older than the trace' : 'rejected: a precondition failed';
      const payload = toFields({ ...event, precondition: refused ?? undefined });
      this.#eventsOf('task', event.taskId, 'task').push({
        lineIndex,
        at,
        event: event.type,
        from: null,
        to: null,
        detail,
        payload,
      });
    }
  }

  #eventsOf(kind: TracedActor['kind'], id: string, machine: string): TracedEvent[] {
    const actor: TracedActor = this.byKind[kind].get(id) ?? {
      kind,
      id,
      machines: new Map(kind === 'node' ? [['raft-role', []]] : []),
    };
    const events = actor.machines.get(machine) ?? [];
    this.byKind[kind].set(id, actor);
    actor.machines.set(machine, events);
    return events;
  }

  /** Each machine of a node keeps its last event, which has its state. */
  #dropBefore(first: number): void {
    this.lines = this.lines.filter(({ lineIndex }) => lineIndex >= first);
    for (const { kind, id, machines } of Object.values(this.byKind).flatMap((actors) => [...actors.values()])) {
      for (const [machine, events] of machines) {
        const kept = events.filter((event) => event.lineIndex >= first || (kind === 'node' && event === events.at(-1)));
        if (kept.length > 0) machines.set(machine, kept);
        else machines.delete(machine);
      }
      if (machines.size === 0) this.byKind[kind].delete(id);
    }
  }
}

/** Removes the links to the live cluster, because the trace may come from another one. */
const toTracedEvent = ({ why, ...event }: ActorEvent, lineIndex: number): TracedEvent => ({
  ...event,
  lineIndex,
  ...(why && { why: { text: why.text, links: [] } }),
});

function toTaskName({ taskId: id, definition: { namespace, key, name, callback, schedule } }: Task): string {
  return formatTaskLabel({ id, namespace, key, name, callback, recurring: schedule.kind !== 'once' });
}
