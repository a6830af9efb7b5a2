import { setBounded } from '../../lib/collections/recent-map.ts';

/**
 * Scroll restoration: saves the scroll position of each history entry, so that back navigation returns to it. The
 * browser's own restoration does not work, because a page's content loads after its URL changes.
 */

const POSITIONS_MAX = 50;
const positions = new Map<string, number>();
let visits = 0;
let current = '';
let isBack = false;
/** The scroll position to restore once the page is tall enough. */
let pending: { readonly top: number; readonly untilMs: number } | null = null;
/** The time limit for restoring a scroll position. A later restore would move the page while the user is reading it. */
const RESTORE_TIMEOUT_MS = 3_000;

/**
 * Whether the current page was reached with the browser's back or forward button, and the user has done nothing on it
 * yet. What the user opens there, such as a dialog, must not start from a cached response.
 */
export const isBackNavigation = (): boolean => isBack;

const idOf = (state: unknown): string | null =>
  typeof state === 'object' && state !== null && 'visit' in state ? String(state.visit) : null;

export function trackScrollPositions(): void {
  history.scrollRestoration = 'manual';
  // While a restore is pending, scroll events come from content changes and are not saved.
  const savePosition = () => pending === null && setBounded(positions, current, scrollY, POSITIONS_MAX);
  addEventListener('scroll', savePosition, { passive: true });
  for (const type of ['wheel', 'touchmove', 'pointerdown', 'keydown'])
    addEventListener(type, cancelRestore, { passive: true });
  new ResizeObserver(restoreScrollPosition).observe(document.body);
  handleUrlChange();
}

function cancelRestore(): void {
  pending = null;
  isBack = false;
}

/** Call this after the URL has changed and before the new page renders. */
export function handleUrlChange(): void {
  const visitId = idOf(history.state);
  isBack = visitId !== null;
  pending = {
    top: visitId === null ? 0 : (positions.get(visitId) ?? 0),
    untilMs: performance.now() + RESTORE_TIMEOUT_MS,
  };
  if (visitId !== null) {
    current = visitId;
    return;
  }
  visits += 1;
  current = `${Date.now()}-${visits}`;
  history.replaceState({ visit: current }, '');
}

/** Call this after the new page has rendered. Its content may still be loading. */
export function restoreScrollPosition(): void {
  if (pending === null) return;
  scrollTo(0, pending.top);
  if (scrollY >= Math.floor(pending.top) || performance.now() > pending.untilMs) pending = null;
}
