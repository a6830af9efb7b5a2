import { TargetHealth } from '../../src/scheduler/breaker/target-health.ts';
import type { LogDecision } from '../../src/tasks/entry.ts';

/** Returns the dependencies of a node whose targets never fail. */
export const createHealthyTargetDeps = () => ({
  health: new TargetHealth(),
  appendNotifications: (pair: LogDecision) => pair,
  sender: { send() {}, connect() {} },
});
