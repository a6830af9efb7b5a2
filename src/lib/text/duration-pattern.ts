import { NUMBER, UNIT_NAMES } from './duration.ts';

/** The duration syntax for JSON schemas. It has its own file, so that the client's bundle omits it. */
export const DURATION_PATTERN = `^(?:${NUMBER} ?(?:${UNIT_NAMES.join('|')}) ?)+$`;
