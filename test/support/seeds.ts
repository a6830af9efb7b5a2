/** The seeds of randomized tests and checks. They are fixed, unless `--fresh-seeds` or `--seed` sets `TEST_SEED`. */
import { createRandom, type Random } from '../../src/sim/random.ts';

/** Added to every fixed seed. Tests of a particular regression keep their seed. */
export const SEED_OFFSET = Number(process.env.TEST_SEED ?? 0);
if (!Number.isSafeInteger(SEED_OFFSET)) throw new Error(`TEST_SEED must be an integer, not "${process.env.TEST_SEED}"`);

const seedRange = (from: number, through: number): readonly number[] =>
  Array.from({ length: through - from + 1 }, (_, at) => from + at);

/** Returns the seeds 1 to `count`, or as many fresh ones. */
export const firstSeeds = (count: number): readonly number[] => seedRange(SEED_OFFSET + 1, SEED_OFFSET + count);

/** Returns the seeds that an environment variable selects: `500` is the first 500, and `37-37` repeats one. */
export function seedsFromEnvironment(variable: string, defaults: readonly number[]): readonly number[] {
  const text = process.env[variable];
  if (text === undefined) return defaults;
  const [, first, last] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  const seeds = last === undefined ? firstSeeds(Number(first)) : seedRange(Number(first), Number(last));
  if (seeds.length === 0) throw new Error(`${variable} must be a count (500) or a range (37-40), not "${text}"`);
  return seeds;
}

/** The replacement for `Math.random` in tests. Each purpose has its own stream. */
export const createTestRandom = (stream: string): Random => createRandom(SEED_OFFSET, stream);
