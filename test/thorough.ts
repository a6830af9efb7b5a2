import fc from 'fast-check';

/** True in `npm run verify`, where randomized tests run more cases. */
export const isThorough = fc.readConfigureGlobal().numRuns !== undefined;
