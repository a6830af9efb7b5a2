import type { CallbackRequest } from '../../rpc/callback-request.ts';

/**
 * Creates a GET request without callback headers, for health checks and watchdog pings. `key` must be unique on this
 * node.
 */
export const createProbeRequest = (url: string, key: string, nowMs: number, timeoutMs: number): CallbackRequest => ({
  key,
  executionId: '',
  taskId: '',
  scheduledAtMs: nowMs,
  attempt: 1,
  term: 0,
  url,
  method: 'GET',
  headers: {},
  body: null,
  atMostOnce: false,
  timeoutMs,
});
