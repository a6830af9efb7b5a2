import { matchesTarget } from '../../tasks/callbacks/target-filter.ts';
import { ROUTINE_EVENTS } from '../../trace/describe.ts';
import type { StepRecord, TraceHeader, TransitionRecord } from '../../trace/format.ts';
import { replayRoleMachine } from '../../trace/role-replay.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import type { Debugger } from './debugger.ts';

/** The highlighted parts of a statechart diagram: the current state, and the transition that led to it. */
export interface StatechartHighlight {
  /** The target whose state is shown. Other machines show the selected node or task. */
  readonly subject?: string;
  readonly state: string | null;
  readonly move: { readonly event: string; readonly from: string; readonly to: string } | null;
  /** Whether a guard or the current state rejected the event. A rejected event has a different highlight. */
  readonly refused: boolean;
  /** Changes with every transition, so that a repeated transition is animated again. */
  readonly key: string;
}

const NO_HIGHLIGHT: StatechartHighlight = { state: null, move: null, refused: false, key: '' };
/** The maximum number of lines to scan backward for the last transition. */
const LOOK_BACK_LINES = 20_000;

/** Whether a machine has one actor per node, as opposed to one per task, run, attempt or target. */
export const isNodeMachine = (machine: string): boolean =>
  !['task', 'execution', 'attempt', 'target'].includes(machine);

export function computeHighlight(machine: string, debug: Debugger): StatechartHighlight {
  const { trace } = debug;
  if (trace === null) return NO_HIGHLIGHT;
  switch (machine) {
    case 'raft-role':
      return highlightSelectedRole(debug) ?? highlightRole(trace, debug.node, debug.lineIndex);
    case 'attempt':
      return highlightLastTransition(
        trace,
        debug.lineIndex,
        (line) => line.machine === 'attempt' && (debug.task === null || line.of.startsWith(`${debug.task}/`)),
      );
    case 'target':
      return highlightTarget(trace, debug);
    case 'task':
    case 'execution':
      return highlightEntity(machine, debug);
    default:
      return highlightLastTransition(
        trace,
        debug.lineIndex,
        (line) => line.machine === machine && line.node === debug.node,
      );
  }
}

/**
 * Highlights the selected role transition. One line may contain several, such as the whole election of a single-node
 * cluster.
 */
function highlightSelectedRole({ roleStep, lineIndex }: Debugger): StatechartHighlight | null {
  if (roleStep === null) return null;
  const { event, from, to } = roleStep;
  const move = { event: event.type, from: from.role, to: to.role };
  return { state: to.role, move, refused: false, key: `${lineIndex} ${to.role}` };
}

function highlightRole(trace: TraceIndex, node: string | null, lineIndex: number): StatechartHighlight {
  const step = node === null ? null : trace.stepAt(node, lineIndex);
  if (step === null) return NO_HIGHLIGHT;
  const key = `${step.node} ${step.line}`;
  const own = lastTransitionOf(step);
  if (own !== null) return { state: step.role, ...own, key };
  // If this line has no transition, highlights the transition that led to the current role.
  const since = trace.spansOf(step.node).findLast(({ from }) => from <= lineIndex);
  const before = since === undefined ? undefined : trace.line(since.from);
  const entering = before?.what === 'step' ? lastTransitionOf(before) : null;
  return { state: step.role, move: entering?.move ?? null, refused: false, key: `${step.node} ${since?.from}` };
}

function lastTransitionOf(step: StepRecord): Pick<StatechartHighlight, 'move' | 'refused'> | null {
  const moves = replayRoleMachine(step);
  const last =
    moves.findLast(({ from, to }) => from.role !== to.role) ??
    moves.findLast(({ event }) => !ROUTINE_EVENTS.has(event.type));
  if (last === undefined) return null;
  const { event, from, to, refused } = last;
  return { move: { event: event.type, from: from.role, to: to.role }, refused: refused !== null };
}

function highlightLastTransition(
  trace: TraceIndex,
  lineIndex: number,
  matches: (line: TransitionRecord) => boolean,
): StatechartHighlight {
  for (let at = lineIndex; at >= Math.max(trace.first, lineIndex - LOOK_BACK_LINES); at -= 1) {
    const line = trace.line(at);
    if (line?.what !== 'move' || !matches(line)) continue;
    const { event, from, to } = line;
    const move = event === 'watched' ? null : { event, from, to };
    return {
      state: to,
      move,
      refused: false,
      key: `${at}`,
      ...(line.machine === 'target' ? { subject: line.of } : {}),
    };
  }
  return NO_HIGHLIGHT;
}

/**
 * Highlights the target of the selected task, or else the target that changed last. The leader traces its targets
 * only while tracing is enabled. Without such records, the outages that the log records are used.
 */
function highlightTarget(trace: TraceIndex, debug: Debugger): StatechartHighlight {
  const at = debug.folded;
  const definition = debug.task === null ? undefined : at?.state.tasks.get(debug.task as never)?.definition;
  const isWanted = (target: string): boolean => definition === undefined || matchesTarget(target, definition);
  const isTarget = ({ machine, of }: TransitionRecord): boolean => machine === 'target' && isWanted(of);
  const changed = highlightLastTransition(
    trace,
    debug.lineIndex,
    (line) => isTarget(line) && (line.from !== 'up' || line.to !== 'up'),
  );
  if (changed.state !== null) return changed;
  const outage = at?.state.meta().outages?.findLast(({ target }) => isWanted(target));
  if (outage !== undefined) return { ...NO_HIGHLIGHT, state: 'down', subject: outage.target };
  return highlightLastTransition(trace, debug.lineIndex, isTarget);
}

