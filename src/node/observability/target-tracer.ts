import { findTargetEvent, type TargetState } from '../../tasks/lifecycle.ts';
import type { TargetHealthTracker } from '../scheduler/breaker/target-health.ts';
import { TARGET_TRACE_INTERVAL_MS, TRACED_HEALTHY_TARGETS_MAX } from './limits.ts';
import type { Tracer } from './tracer.ts';

interface TargetTracerOptions {
  readonly health: Pick<TargetHealthTracker, 'isLeading' | 'outages' | 'succeededRoutes'>;
  readonly tracer: Pick<Tracer, 'isOn' | 'recordTransition'>;
  readonly monotonicMs: () => number;
}

/**
 * Adds the target machines of the leader to the trace. It compares their states periodically while tracing is enabled,
 * so the circuit breakers do no extra work otherwise.
 */
export class TargetTracer {
  readonly #options: TargetTracerOptions;
  readonly #states = new Map<string, TargetState>();
  #nextAtMs = 0;

  constructor(options: TargetTracerOptions) {
    this.#options = options;
  }

  afterTurn(): void {
    const { health, tracer, monotonicMs } = this.#options;
    if (!tracer.isOn || !health.isLeading) {
      if (this.#states.size > 0) this.#states.clear();
      return;
    }
    if (monotonicMs() < this.#nextAtMs) return;
    this.#nextAtMs = monotonicMs() + TARGET_TRACE_INTERVAL_MS;
    const outages = new Map(health.outages.map(({ name, state }) => [name, state]));
    for (const name of this.#states.keys()) if (!outages.has(name)) this.#update(name, 'up');
    for (const route of health.succeededRoutes) {
      if (this.#states.size >= TRACED_HEALTHY_TARGETS_MAX) break;
      const origin = route.split('/', 3).join('/');
      if (!outages.has(origin)) this.#update(origin, 'up');
    }
    for (const [name, state] of outages) this.#update(name, state);
  }

  #update(name: string, to: TargetState): void {
    const from = this.#states.get(name);
    if (from === to) return;
    if (to === 'up' && this.#states.size > TRACED_HEALTHY_TARGETS_MAX) this.#states.delete(name);
    else this.#states.set(name, to);
    // `watched` reports a state without a transition: the first one, or that of a target that no task calls any more.
    const event = from === undefined ? null : findTargetEvent(from, to);
    this.#options.tracer.recordTransition('target', name, event ?? 'watched', event === null ? to : (from ?? to), to);
  }
}
