import { useEffect, useState } from 'preact/hooks';

/** The time zone in which the dashboard shows times: the browser's zone or UTC. The choice is stored in the browser. */
export type DisplayZone = 'local' | 'utc';

const STORAGE_KEY = 'xcron-time-zone';
const listeners = new Set<(zone: DisplayZone) => void>();
let current: DisplayZone = 'local';

/** Loads the stored display time zone. Call this before the first render. */
export function restoreDisplayZone(): void {
  try {
    current = localStorage.getItem(STORAGE_KEY) === 'utc' ? 'utc' : 'local';
  } catch {
    // If the browser blocks storage, the default applies.
  }
}

export const getDisplayZone = (): DisplayZone => current;

export function setDisplayZone(zone: DisplayZone): void {
  current = zone;
  try {
    localStorage.setItem(STORAGE_KEY, zone);
  } catch {
    // If the browser blocks storage, the choice lasts only while the page is open.
  }
  for (const listener of listeners) listener(zone);
}

/** Returns the display time zone, and re-renders the component when it changes. */
export function useDisplayZone(): DisplayZone {
  const [zone, setZone] = useState(current);
  useEffect(() => {
    listeners.add(setZone);
    return () => {
      listeners.delete(setZone);
    };
  }, []);
  return zone;
}

const localName = new Intl.DateTimeFormat('en', { timeZoneName: 'short' });

/**
 * Returns the short name of the display time zone at the given time, such as `GMT+2`. It changes with daylight saving
 * time.
 */
export const formatDisplayZoneName = (atMs: number): string =>
  current === 'utc'
    ? 'UTC'
    : (localName.formatToParts(atMs).find(({ type }) => type === 'timeZoneName')?.value ?? 'local time');
