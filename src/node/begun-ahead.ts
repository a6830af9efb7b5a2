import { type ProjectionThread, startProjectionThread } from '../store/state/projection-link.ts';

/** Work that takes long and does not need the code of the node. It begins before that code is loaded. */
export interface BegunAhead {
  readonly projectionThread: ProjectionThread;
}

export const beginAhead = (): BegunAhead => ({ projectionThread: startProjectionThread() });
