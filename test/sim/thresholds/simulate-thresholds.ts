import { createRandom, type Random } from '../../../src/sim/random.ts';
import { OVERLAP_POLICIES } from '../../../src/tasks/fields/choices.ts';
import { checkThreshold } from './threshold-checker.ts';
import { PERIOD_MS, type Response, START_MS, ThresholdWorld } from './threshold-world.ts';

/** Simulates tasks with `alert_after` that fail in streaks and at last permanently, while the leader changes. */

const PERIODS = 16;
/** From this due time on, every run fails. That leaves time for the highest threshold. */
const BROKEN_FROM_DUE = 10;
const THRESHOLDS = [2, 3, 5];
const FAILOVERS = 3;

const RETRIES = [
  { attempts: 1 },
  { attempts: 2, backoff: '1s' },
  { attempts: 50, backoff: '20s', backoff_max: '50s' },
  { attempts: 5, backoff: '12h', backoff_max: '12h' },
];

const FAILURES: readonly Response[] = [{ status: 500 }, { status: 404 }];
/** The slow one is in flight when its due time would count. */
const SUCCESSES: readonly Response[] = [{ status: 200 }, { status: 200, tookMs: 70_000 }];

const drawResponses = (random: Random): readonly Response[] =>
  Array.from({ length: PERIODS + 1 }, (_, due) =>
    random.pick(due < BROKEN_FROM_DUE && random.next() < 0.4 ? SUCCESSES : FAILURES),
  );

export interface ThresholdReport {
  readonly violations: readonly string[];
  /** The tasks that have not alerted at all. */
  readonly silentKeys: readonly string[];
}

export async function simulateThresholds(seed: number): Promise<ThresholdReport> {
  const random = createRandom(seed, 'thresholds');
  const world = new ThresholdWorld(seed, random.pick([['n1'], ['n1', 'n2', 'n3'], ['n1', 'n2', 'n3']]));
  const tasks = OVERLAP_POLICIES.flatMap((overlap) =>
    RETRIES.map((retry, at) => ({
      key: `${overlap}-${at}`,
      fields: { overlap, retry, alert_after: random.pick(THRESHOLDS), ...random.pick([{}, { history: { runs: 1 } }]) },
      responses: drawResponses(random),
    })),
  );
  for (const { key, fields, responses } of tasks)
    await world.create(key, fields, (due) => responses[due ?? 0] ?? { status: 500 });
  // Half of the failovers hit a due time. They are far enough apart that each new leader gets to its checks.
  for (let failover = 0; failover < FAILOVERS; failover += 1) {
    const due = failover * 5 + Math.floor(random.next() * 4);
    await world.advanceTo(due + random.pick([0, random.next()]));
    await world.loseLeader();
  }
  await world.advanceTo(PERIODS);
  world.stop();

  const { failoversMs, errors } = world;
  const endMs = START_MS + PERIODS * PERIOD_MS;
  const violations = tasks.flatMap(({ key, fields }) =>
    checkThreshold({
      ...world.seen(key),
      alertAfter: fields.alert_after,
      overlap: fields.overlap,
      failoversMs,
      endMs,
    }).map((violation) => `${violation}: ${JSON.stringify(fields)}`),
  );
  const silentKeys = tasks.map(({ key }) => key).filter((key) => world.seen(key).notifications.size === 0);
  return { violations: [...errors, ...violations], silentKeys };
}
