import { hash } from 'node:crypto';
import type { TraceContext } from '../../tasks/callbacks/trace-context.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task } from '../../tasks/task.ts';

/**
 * `always`: a run without a parent starts a sampled trace. `continue`: only a run with a parent has a trace context.
 */
export const TRACE_CONTEXT_MODES = ['always', 'continue'] as const;
export type TraceContextMode = (typeof TRACE_CONTEXT_MODES)[number];

/**
 * Returns the trace context of the request that created the run, unchanged. In the mode `always`, other runs start a
 * new trace, which all of their attempts share. Its parent span does not exist.
 */
export function resolveTraceContext(
  task: Task,
  { executionId, trigger, trace = task.trace }: Execution,
  clusterId: string,
  mode: TraceContextMode = 'continue',
): TraceContext | undefined {
  if (trace !== undefined && trigger !== 'backfill') return trace;
  if (mode === 'continue') return undefined;
  const ids = hash('sha256', `${clusterId}/${executionId}`);
  return `00-${ids.slice(0, 32)}-${ids.slice(32, 48)}-01`;
}
