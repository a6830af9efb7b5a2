import { useLayoutEffect, useRef, useState } from 'preact/hooks';

const PHONE_QUERY = '(max-width: 40rem)';

/**
 * Decides whether a table shows its rows as cards: on a phone, and wherever its columns do not fit in `frame`. That
 * depends on the data, so a media query is not enough.
 */
export function useStackedRows() {
  const frame = useRef<HTMLDivElement>(null);
  /** The window's width when the columns last overflowed. At any other width, they are tried again. */
  const overflowedAtPx = useRef<number | null>(null);
  const [isStacked, setStacked] = useState(() => matchMedia(PHONE_QUERY).matches);
  useLayoutEffect(() => {
    const measure = (): void => {
      if (frame.current === null) return;
      const { scrollWidth, clientWidth } = frame.current;
      if (!isStacked && scrollWidth > clientWidth) overflowedAtPx.current = innerWidth;
      setStacked(matchMedia(PHONE_QUERY).matches || overflowedAtPx.current === innerWidth);
    };
    measure();
    addEventListener('resize', measure);
    return () => removeEventListener('resize', measure);
  });
  return { frame, isStacked };
}
