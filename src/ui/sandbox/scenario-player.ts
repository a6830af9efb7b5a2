import { parseFragment } from '../debugger/fragment.ts';
import { PRESET_SCENARIOS, type PresetScenario } from './preset-scenarios.ts';
import { Sandbox } from './sandbox.ts';
import {
  encodeMoves,
  encodeScenarioLink,
  type ParsedScenarioLink,
  parseMoves,
  parseScenarioLink,
  type SandboxActionKind,
  type SandboxMove,
  type SandboxScenario,
} from './scenario.ts';

const CORRUPT_STEPS = {
  title: 'The steps of this link are corrupt or too many',
  detail: 'The scenario opens at its start.',
};

/** Plays a sandbox scenario step by step. Stepping back replays all steps but the last, which takes milliseconds. */
export class ScenarioPlayer {
  readonly problem: ParsedScenarioLink['problem'];
  /** The built-in scenario that is playing, or null for a custom scenario. */
  readonly preset: PresetScenario | null;
  sandbox: Sandbox;
  readonly #scenario: SandboxScenario;
  readonly #version: string;
  #moves: readonly SandboxMove[] = [];

  constructor(hash: string, version: string) {
    this.#version = version;
    const fields = parseFragment(hash);
    // A URL without a fragment selects the first built-in scenario.
    this.preset = PRESET_SCENARIOS.find(({ name }) => fields.has(name) || hash === '') ?? null;
    const { scenario, problem } = parseScenarioLink(this.preset === null ? hash : '', version);
    this.#scenario = scenario;
    const moves = parseMoves(fields.get('steps') ?? '');
    this.problem = moves === null ? CORRUPT_STEPS : problem;
    this.sandbox = this.#createSandbox();
    for (const move of moves ?? []) this.#move(move);
  }

  #createSandbox(): Sandbox {
    return new Sandbox(this.#scenario, this.preset);
  }

  get isAtStart(): boolean {
    return this.#moves.length === 0;
  }

  next(): void {
    this.#move({ what: 'next' });
  }

  act(what: SandboxActionKind, node: number): void {
    this.#move({ what, node });
  }

  back(): void {
    const moves = this.#moves.slice(0, -1);
    this.restart();
    for (const move of moves) this.#move(move);
  }

  restart(): void {
    this.#moves = [];
    this.sandbox = this.#createSandbox();
  }

  /** The value of `steps` that reopens the scenario at the current step. */
  get steps(): string {
    return encodeMoves(this.#moves);
  }

  /** The URL fragment that plays the scenario from its start, with the user's actions. */
  get link(): string {
    const hasUserActions = this.#moves.some(({ what }) => what !== 'next');
    return this.preset !== null && !hasUserActions
      ? `#${this.preset.name}`
      : encodeScenarioLink(this.sandbox.scenario, this.#version);
  }

  #move(move: SandboxMove): void {
    this.#moves = [...this.#moves, move];
    if (move.what === 'next') this.sandbox.next();
    else this.sandbox.act(move.what, move.node);
  }
}
