import { type PageCursors, paginatedUrl } from '../route.ts';
import { Button } from './button.tsx';

/** The current page of a paginated list, with the functions that move to its neighbours. */
export interface PagePosition {
  readonly cursor: string | null;
  readonly back: () => void;
  readonly forward: (cursor: string) => void;
}

export const toPagePosition = (cursors: PageCursors, navigate: (to: PageCursors) => void): PagePosition => ({
  cursor: cursors.at(-1) ?? null,
  back: () => navigate(cursors.slice(0, -1)),
  forward: (cursor) => navigate([...cursors, cursor]),
});

/** Returns the position in a list whose cursors are stored in the page URL. */
export const getPagePosition = (listUrl: string, cursors: PageCursors): PagePosition =>
  toPagePosition(cursors, (to) => {
    location.hash = paginatedUrl(listUrl, to);
  });

export interface PaginationProps {
  readonly position: PagePosition;
  /** The cursor of the next page. Null on the last page, and while the next page is loading. */
  readonly next: string | null;
  readonly busy: boolean;
  /** Whether the list is sorted by something other than age. */
  readonly sorted?: boolean;
}

/**
 * The previous and next buttons of a list. Pagination uses cursors, so the millionth item loads as fast as the first.
 */
export function Pagination({ position, next, busy, sorted = false }: PaginationProps) {
  if (position.cursor === null && next === null) return null;
  return (
    <nav class="buttons" aria-label="Pagination">
      <Button disabled={position.cursor === null} onClick={position.back}>
        {sorted ? '← Back' : '← Newer'}
      </Button>
      <Button disabled={busy || next === null} onClick={() => (next === null ? undefined : position.forward(next))}>
        {sorted ? 'Next →' : 'Older →'}
      </Button>
    </nav>
  );
}
