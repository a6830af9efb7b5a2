/** True in the `properties` check of `npm run verify`, where randomized tests run more cases. */
export const isThorough = process.env.TEST_THOROUGH === '1';
