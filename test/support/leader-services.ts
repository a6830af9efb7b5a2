import assert from 'node:assert/strict';
import { type LeaderService, ServiceRunner } from '../../src/node/leader/service-runner.ts';

/** Runs one leader service as the leader would. `startTerm` also ends the previous term. */
export function driveService(service: LeaderService, monotonicMs: () => number) {
  const runner = new ServiceRunner({ services: [service], monotonicMs, failed: (error) => assert.fail(error) });
  let term = new AbortController();
  return {
    startTerm(): void {
      term.abort();
      term = new AbortController();
      runner.start(term.signal);
    },
    endTerm: (): void => term.abort(),
    afterTurn: (): void => runner.afterTurn(),
  };
}
