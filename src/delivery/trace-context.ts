/**
 * `always`: a run without a parent starts a sampled trace. `continue`: only a run with a parent has a trace context.
 */
export const TRACE_CONTEXT_MODES = ['always', 'continue'] as const;
export type TraceContextMode = (typeof TRACE_CONTEXT_MODES)[number];
