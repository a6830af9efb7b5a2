import type { Transition } from './transition.ts';

/** The size limit of a compact diagram, in pixels. It fits the debugger's chart area in a 1280 × 720 window. */
export const COMPACT_SIZE_MAX = { width: 860, height: 390 };

export interface MachineLayouts {
  readonly name: string;
  /** States and events only. States that share transitions are inside one box. */
  readonly compact: ChartLayout;
  /** Also actions and guards. Its size has no limit. */
  readonly detailed: ChartLayout;
}

/**
 * The layout of a statechart diagram. It is generated from the state machine when the dashboard is built
 * (src/ui/debugger/statechart/layout).
 */
export interface ChartLayout {
  readonly name: string;
  readonly width: number;
  readonly height: number;
  readonly states: readonly StateLayout[];
  readonly groups: readonly GroupLayout[];
  readonly arrows: readonly ArrowLayout[];
  /** The start point of the arrow to the initial state. */
  readonly start: { readonly x: number; readonly y: number };
}

export interface LayoutBox {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

export interface StateLayout extends LayoutBox {
  /** The state ID, or an empty string for the "any state" box. */
  readonly id: string;
  readonly title: string;
  readonly description: string;
  readonly isFinal: boolean;
  /** Entry and exit actions, and events that do not leave the state. */
  readonly lines: readonly LabelLayout[];
}

/** A box around states that share transitions. An arrow from its border applies to each of them. */
export interface GroupLayout extends LayoutBox {
  readonly states: readonly string[];
}

export interface LabelLayout {
  readonly text: string;
  readonly x: number;
  readonly y: number;
  /** The event name, or null for an entry or exit action. */
  readonly event: string | null;
}

export interface ArrowLayout {
  /** One state, or all states of a group. The empty ID is "any state". The arrow to the initial state has none. */
  readonly from: readonly string[];
  readonly to: string;
  /** The `d` attribute of an SVG path. */
  readonly path: string;
  /** The background of a label that lies on its arrow. */
  readonly labelBox?: LayoutBox;
  readonly lines: readonly LabelLayout[];
}

/** Returns the arrow that a transition follows or, if its event was not recorded, each one that it may have followed. */
export function findArrows({ arrows }: ChartLayout, { event, from, to }: Transition): readonly ArrowLayout[] {
  if (from === to) return [];
  const listFrom = (id: string) => arrows.filter((arrow) => arrow.to === to && arrow.from.includes(id));
  const own = listFrom(from);
  const inherited = listFrom('');
  const labeled = [...own, ...inherited].find(({ lines }) => lines.some((line) => line.event === event));
  if (labeled !== undefined) return [labeled];
  return own.length > 0 ? own : inherited;
}

/** Returns a state's bounding box in the diagram, or the machine's start point if the state does not exist. */
export function getStateBounds({ states, start }: ChartLayout, state: string | null): LayoutBox {
  return states.find(({ id }) => id === state && id !== '') ?? { ...start, width: 0, height: 0 };
}
