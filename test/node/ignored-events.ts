import type { NodeEvents } from '../../src/node/node-parts.ts';

/** For nodes to whose events nobody listens. */
export const IGNORED_EVENTS: Omit<NodeEvents, 'dropped' | 'failed'> = {
  lifeChanged: () => {},
  roleChanged: () => {},
  settled: () => {},
  queueBehind: () => {},
  targetsChanged: () => {},
  heartbeat: () => {},
  clockJumped: () => {},
  clockImpossible: () => {},
  replanned: () => {},
  compactionPostponed: () => {},
  mending: () => {},
  fetchingState: () => {},
  logRegained: () => {},
  operating: () => {},
  operated: () => {},
  takenIn: () => {},
  membersChanged: () => {},
  notTakenIn: () => {},
  otherProcess: () => {},
  fencingFailed: () => {},
};

/** Listens to a node, and only keeps its failures. */
export const unheard = (failures: Error[]): NodeEvents => ({
  ...IGNORED_EVENTS,
  dropped: (from, cause) => failures.push(new Error(`${from}: ${cause}`)),
  failed: (_kind, error) => failures.push(error),
});
