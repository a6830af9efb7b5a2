/**
 * Returns the last fire between `knownFireMs` and `throughMs`, where `knownFireMs` is itself a fire. `nextMs` returns
 * the first fire after an instant, and may return null instead of a fire after its second argument. For two years of an
 * expression that fires every second, the binary search takes about 40 steps instead of 63 million.
 */
export function searchLastFireMs(
  knownFireMs: number,
  throughMs: number,
  nextMs: (afterMs: number, throughMs: number) => number | null,
): number {
  // Loop invariants: `latest` is a fire, and there is no fire after `untilMs` up to `throughMs`.
  let latest = knownFireMs;
  let untilMs = throughMs;
  while (latest < untilMs) {
    const middleMs = latest + Math.floor((untilMs - latest) / 2);
    const fireMs = nextMs(middleMs, untilMs);
    if (fireMs !== null && fireMs <= untilMs) latest = fireMs;
    else untilMs = middleMs;
  }
  return latest;
}
