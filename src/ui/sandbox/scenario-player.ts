import { PRESET_SCENARIOS, type PresetScenario } from './preset-scenarios.ts';
import { Sandbox } from './sandbox.ts';
import {
  encodeScenarioLink,
  type ParsedScenarioLink,
  parseScenarioLink,
  type SandboxActionKind,
  type SandboxScenario,
} from './scenario.ts';

type Move = { readonly what: 'next' } | { readonly what: SandboxActionKind; readonly node: number };

/** Plays a sandbox scenario step by step. Stepping back replays all steps but the last, which takes milliseconds. */
export class ScenarioPlayer {
  readonly problem: ParsedScenarioLink['problem'];
  /** The built-in scenario that is playing, or null for a custom scenario. */
  readonly preset: PresetScenario | null;
  sandbox: Sandbox;
  readonly #scenario: SandboxScenario;
  readonly #version: string;
  #moves: readonly Move[] = [];

  constructor(hash: string, version: string) {
    this.#version = version;
    // A URL without a fragment selects the first built-in scenario.
    this.preset = PRESET_SCENARIOS.find(({ name }) => hash === `#${name}` || hash === '') ?? null;
    const { scenario, problem } = parseScenarioLink(this.preset === null ? hash : '', version);
    this.#scenario = scenario;
    this.problem = problem;
    this.sandbox = this.#createSandbox();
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

  /** The URL fragment that reproduces the steps played so far. */
  get link(): string {
    const hasUserActions = this.#moves.some(({ what }) => what !== 'next');
    return this.preset !== null && !hasUserActions
      ? `#${this.preset.name}`
      : encodeScenarioLink(this.sandbox.scenario, this.#version);
  }

  #move(move: Move): void {
    this.#moves = [...this.#moves, move];
    if (move.what === 'next') this.sandbox.next();
    else this.sandbox.act(move.what, move.node);
  }
}
