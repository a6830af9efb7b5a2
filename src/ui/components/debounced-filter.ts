import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';

/** The delay before typed input is written to the URL. It is long enough to span the pause between two keystrokes. */
const DEBOUNCE_MS = 250;

/**
 * Manages a filter that is stored in the URL. Typed input is shown immediately, and written to the URL after a debounce
 * delay.
 */
export function useDebouncedFilter<Filter>(
  filter: Filter,
  urlOf: (filter: Filter) => string,
): readonly [typed: Filter, type: (next: Filter) => void] {
  const [typed, setTyped] = useState(filter);
  const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);
  const pushedUrl = useRef('');
  const url = urlOf(filter);
  useLayoutEffect(() => {
    // Ignores the hook's own URL update, because the user may have typed more since.
    if (url === pushedUrl.current) return;
    pushedUrl.current = '';
    clearTimeout(timer.current);
    setTyped(filter);
  }, [url]);
  useEffect(() => () => clearTimeout(timer.current), []);
  const type = (next: Filter): void => {
    setTyped(next);
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      pushedUrl.current = urlOf(next);
      location.replace(pushedUrl.current);
    }, DEBOUNCE_MS);
  };
  return [typed, type];
}

/** Returns the value once its JSON has not changed for `delayMs`. */
export function useDebounced<Value>(value: Value, delayMs: number): Value {
  const [debounced, setDebounced] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setDebounced(value), delayMs);
    return () => clearTimeout(timer);
  }, [JSON.stringify(value)]);
  return debounced;
}
