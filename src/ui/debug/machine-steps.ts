import type { TraceRecord } from '../../trace/format.ts';
import { type RoleTransition, replayRoleMachine } from '../../trace/role-replay.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';

/**
 * One playback step of a trace: a node's role or lifecycle transition, or a committed entry, which advances tasks and
 * executions. One line may contain several steps.
 */
export interface MachineStep {
  readonly lineIndex: number;
  readonly nth: number;
  /** The log index of the committed entry, or null for a node transition. */
  readonly entry: number | null;
  readonly node: string | null;
  /** The role transition, or null for any other kind of step. */
  readonly role: RoleTransition | null;
  readonly label: string;
}

/** Indexes the playback steps of a trace. A trace is append-only, so each line is read once. */
export class MachineStepIndex {
  readonly #trace: TraceIndex;
  #next: number;
  #steps: MachineStep[] = [];

  constructor(trace: TraceIndex) {
    this.#trace = trace;
    this.#next = trace.first;
  }

  get all(): readonly MachineStep[] {
    const trace = this.#trace;
    if (this.#next < trace.end) this.#read();
    if ((this.#steps[0]?.lineIndex ?? trace.first) < trace.first)
      this.#steps = this.#steps.filter(({ lineIndex }) => lineIndex >= trace.first);
    return this.#steps;
  }

  #read(): void {
    const { first, end, committed } = this.#trace;
    const from = Math.max(first, this.#next);
    let entry = this.#trace.committedAt(from - 1) + 1;
    for (let lineIndex = from; lineIndex < end; lineIndex += 1) {
      const line = this.#trace.line(lineIndex);
      const steps = line === undefined ? [] : stepsOfNode(line);
      for (; committed[entry]?.lineIndex === lineIndex; entry += 1) {
        const { index = 0, term = 0 } = committed[entry] ?? {};
        steps.push({ entry: index, node: null, role: null, label: `entry ${index} of term ${term}` });
      }
      for (const [nth, step] of steps.entries()) this.#steps.push({ lineIndex, nth, ...step });
    }
    this.#next = end;
  }
}

type StepWithoutPosition = Omit<MachineStep, 'lineIndex' | 'nth'>;

function stepsOfNode(line: TraceRecord): StepWithoutPosition[] {
  const { node = null } = line;
  const shared = { entry: null, node };
  if (line.what === 'move' && line.machine === 'node' && line.from !== line.to)
    return [{ ...shared, role: null, label: `${node}: ${line.from} → ${line.to}` }];
  if (line.what !== 'step' || line.before === undefined) return [];
  // Fast path: a healthy leader has many steps, and none of them changes its role.
  if (line.before.role === line.role && line.before.term === line.term) return [];
  return replayRoleMachine(line)
    .filter(({ from, to }) => from.role !== to.role)
    .map((role) => ({ ...shared, role, label: `${node}: ${role.from.role} → ${role.to.role}` }));
}
