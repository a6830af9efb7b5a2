import { useLayoutEffect, useState } from 'preact/hooks';

/** Returns the URL fragment, and re-renders the component when it changes. */
export function useHash(): string {
  const [, redraw] = useState(0);
  useLayoutEffect(() => {
    const onHashChange = (): void => redraw((times) => times + 1);
    addEventListener('hashchange', onHashChange);
    return () => removeEventListener('hashchange', onHashChange);
  }, []);
  return location.hash;
}

/** Changes the URL fragment without a history entry, and without moving the focus. */
export function replaceHash(hash: string): void {
  const oldURL = location.href;
  history.replaceState(history.state, '', hash);
  dispatchEvent(new HashChangeEvent('hashchange', { oldURL, newURL: location.href }));
}
