import { createSharedPreference } from './preferences.ts';

/** The time zone in which the dashboard shows times: the browser's zone or UTC. The choice is stored in the browser. */
export type DisplayZone = 'local' | 'utc';

const displayZone = createSharedPreference<DisplayZone>('xcron-time-zone', (text) => (text === 'utc' ? text : 'local'));

export const { get: getDisplayZone, set: setDisplayZone, use: useDisplayZone } = displayZone;

const localName = new Intl.DateTimeFormat('en', { timeZoneName: 'short' });

/**
 * Returns the short name of the display time zone at the given time, such as `GMT+2`. It changes with daylight saving
 * time.
 */
export const formatDisplayZoneName = (atMs: number): string =>
  getDisplayZone() === 'utc'
    ? 'UTC'
    : (localName.formatToParts(atMs).find(({ type }) => type === 'timeZoneName')?.value ?? 'local time');
