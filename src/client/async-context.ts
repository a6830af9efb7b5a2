/** Controls which `AsyncLocalStorage` stores a function sees. Without `node:async_hooks`, functions are called as is. */
import { findBuiltin } from './node-builtins.ts';

export const isCloudflare = (): boolean => globalThis.navigator?.userAgent === 'Cloudflare-Workers';

/** On Cloudflare, a context belongs to one request. */
const hooks = isCloudflare() ? null : findBuiltin('node:async_hooks');

/** Node has no API for an empty context, so the one in which the client was loaded stands in for it. */
const root = hooks && new hooks.AsyncResource('xcron');

/** Runs a function outside its caller's context. */
export const runDetached = <Result>(run: () => Result): Result => (root === null ? run() : root.runInAsyncScope(run));

const OPEN_TELEMETRY_API = Symbol.for('opentelemetry.js.api.1');
/** The key of `suppressTracing` in @opentelemetry/core (src/trace/suppress-tracing.ts). */
const SUPPRESS_TRACING = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING');

interface ContextManager {
  active(): { setValue(key: symbol, value: unknown): unknown };
  with<Result>(context: unknown, run: () => Result): Result;
}

/** Returns the context manager, if the program has registered OpenTelemetry. */
export const findContextManager = (): ContextManager | undefined =>
  (globalThis as { readonly [OPEN_TELEMETRY_API]?: { readonly context?: ContextManager } })[OPEN_TELEMETRY_API]
    ?.context;

/** Sends a poll, which belongs to no job or request, so that OpenTelemetry creates no span for it. */
export function runUntraced<Result>(send: () => Result): Result {
  // Jobs that cannot be detached from their poll would lose their spans too.
  const manager = hooks && findContextManager();
  return runDetached(() => (manager ? manager.with(manager.active().setValue(SUPPRESS_TRACING, true), send) : send()));
}
