import { TargetHealthTracker } from '../../src/node/scheduler/breaker/target-health.ts';
import type { LogDecision } from '../../src/tasks/log/entry.ts';

/** Returns the dependencies of a node whose targets never fail. */
export const createHealthyTargetDeps = () => ({
  health: new TargetHealthTracker(),
  appendNotifications: (decision: LogDecision) => decision,
  sender: { send() {}, connect() {} },
});
