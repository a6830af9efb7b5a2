import type { QueueStats } from '../../src/node/rpc/target-status.ts';

export const createQueueStats = (overrides: Partial<QueueStats> = {}): QueueStats => ({
  namespace: null,
  target: 'https://api.example',
  limit: null,
  kind: 'first_attempt',
  isSlowPath: false,
  depth: 1,
  oldestDueAtMs: 0,
  blockedBy: 'target_concurrency',
  ...overrides,
});
