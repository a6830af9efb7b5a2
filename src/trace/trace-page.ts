import type { StepRecord, TransitionRecord } from './format.ts';

/** The records of a node's trace since the previous request. */
export interface TracePage {
  /** The incarnation of the process that numbered the records. */
  readonly epoch: number;
  /** The number of records that were dropped or did not fit in the page. */
  readonly skipped: number;
  readonly lines: readonly (StepRecord | TransitionRecord)[];
  /** Set if a query was applied: the number of the last live record that was examined, or 0 for a past time range. */
  readonly filteredThrough?: number;
  /** The newest live step, if the query omitted it as a heartbeat. It has the current state of an idle node. */
  readonly lastHeartbeat?: StepRecord;
  /** The part of a past time range for which the page has every election message that the node sent or received. */
  readonly electionsComplete?: TraceTimeRange;
}

/** A past time range. It is served from the always-on history and does not enable tracing. */
export interface TraceTimeRange {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The position of the last trace record that a client has read. */
export interface TraceCursor {
  readonly epoch: number;
  readonly line: number;
}
