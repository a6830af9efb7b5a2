/** Schedules that do not come due during a test on the real clock, whatever the date is. */

/** An interval counts from the creation of the task. */
export const NEVER_DUE = '@every 12h';

const DISTANT_MONTH = ((new Date().getUTCMonth() + 6) % 12) + 1;

/**
 * Fires once a year, five to seven months from now. It is for tests that need a cron expression, move the clock by days,
 * or must have no run in the next day.
 */
export const DISTANT_CRON = `0 0 15 ${DISTANT_MONTH} *`;
