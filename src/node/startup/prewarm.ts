import { type ProjectionThread, startProjectionThread } from '../../store/state/projection-client.ts';

/** Slow startup work that does not depend on the node's modules, and so starts before they are loaded. */
export interface PrewarmedResources {
  readonly projectionThread: ProjectionThread;
}

export const prewarm = (): PrewarmedResources => ({ projectionThread: startProjectionThread() });
