import type { StepRecord, TransitionRecord } from './format.ts';

/** The records of a node's trace since the previous request. */
export interface TracePage {
  /** The incarnation of the process that numbered the records. */
  readonly epoch: number;
  /** The number of records that were dropped or did not fit in the page. */
  readonly skipped: number;
  readonly lines: readonly (StepRecord | TransitionRecord)[];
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