/** Maps log event types to state machine events. */
const TASK_MACHINE_EVENTS: Readonly<Record<string, string>> = {
  TaskUpdated: 'UPDATE',
  TaskPaused: 'PAUSE',
  TaskResumed: 'RESUME',
  TaskCancelled: 'CANCEL',
  ExecutionClaimed: 'FIRE',
  ExecutionRequested: 'FIRE',
  ExecutionRevived: 'FIRE',
};
const EXECUTION_MACHINE_EVENTS: Readonly<Record<string, string>> = {
  ExecutionClaimed: 'CLAIM',
  AttemptClaimed: 'CLAIM',
  ExecutionRequested: 'REQUEST',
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

function highlightEntity(machine: 'task' | 'execution', debug: Debugger): StatechartHighlight {
  const at = debug.folded;
  if (at === null) return NO_HIGHLIGHT;
  const { changes, events } = at.folded;
  const isOfTask = (id: string): boolean => debug.task === null || id === debug.task || id.startsWith(`${debug.task}/`);
  const change = changes.findLast(({ kind, id }) => kind === machine && isOfTask(id));
  const key = `${at.entry.index}`;
  if (change === undefined) {
    if (debug.task === null) return NO_HIGHLIGHT;
    const state =
      machine === 'task'
        ? at.state.tasks.get(debug.task as never)?.state
        : at.state.runs.get(`${debug.task}/${at.state.tasks.get(debug.task as never)?.runCount}`)?.state;
    return { ...NO_HIGHLIGHT, state: state ?? null };
  }
  const moves = machine === 'task' ? TASK_MACHINE_EVENTS : EXECUTION_MACHINE_EVENTS;
  const taskId = change.id.split('/')[0];
  const cause = events.findLast(
    ({ event }) => 'taskId' in event && event.taskId === taskId && moves[event.type] !== undefined,
  );
  const [from, to] = [change.before?.state, change.after?.state ?? null];
  if (to === null) return NO_HIGHLIGHT;
  const first = machine === 'execution' ? 'due' : null;
  const begin = from ?? first;
  // A task is completed when its last execution ends. The log has no separate event for this.
  const event =
    machine === 'task' && to === 'completed'
      ? 'FINISH'
      : cause === undefined
        ? null
        : (moves[cause.event.type] ?? null);
  const move = begin === null || event === null ? null : { event, from: begin, to };
  return { state: to, move, refused: false, key };
}

/** Explains why no state of a machine is highlighted. Returns null if the state is simply not known yet. */
export function explainNoHighlight(
  machine: string,
  header: Pick<TraceHeader, 'source' | 'made'>,
  seen: Pick<Debugger, 'folded' | 'task'>,
): string | null {
  const isSimulated = header.source === 'sim';
  if (machine === 'raft-role') return null;
  if (isSimulated && !header.made.includes('--nodes')) {
    return 'This trace only covers consensus, without tasks and the lifecycle of nodes. To simulate complete nodes: npm run sim -- --nodes --trace FILE';
  }
  if (machine === 'node') return null;
  if (isNodeMachine(machine)) return 'The trace has no transition of this machine on this node.';
  if (machine === 'target') return 'The trace has no state of a target up to this point.';
  return machine === 'attempt' ? explainNoAttempt(isSimulated, seen.task) : explainNoTask(machine, isSimulated, seen);
}

function explainNoAttempt(isSimulated: boolean, task: string | null): string {
  if (isSimulated) {
    return 'The simulator replaces the sender and the target, so there are no machines for attempts. Lines with "sent" show which callbacks a node sent.';
  }
  const whose = task === null ? 'No attempt' : 'No attempt of the selected task';
  return `${whose} changed its state in the last ${LOOK_BACK_LINES.toLocaleString('en')} lines.`;
}

const OLDER_TASKS_HINT = 'A trace does not contain tasks that were created before it. The inspector shows every task.';

function explainNoTask(
  machine: string,
  isSimulated: boolean,
  { folded, task }: Pick<Debugger, 'folded' | 'task'>,
): string {
  if (folded === null) return 'There is no committed entry up to this point.';
  const { tasks, older } = folded.state;
  if (task !== null) {
    if ([...older].some((id) => id === task)) return `The selected task is older than this trace. ${OLDER_TASKS_HINT}`;
    return [...tasks.keys()].some((id) => id === task)
      ? `The selected task has no ${machine} at this entry.`
      : 'The selected task does not exist at this entry.';
  }
  // A simulated trace starts with an empty cluster, so no older tasks are missing.
  if (tasks.size === 0)
    return isSimulated
      ? 'There are no tasks up to this point.'
      : `There are no tasks up to this point. ${OLDER_TASKS_HINT}`;
  return `This entry changes no ${machine}. Select a task to see its state.`;
}
