/** The flags of `npm run faults`. */
export interface FaultsFlags {
  readonly seed: number;
  readonly durationMs: number;
  readonly json: string | null;
  readonly scenarios: readonly string[];
  /** The number of tasks for the large-scale scenario. */
  readonly tasks: number;
  /** The number of rounds for the round-based scenarios, or null for each scenario's default. */
  readonly rounds: number | null;
  /** The number of the first round. A round that derives its fault from its number can be rerun alone this way. */
  readonly fromRound: number;
  /** Keeps the logs and data even if the test passes. */
  readonly keep: boolean;
}

export const USAGE =
  'usage: npm run faults -- [--minutes M] [--seed S] [--json FILE] [--keep] [--scenario NAME … [--tasks N] [--rounds N] [--from-round N]]';

const MINUTES_DEFAULT = 3;
const TASKS_DEFAULT = 1_000_000;
const ROUNDS_MAX = 1_000;
const SEEDS = 2 ** 31;

/** Parses the flags. Returns an error message if they are invalid. */
export function parseFaultsFlags(args: readonly string[], scenarioNames: readonly string[]): FaultsFlags | string {
  let minutes = MINUTES_DEFAULT;
  let seed = Math.floor(Math.random() * SEEDS);
  let json: string | null = null;
  let keep = false;
  let tasks = TASKS_DEFAULT;
  let rounds: number | null = null;
  let fromRound = 1;
  const scenarios: string[] = [];
  const remaining = [...args];
  for (let flag = remaining.shift(); flag !== undefined; flag = remaining.shift()) {
    if (flag === '--keep') {
      keep = true;
      continue;
    }
    const value = remaining.shift();
    if (value === undefined) return `${flag} needs a value, or is not a known flag`;
    switch (flag) {
      case '--minutes':
        minutes = Number(value);
        if (!(minutes > 0 && minutes <= 24 * 60))
          return `--minutes ${value}: must be more than 0 and at most 1440 (a day)`;
        break;
      case '--seed':
        seed = Number(value);
        if (!Number.isSafeInteger(seed) || seed < 0) return `--seed ${value}: must be a whole number`;
        break;
      case '--tasks':
        tasks = Number(value);
        if (!Number.isSafeInteger(tasks) || tasks < 0) return `--tasks ${value}: must be a whole number`;
        break;
      case '--rounds':
        rounds = Number(value);
        if (!Number.isSafeInteger(rounds) || rounds < 1 || rounds > ROUNDS_MAX)
          return `--rounds ${value}: must be a whole number from 1 to ${ROUNDS_MAX}`;
        break;
      case '--from-round':
        fromRound = Number(value);
        if (!Number.isSafeInteger(fromRound) || fromRound < 1)
          return `--from-round ${value}: must be a whole number from 1`;
        break;
      case '--json':
        json = value;
        break;
      case '--scenario':
        if (value !== 'all' && !scenarioNames.includes(value)) {
          return `no scenario is called ${value}; there are ${scenarioNames.join(', ')}, and all`;
        }
        scenarios.push(...(value === 'all' ? scenarioNames : [value]));
        break;
      default:
        return `unknown flag ${flag}`;
    }
  }
  return { seed, durationMs: minutes * 60_000, json, keep, tasks, rounds, fromRound, scenarios };
}
