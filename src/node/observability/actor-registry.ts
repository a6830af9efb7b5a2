import type { MachineHost } from '../../../machines/host.ts';
import type { ActorContext, ActorSnapshot } from '../../trace/actor-snapshot.ts';
import { ACTOR_CONTEXT_CHARS_MAX, ACTOR_TRANSITIONS_MAX } from './limits.ts';

/** Tracks the newest actor of each lifecycle machine of this process, whether or not tracing is enabled. */
export class ActorRegistry {
  readonly #nowMs: () => number;
  readonly #actors = new Map<string, ActorSnapshot>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get actors(): readonly ActorSnapshot[] {
    return [...this.#actors.values()];
  }

  readonly record: MachineHost['onTransition'] = (machine, event, state, { isActive, context }) => {
    const previous = event === 'xstate.init' ? undefined : this.#actors.get(machine);
    // An event that the state ignores is reported too. Only a finished step re-enters its state.
    if (previous?.state === state && event !== 'done') return;
    const transition = { atMs: this.#nowMs(), event, from: previous?.state ?? null, to: state };
    const transitions = [...(previous?.transitions ?? []), transition].slice(-ACTOR_TRANSITIONS_MAX);
    this.#actors.set(machine, { machine, state, isActive, context: toActorContext(context), transitions });
  };
}

const toActorContext = (context: unknown): ActorContext =>
  Object.fromEntries(
    Object.entries(context ?? {}).map(([name, value]) => [
      name,
      value === null ? null : String(value).slice(0, ACTOR_CONTEXT_CHARS_MAX),
    ]),
  );
