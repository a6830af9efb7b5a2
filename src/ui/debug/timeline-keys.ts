/** The number of arrow key steps across a timeline. The keys follow the WAI-ARIA slider pattern. */
const ARROW_KEY_STEPS = 60;
const STEPS_PER_PAGE = 10;

/** Returns the time that a key press moves the timeline to, or null if the key does not move it. */
export function timeAfterKeyPress(key: string, atMs: number, fromMs: number, toMs: number): number | null {
  const stepMs = (toMs - fromMs) / ARROW_KEY_STEPS;
  const by: Readonly<Record<string, number>> = {
    ArrowLeft: -stepMs,
    ArrowDown: -stepMs,
    ArrowRight: stepMs,
    ArrowUp: stepMs,
    PageDown: -STEPS_PER_PAGE * stepMs,
    PageUp: STEPS_PER_PAGE * stepMs,
    Home: fromMs - atMs,
    End: toMs - atMs,
  };
  const moved = by[key];
  return moved === undefined ? null : Math.min(Math.max(atMs + moved, fromMs), toMs);
}
