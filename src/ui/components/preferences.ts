import { useEffect, useState } from 'preact/hooks';

/** Passed by name, because even reading the global throws if the browser blocks storage. */
type StorageName = 'localStorage' | 'sessionStorage';

export function loadPreference(key: string, storage: StorageName = 'localStorage'): string | null {
  try {
    return window[storage].getItem(key);
  } catch {
    return null;
  }
}

/** Null removes the preference. */
export function savePreference(key: string, value: string | null, storage: StorageName = 'localStorage'): void {
  try {
    if (value === null) window[storage].removeItem(key);
    else window[storage].setItem(key, value);
  } catch {
    // If the browser blocks storage, the choice lasts only while the page is open.
  }
}

/** A stored choice that several components show. `use` re-renders a component when it changes. */
export function createSharedPreference<Value extends string>(
  key: string,
  parse: (stored: string | null) => Value,
  storage?: StorageName,
): { get(): Value; set(value: Value): void; use(): Value } {
  const listeners = new Set<(value: Value) => void>();
  let current = parse(loadPreference(key, storage));
  return {
    get: () => current,
    set(value) {
      current = value;
      savePreference(key, value, storage);
      for (const listener of listeners) listener(value);
    },
    use() {
      const [value, setValue] = useState(current);
      useEffect(() => {
        listeners.add(setValue);
        return () => void listeners.delete(setValue);
      }, []);
      return value;
    },
  };
}
