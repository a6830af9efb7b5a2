/** Returns the upper end of an axis: the smallest round number that is at least `value`. */
export function roundUpAxisMax(value: number): number {
  if (!(value > 0)) return 1;
  const magnitude = 10 ** Math.floor(Math.log10(value));
  for (const step of [1, 2, 5, 10]) if (value <= step * magnitude) return Math.max(1, step * magnitude);
  return 10 * magnitude;
}

/**
 * Returns the SVG path through the values from left to right, with gaps where values are missing. `y` is measured from
 * the top.
 */
export function buildSvgLinePath(
  values: readonly (number | null)[],
  max: number,
  width: number,
  height: number,
): string {
  const step = width / Math.max(1, values.length);
  let path = '';
  let isPenDown = false;
  for (const [at, value] of values.entries()) {
    if (value === null) {
      isPenDown = false;
      continue;
    }
    const x = round((at + 0.5) * step);
    const y = round(height - (Math.min(value, max) / max) * height);
    // A single value between two missing ones is drawn as a short dash.
    const isIsolated = !isPenDown && (values[at + 1] ?? null) === null;
    path += isIsolated ? `M${round(x - step / 2)} ${y}H${round(x + step / 2)}` : `${isPenDown ? 'L' : 'M'}${x} ${y}`;
    isPenDown = true;
  }
  return path;
}

const round = (value: number): number => Math.round(value * 10) / 10;
