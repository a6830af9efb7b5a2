import { useLayoutEffect, useState } from 'preact/hooks';
import { changeFragment, type FragmentChanges, parseFragment } from './fragment.ts';

/** The URL fragment holds every view and selection, so that a reload or a shared link shows the same. */

const REWRITE_DELAY_MS = 1_000;

const listeners = new Set<() => void>();
/** A fragment that the browser has refused so far. It limits the rate of changes, which a dragged slider exceeds. */
let unwritten: { readonly hash: string; readonly replaces: string } | null = null;
let rewriteTimer: ReturnType<typeof setTimeout> | undefined;

export const getHash = (): string => (unwritten?.replaces === location.hash ? unwritten.hash : location.hash);

/** Returns the URL fragment, and re-renders the component when it changes. */
export function useHash(): string {
  const [, redraw] = useState(0);
  useLayoutEffect(() => {
    const onChange = (): void => redraw((times) => times + 1);
    listeners.add(onChange);
    addEventListener('hashchange', onChange);
    return () => {
      listeners.delete(onChange);
      removeEventListener('hashchange', onChange);
    };
  }, []);
  return getHash();
}

/** Changes the URL fragment without a history entry or a `hashchange` event, and without moving the focus. */
export function replaceHash(hash: string): void {
  try {
    history.replaceState(history.state, '', hash);
  } catch {
    // Safari throws at its rate limit, whereas Chromium ignores the call.
  }
  unwritten = location.hash === new URL(hash, location.href).hash ? null : { hash, replaces: location.hash };
  clearTimeout(rewriteTimer);
  if (unwritten !== null) rewriteTimer = setTimeout(() => replaceHash(getHash()), REWRITE_DELAY_MS);
  for (const listener of listeners) listener();
}

export const updateHash = (changes: FragmentChanges): void => replaceHash(changeFragment(getHash(), changes));

/** Like `useState`, for a field of the URL fragment. An empty text removes the field. */
export const useHashField = (name: string): readonly [string, (value: string) => void] => [
  parseFragment(useHash()).get(name) ?? '',
  (value) => updateHash({ [name]: value || null }),
];

export const useHashFlag = (name: string): readonly [boolean, (isSet: boolean) => void] => [
  parseFragment(useHash()).has(name),
  (isSet) => updateHash({ [name]: isSet ? '' : null }),
];
