import { type ProjectionThread, startProjectionThread } from '../../store/state/projection-client.ts';

/** Slow startup work that does not depend on the node's modules, and so starts before they are loaded. */
export interface Prewarmed {
  readonly projectionThread: ProjectionThread;
}

export const prewarm = (): Prewarmed => ({ projectionThread: startProjectionThread() });
