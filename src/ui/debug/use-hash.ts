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
