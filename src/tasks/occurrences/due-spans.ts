import type { DueSpan } from '../task.ts';

/** Returns a test for spans that share a time with this range. */
export const overlaps =
  (fromMs: number, throughMs = fromMs) =>
  (span: DueSpan): boolean =>
    span.fromMs <= throughMs && fromMs <= span.throughMs;
