import type { AnyStateMachine } from 'xstate';

/**
 * The nodes and edges of a flat state machine, for drawing. They are derived from the machine definition, so the
 * drawing always matches the code.
 */
export interface Chart {
  readonly name: string;
  readonly initial: string;
  readonly states: readonly ChartState[];
  readonly arrows: readonly ChartEdge[];
}

export interface ChartState {
  readonly id: string;
  readonly description: string;
  readonly isFinal: boolean;
  readonly entry: readonly string[];
  readonly exit: readonly string[];
  /** Transitions that do not leave this state. */
  readonly selfTransitions: readonly ChartTransition[];
}

export interface ChartTransition {
  readonly event: string;
  readonly guard: string | null;
  readonly actions: readonly string[];
}

/**
 * An edge of the chart. All transitions between the same two states share one edge. `from` is null for a root-level
 * transition, which applies in every state that does not handle the event itself.
 */
export interface ChartEdge {
  readonly from: string | null;
  readonly to: string;
  readonly moves: readonly ChartTransition[];
}

interface Transition {
  readonly target?: readonly { readonly key: string }[] | undefined;
  readonly guard?: unknown;
  readonly actions: readonly unknown[];
}

export function buildChart(name: string, machine: AnyStateMachine): Chart {
  const { root } = machine;
  const arrows = new Map<string, { from: string | null; to: string; moves: ChartTransition[] }>();
  const addEdge = (from: string | null, to: string, move: ChartTransition): void => {
    const arrow = arrows.get(`${from}→${to}`) ?? { from, to, moves: [] };
    arrow.moves.push(move);
    arrows.set(`${from}→${to}`, arrow);
  };
  const states = Object.values(root.states).map((state): ChartState => {
    const selfTransitions: ChartTransition[] = [];
    for (const { event, transition } of iterateTransitions(state)) {
      const to = transition.target?.[0]?.key ?? state.key;
      const move = toChartTransition(event, transition);
      if (to === state.key) selfTransitions.push(move);
      else addEdge(state.key, to, move);
    }
    return {
      id: state.key,
      description: state.description ?? '',
      isFinal: state.type === 'final',
      entry: [...state.entry.map(nameOf).filter(isOwnAction), ...state.invoke.map(({ src }) => `invoke ${src}`)],
      exit: state.exit.map(nameOf).filter(isOwnAction),
      selfTransitions,
    };
  });
  for (const { event, transition } of iterateTransitions(root)) {
    for (const { key } of transition.target ?? []) addEdge(null, key, toChartTransition(event, transition));
  }
  return { name, initial: root.initial.target[0]?.key ?? '', states, arrows: [...arrows.values()] };
}

/** Yields the transitions of a state. An eventless transition has the event `always`. */
export function* iterateTransitions(
  state: AnyStateMachine['root'],
): Generator<{ readonly event: string; readonly transition: Transition }> {
  for (const transition of state.always ?? []) yield { event: 'always', transition };
  for (const [type, all] of state.transitions)
    for (const transition of all) yield { event: formatEventType(type), transition };
}

/** Shortens the events that XState generates to `done`, `error` and `after DELAY`. */
export const formatEventType = (type: string): string =>
  type.replace(/^xstate\.(done|error)\.actor\..*/, '$1').replace(/^xstate\.after\.(\w+)\..*/, 'after $1');

const toChartTransition = (event: string, { guard, actions }: Transition): ChartTransition => ({
  event,
  guard: guard === undefined ? null : nameOf(guard),
  actions: actions.map(nameOf),
});

/** XState adds entry and exit actions to start and cancel the timers of delayed transitions. */
const isOwnAction = (name: string): boolean => !name.startsWith('xstate.');

function nameOf(value: unknown): string {
  if (typeof value === 'string') return value;
  // XState's built-in actions are functions with a `type`.
  if (value instanceof Object && 'type' in value) return String(value.type);
  return 'unnamed';
}

/**
 * Formats a transition label in statechart notation: `event [guard] / actions`. A long label is split into two lines.
 */
export function formatTransition({ event, guard, actions }: ChartTransition): readonly string[] {
  const head = guard === null ? event : `${event} [${guard}]`;
  if (actions.length === 0) return [head];
  const tail = `/ ${actions.join(', ')}`;
  return head.length + tail.length < LINE_CHARS_MAX ? [`${head} ${tail}`] : [head, `  ${tail}`];
}

const LINE_CHARS_MAX = 36;
