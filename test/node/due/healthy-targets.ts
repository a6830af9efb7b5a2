import { TargetHealth } from '../../../src/node/due/target-health.ts';
import type { LogDecision } from '../../../src/tasks/entry.ts';

/** Options for the parts of a node whose targets never fail. */
export const healthyTargets = () => ({
  health: new TargetHealth(),
  withNotices: (pair: LogDecision) => pair,
  sender: { send() {}, connect() {} },
});
