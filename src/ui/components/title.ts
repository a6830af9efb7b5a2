import { useLayoutEffect } from 'preact/hooks';

/** Sets the document title. Pass null if another component sets it. */
export function useTitle(name: string | null): void {
  useLayoutEffect(() => {
    if (name !== null) document.title = `${name} · xcron`;
  }, [name]);
}
