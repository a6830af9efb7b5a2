import { useEffect, useState } from 'preact/hooks';

/** Loads code on first use, which keeps it out of a page's initial load. Returns null until it has arrived. */
export function useModule<Module extends object>(load: () => Promise<Module>): Module | 'failed' | null {
  const [module, setModule] = useState<Module | 'failed' | null>(null);
  useEffect(() => {
    load().then(setModule, () => setModule('failed'));
  }, [load]);
  return module;
}
