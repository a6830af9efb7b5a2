import type { DueSpan } from '../task.ts';

/** Returns a test for spans that share a time with this range. */
export const overlaps =
  (fromMs: number, throughMs = fromMs) =>
  (span: DueSpan): boolean =>
    span.fromMs <= throughMs && fromMs <= span.throughMs;

/** Merges spans that have no time between them. `nextMs` returns the time that follows another. */
export function mergeSpans(spans: readonly DueSpan[], nextMs: (afterMs: number) => number | null): readonly DueSpan[] {
  const merged: DueSpan[] = [];
  for (const span of spans.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = merged.at(-1);
    if (last !== undefined && (nextMs(last.throughMs) ?? Number.POSITIVE_INFINITY) >= span.fromMs) {
      merged.pop();
      merged.push({ fromMs: last.fromMs, throughMs: Math.max(last.throughMs, span.throughMs) });
    } else merged.push(span);
  }
  return merged;
}
