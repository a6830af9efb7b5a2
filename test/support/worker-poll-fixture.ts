import type { WorkerPoll } from '../../src/node/rpc/poll-messages.ts';

export const createWorkerPoll = (overrides: Partial<WorkerPoll> = {}): WorkerPoll => ({
  receiver: 'mail',
  id: 'poll',
  worker: 'w',
  concurrency: 1,
  take: 0,
  waitMs: 0,
  running: [],
  results: [],
  released: [],
  lost: [],
  ...overrides,
});
