/** What `npm test` and `npm run verify` share: the choice of seeds, and the record from which `--failed` reruns. */
import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ok, type Result, refused } from '../../src/lib/base/result.ts';

export const RERUN_OPTIONS = {
  failed: { type: 'boolean' },
  'fresh-seeds': { type: 'boolean' },
  seed: { type: 'string' },
  since: { type: 'string' },
} as const;

export interface RerunFlags {
  readonly failed?: boolean | undefined;
  readonly 'fresh-seeds'?: boolean | undefined;
  readonly seed?: string | undefined;
}

/** The files or checks that have not passed, and the seed that they ran with. */
export interface RunRecord {
  readonly seed: number;
  readonly unpassed: readonly string[];
  /** The checks among them that ran and failed. */
  readonly failed?: readonly string[];
}

/** Smaller seeds belong to the fixed tests. */
const FRESH_SEED_MIN = 1_000_000;
/** Seeds have 32 bits, and tests add their own numbers to this one. */
const SEED_LIMIT = 2_000_000_000;

/** Returns the number that is added to every fixed seed (`test/support/seeds.ts`). A rerun keeps that of the failed run. */
export function chooseSeed(flags: RerunFlags, last: RunRecord | null): Result<number, string> {
  if (flags.seed === undefined) {
    if (flags['fresh-seeds'] === true) return ok(randomInt(FRESH_SEED_MIN, SEED_LIMIT));
    return ok(flags.failed === true ? (last?.seed ?? 0) : 0);
  }
  if (flags['fresh-seeds'] === true) return refused('use either --seed or --fresh-seeds');
  return /^\d+$/.test(flags.seed) && Number(flags.seed) < SEED_LIMIT
    ? ok(Number(flags.seed))
    : refused(`--seed ${flags.seed}: must be a whole number below ${SEED_LIMIT}`);
}

export const formatSeed = (seed: number): string => `the seeds start at ${seed}; repeat them with --seed ${seed}`;

/** Returns null if nothing has run in this clone. */
export const readRunRecord = (path: string): RunRecord | null =>
  existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as RunRecord) : null;

export function writeRunRecord(path: string, record: RunRecord): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, JSON.stringify(record));
}
