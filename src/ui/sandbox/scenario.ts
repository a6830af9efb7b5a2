import { parseFragment } from '../debugger/fragment.ts';

/**
 * A sandbox run is fully determined by a seed and by the user's actions with their simulated times. A link encodes
 * both, so it reproduces the run exactly.
 */
export interface SandboxScenario {
  readonly seed: number;
  readonly actions: readonly SandboxAction[];
  /** The simulated time at which the narration starts. Absent if it starts with the nodes. */
  readonly fromUs?: number;
}

export type SandboxActionKind = keyof typeof ACTION_CODES;

export interface SandboxAction {
  /** The simulated time in integer microseconds, so that a link stores it without rounding. */
  readonly atUs: number;
  readonly what: SandboxActionKind;
  /** The zero-based index of the node. */
  readonly node: number;
}

/** `schedule` creates a task that is due shortly, and `task` creates one that is due in a minute. */
const ACTION_CODES = {
  stop: 'x',
  start: 's',
  cut: 'c',
  reconnect: 'm',
  slow: 'd',
  restoreDisk: 'q',
  task: 't',
  schedule: 'n',
} as const;
const ACTION_BY_CODE = new Map(
  Object.entries(ACTION_CODES).map(([what, letter]) => [letter as string, what as SandboxActionKind]),
);

/** The time is upper-case base 36, so it ends at the lower-case action code. */
const ACTION_PATTERN = /^([0-9A-Z]{1,7})([a-z])([0-2])$/;
const SEED_PATTERN = /^\d{1,9}$/;
const FROM_PATTERN = /^[0-9A-Z]{1,7}$/;
const ACTIONS_MAX = 500;
/** The maximum simulated time of a scenario. A browser plays this much in about a second. */
const SCENARIO_US_MAX = 120_000_000;

const DEFAULT_SEED = 1;
export const emptyScenario: SandboxScenario = { seed: DEFAULT_SEED, actions: [] };

/**
 * Encodes a scenario as a URL fragment, such as `#v=0.1.0&seed=1&do=BCJKx0.4GSs0`. Each action has the time since the
 * previous one, an action code and a node index. The link replays exactly only in the same version of xcron.
 */
export function encodeScenarioLink({ seed, actions, fromUs }: SandboxScenario, version: string): string {
  let lastUs = 0;
  const encoded = actions.map(({ atUs, what, node }) => {
    const sinceUs = atUs - lastUs;
    lastUs = atUs;
    return `${sinceUs.toString(36).toUpperCase()}${ACTION_CODES[what]}${node}`;
  });
  const from = fromUs === undefined ? '' : `&from=${fromUs.toString(36).toUpperCase()}`;
  return `#v=${encodeURIComponent(version)}&seed=${seed}${from}${encoded.length === 0 ? '' : `&do=${encoded.join('.')}`}`;
}

export interface ParsedScenarioLink {
  readonly scenario: SandboxScenario;
  /** The problem with the link, or null. The scenario contains the part that could be parsed. */
  readonly problem: { readonly title: string; readonly detail: string } | null;
}

export function parseScenarioLink(hash: string, version: string): ParsedScenarioLink {
  if (hash === '' || hash === '#') return { scenario: emptyScenario, problem: null };
  const fields = parseFragment(hash);
  const seed = fields.get('seed') ?? '';
  if (!SEED_PATTERN.test(seed)) {
    const detail = 'Part of the URL may be missing. A new scenario was started instead.';
    return { scenario: emptyScenario, problem: { title: 'This link contains no scenario', detail } };
  }
  const encoded = (fields.get('do') ?? '').split('.').filter((part) => part !== '');
  const actions = parseActions(encoded);
  const scenario = { seed: Number(seed), actions, ...parseStart(fields.get('from') ?? '') };
  if (actions.length < encoded.length) {
    const first = actions.length === 1 ? 'action' : `${actions.length} actions`;
    const kept = actions.length === 0 ? 'None' : `Only the first ${first}`;
    const detail = `${kept} of ${encoded.length} could be read. The scenario is played up to that point.`;
    return { scenario, problem: { title: 'This link is corrupt or too long', detail } };
  }
  const from = fields.get('v');
  if (from === version) return { scenario, problem: null };
  const origin = from === null ? 'an unknown version of xcron' : `xcron ${from.slice(0, 40)}`;
  const detail = `The link was created by ${origin}, but this is version ${version}. The nodes may behave differently.`;
  return { scenario, problem: { title: 'This scenario comes from another version', detail } };
}

/** An invalid start time is ignored, so that the whole scenario is narrated. */
function parseStart(text: string): Pick<SandboxScenario, 'fromUs'> {
  const fromUs = Number.parseInt(text, 36);
  return FROM_PATTERN.test(text) && fromUs <= SCENARIO_US_MAX ? { fromUs } : {};
}

/** Parses actions up to the first invalid one. */
function parseActions(encoded: readonly string[]): readonly SandboxAction[] {
  const actions: SandboxAction[] = [];
  let atUs = 0;
  for (const text of encoded.slice(0, ACTIONS_MAX)) {
    const [, since = '', letter = '', node = ''] = ACTION_PATTERN.exec(text) ?? [];
    const what = ACTION_BY_CODE.get(letter);
    atUs += Number.parseInt(since, 36);
    if (what === undefined || atUs > SCENARIO_US_MAX) break;
    actions.push({ atUs, what, node: Number(node) });
  }
  return actions;
}

/** One press of a button: the next step, or an action on a node. */
export type SandboxMove = { readonly what: 'next' } | Omit<SandboxAction, 'atUs'>;

/** A browser plays this many moves in a few seconds. */
const MOVES_MAX = 1_000;

/** Encodes moves, such as `3.x0.5` for three steps, a stop of the first node, and five more steps. */
export function encodeMoves(moves: readonly SandboxMove[]): string {
  const parts: (string | number)[] = [];
  for (const move of moves) {
    if (move.what !== 'next') parts.push(`${ACTION_CODES[move.what]}${move.node}`);
    else parts.push(typeof parts.at(-1) === 'number' ? Number(parts.pop()) + 1 : 1);
  }
  return parts.join('.');
}

/** Returns null if the text is malformed or has too many moves. */
export function parseMoves(text: string): readonly SandboxMove[] | null {
  const moves: SandboxMove[] = [];
  for (const part of text === '' ? [] : text.split('.')) {
    const what = /^[a-z][0-2]$/.test(part) ? ACTION_BY_CODE.get(part.charAt(0)) : undefined;
    if (what !== undefined) moves.push({ what, node: Number(part.charAt(1)) });
    else if (/^\d{1,4}$/.test(part)) moves.push(...Array<SandboxMove>(Number(part)).fill({ what: 'next' }));
    else return null;
    if (moves.length > MOVES_MAX) return null;
  }
  return moves;
}
