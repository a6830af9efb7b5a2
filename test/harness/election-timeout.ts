/**
 * The election timeout of clusters on the real clock. With the default of 400 ms, a stall of a busy machine causes an
 * election, which fails the requests in flight. A leader that exits is still replaced at once. The first election takes
 * at least this long, so the value is below the maximum.
 */
export const LONG_ELECTION_TIMEOUT_MS = 3_000;
export const LONG_ELECTION_TIMEOUT = `${LONG_ELECTION_TIMEOUT_MS}ms`;
