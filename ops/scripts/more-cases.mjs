// Preloaded by `npm run verify`, so that each property test runs 1,000 cases instead of the 100 of `npm test`.
import fc from 'fast-check';

fc.configureGlobal({ numRuns: 1_000 });
