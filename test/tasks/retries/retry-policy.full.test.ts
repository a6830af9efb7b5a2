import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { countAttempts } from '../../../src/tasks/execution.ts';
import { DEFAULT_RETRY_POLICY, FIRST_RELEASE_RETRY_POLICY, RETAINED_ATTEMPTS_MAX } from '../../../src/tasks/limits.ts';
import { classifyTargetFailure } from '../../../src/tasks/retries/outage.ts';
import { earliestRetryMs, mayExpediteRetry } from '../../../src/tasks/retries/retry-policy.ts';
import { type AttemptOutcome, decideOutcome } from '../../../src/tasks/runs/outcome.ts';
import type { RetryPolicy } from '../../../src/tasks/task.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { errorOutcome, responseOutcome, Scenario, START_MS } from '../scenario.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 1_440 * MINUTE_MS;
/** A safety limit: no run in these tests should need more attempts. */
const ATTEMPTS_MAX = 1_000;
const UNAVAILABLE = [502, 503, 520, 521, 522, 523, 525, 526, 530] as const;
const NO_RESPONSE = [504, 524, 'total_timeout', 'connection_closed'] as const;

type Failure = number | 'connect_refused' | 'total_timeout' | 'connection_closed';

/** One failed attempt, and the state of its route. */
interface Step {
  readonly failure: Failure;
  readonly random?: number;
  /** The application has just responded to another run of the route. */
  readonly hasResponded?: boolean;
  readonly isRouteDown?: boolean;
  /** The trigger that tries to send the next attempt early. */
  readonly wokenBy?: 'success' | 'operator' | null;
  /** How often the claim is returned unsent before this attempt. */
  readonly returns?: number;
}

function createRun(changes: Partial<TaskDraft> = {}): Scenario {
  const given = new Scenario().create({ schedule: String(START_MS), ...changes });
  assert.ok(given.claim());
  return given;
}

function fail(given: Scenario, { failure, random = 0.5, hasResponded = false, isRouteDown = true }: Step): void {
  const times = { startedAtMs: given.nowMs, endedAtMs: given.after(5).nowMs };
  const outcome: AttemptOutcome =
    typeof failure === 'number'
      ? { ...responseOutcome(failure), ...times }
      : { kind: 'error', error: failure, detail: '', sent: failure !== 'connect_refused', ...times };
  const { nowMs } = given;
  const target = { unreachableSinceMs: null, respondedAtMs: hasResponded ? nowMs : 0, isRouteDown };
  given.apply(...decideOutcome(given.task, given.run(1), outcome, { nowMs, random, target }));
}

/** Repeats the steps until the run has ended. Returns the requests that were written. */
function failToTheEnd(given: Scenario, steps: readonly Step[]): readonly (Step & { readonly atMs: number })[] {
  const requests: (Step & { readonly atMs: number })[] = [];
  for (let index = 0; index < ATTEMPTS_MAX; index += 1) {
    const step = steps[index % steps.length] ?? assert.fail('no steps');
    if (step.failure !== 'connect_refused') requests.push({ ...step, atMs: given.nowMs });
    for (let left = step.returns ?? 0; left > 0; left -= 1) {
      given.outcome(1, { kind: 'withheld', changed: true });
      assert.ok(given.claimAttempt(1));
    }
    fail(given, step);
    const { task, sender, taskId } = given;
    const run = given.run(1);
    if (run.state !== 'waiting') return requests;
    const isWoken = step.wokenBy != null && mayExpediteRetry(task, run, step.wokenBy);
    // An open circuit breaker holds the run after a failed connection.
    const heldUntilMs = given.nowMs + (step.failure === 'connect_refused' ? 5 * MINUTE_MS : 0);
    given.at(Math.max(heldUntilMs, isWoken ? earliestRetryMs(task, run) : (run.nextAttemptAtMs ?? 0)));
    const attempt = (run.attempts.at(-1)?.number ?? 0) + 1;
    given.apply({ requires: [], events: [{ type: 'AttemptClaimed', taskId, run: 1, attempt, ...sender }], by: 'test' });
  }
  return assert.fail('the run never ends');
}

describe('claims that are returned unsent', () => {
  for (const failure of [500, 502, 'total_timeout'] as const)
    test(`change neither the number nor the times of the retries after ${failure}`, () => {
      const plain = createRun();
      const returned = createRun();
      const expected = failToTheEnd(plain, [{ failure }]).map(({ atMs }) => atMs);
      const actual = failToTheEnd(returned, [{ failure, returns: RETAINED_ATTEMPTS_MAX + 1 }]).map(({ atMs }) => atMs);
      assert.deepEqual(actual, expected);
      assert.equal(countAttempts(returned.run(1)), expected.length);
    });

  test('are omitted from the attempt count from entry version 11, unlike lost attempts and failed connections', () => {
    const given = createRun();
    const countAfter = (version: number, outcome: AttemptOutcome): number => {
      given.version = version;
      given.outcome(1, outcome);
      assert.ok(given.after(MINUTE_MS).claimAttempt(1));
      return countAttempts(given.run(1));
    };
    assert.equal(countAfter(10, { kind: 'withheld', changed: true }), 2);
    assert.equal(countAfter(11, { kind: 'withheld', changed: true }), 2);
    assert.equal(countAfter(11, { kind: 'lost' }), 3);
    assert.equal(countAfter(11, errorOutcome(false)), 4);
  });

  test('displace older failures in entries of version 10, as they did in the release that stored them', () => {
    const given = createRun();
    given.version = 10;
    failToTheEnd(given, [{ failure: 500, returns: RETAINED_ATTEMPTS_MAX }]);
    assert.equal(given.run(1).attempts.filter(({ result }) => result === 'failed').length, 1);
  });
});

const randoms = fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true });
const createSteps = (failures: readonly Failure[], random: fc.Arbitrary<number> = randoms) =>
  fc.array(
    fc.record({
      failure: fc.constantFrom(...failures),
      random,
      hasResponded: fc.constantFrom(false, false, false, true),
      isRouteDown: fc.boolean(),
      wokenBy: fc.constantFrom(null, null, 'success' as const, 'operator' as const),
    }),
    { minLength: 1, maxLength: 12 },
  );
const TARGET_FAILURES: readonly Failure[] = [...UNAVAILABLE, ...NO_RESPONSE, 'connect_refused'];
const ALL_FAILURES: readonly Failure[] = [...TARGET_FAILURES, 429, 500];
const isUnavailable = ({ failure }: Step): boolean => UNAVAILABLE.some((status) => status === failure);

describe('the default retry policy', () => {
  randomizedTest(
    'the default retry policy makes at most 48 requests, of which at most 16 fail for reasons other than unavailability',
    async () => {
      await fc.assert(
        fc.property(
          fc.constantFrom(DEFAULT_RETRY_POLICY, FIRST_RELEASE_RETRY_POLICY),
          createSteps(ALL_FAILURES),
          (retry, steps) => {
            const given = createRun({ retry });
            const requests = failToTheEnd(given, steps);
            assert.ok(requests.length <= 48, `${requests.length} requests`);
            assert.ok(requests.filter((request) => !isUnavailable(request)).length <= 16);
            assert.equal(given.run(1).state, 'failed');
          },
        ),
      );
    },
  );

  test('the default retry policy allows 48 attempts for 502s while the application is unreachable, and about 16 for other failures', () => {
    const count = (step: Step): number => failToTheEnd(createRun(), [step]).length;
    assert.equal(count({ failure: 502 }), 48);
    // The first failure has no earlier request to compare the response with.
    assert.equal(count({ failure: 502, hasResponded: true }), 17);
    for (const failure of [...NO_RESPONSE, 500]) assert.equal(count({ failure }), 16, String(failure));
  });

  randomizedTest(
    'a run with the default retry policy survives a day of target failures, however often its retries are sent early',
    async () => {
      await fc.assert(
        fc.property(createSteps(TARGET_FAILURES), (steps) => {
          const given = createRun();
          failToTheEnd(given, steps);
          assert.ok(given.nowMs - START_MS >= DAY_MS, `failed after ${given.nowMs - START_MS} ms`);
        }),
      );
    },
  );

  test('the default policy makes its last attempt before `give_up_after`', () => {
    const requests = failToTheEnd(createRun({ giveUpAfterMs: 10 * MINUTE_MS }), [{ failure: 504 }]);
    const lastMs = (requests.at(-1)?.atMs ?? 0) - START_MS;
    assert.ok(lastMs > 9 * MINUTE_MS && lastMs < 10 * MINUTE_MS, `after ${lastMs} ms`);
  });
});

describe('an explicit retry policy', () => {
  const policies: fc.Arbitrary<RetryPolicy> = fc.record({
    attempts: fc.oneof(fc.integer({ min: 1, max: 30 }), fc.constant(DEFAULT_RETRY_POLICY.attempts)),
    backoffMs: fc.constantFrom(100, 2_000, 10 * MINUTE_MS),
    backoffMaxMs: fc.constantFrom(10 * MINUTE_MS, 60 * MINUTE_MS),
  });

  randomizedTest('a run with an explicit retry policy never makes more requests than its attempt limit', async () => {
    await fc.assert(
      fc.property(policies, createSteps(ALL_FAILURES), (retry, steps) => {
        const { length } = failToTheEnd(createRun({ retry }), steps);
        assert.ok(length <= retry.attempts, `${length} requests`);
      }),
    );
  });

  randomizedTest('an explicit backoff is never shortened by another request’s success or by an operator', async () => {
    await fc.assert(
      fc.property(policies, createSteps(ALL_FAILURES), (retry, steps) => {
        const requests = failToTheEnd(createRun({ retry }), steps);
        for (const [index, { atMs, random = 0 }] of requests.entries()) {
          const backoffMs = Math.floor(Math.min(retry.backoffMaxMs, retry.backoffMs * 2 ** index) * random);
          const gapMs = (requests[index + 1]?.atMs ?? Number.POSITIVE_INFINITY) - atMs;
          assert.ok(gapMs >= backoffMs, `${gapMs} ms after request ${index + 1}, instead of ${backoffMs}`);
        }
      }),
    );
  });

  test('an explicit retry policy counts an attempt for every request that may have reached the application', () => {
    const retry = { ...DEFAULT_RETRY_POLICY, attempts: 3 };
    for (const failure of [...UNAVAILABLE, ...NO_RESPONSE])
      assert.equal(failToTheEnd(createRun({ retry }), [{ failure }]).length, 3, String(failure));
  });

  test('an explicit retry policy does not count a failed connection as an attempt, unless the policy allows only one attempt', () => {
    const afterRefusal = (attempts: number) => {
      const given = createRun({ retry: { ...DEFAULT_RETRY_POLICY, attempts } });
      fail(given, { failure: 'connect_refused' });
      return given.run(1);
    };
    assert.deepEqual([afterRefusal(2).state, afterRefusal(2).failures], ['waiting', 0]);
    assert.equal(afterRefusal(1).state, 'failed');
  });
});

test('gateway error statuses, including Cloudflare’s, count as target failures for the circuit breaker', () => {
  const kindOf = (failure: Failure) => {
    const given = createRun();
    fail(given, { failure });
    return classifyTargetFailure(given.run(1).attempts[0] ?? assert.fail('no attempt'));
  };
  for (const status of UNAVAILABLE) assert.equal(kindOf(status), 'unavailable', String(status));
  for (const failure of NO_RESPONSE) assert.equal(kindOf(failure), 'no_response', String(failure));
  for (const status of [429, 500, 501, 505, 519, 531]) assert.equal(kindOf(status), null, String(status));
  assert.equal(kindOf('connect_refused'), 'unreachable');
});

test('a 503 with Retry-After uses an attempt, and its retry cannot be expedited', () => {
  const given = createRun();
  const target = { unreachableSinceMs: null, respondedAtMs: 0, isRouteDown: true };
  const context = { nowMs: given.after(5).nowMs, random: 0.5, target };
  given.apply(...decideOutcome(given.task, given.run(1), responseOutcome(503, MINUTE_MS), context));
  const run = given.run(1);
  assert.deepEqual([run.failures, run.nextAttemptAtMs], [1, given.nowMs + MINUTE_MS]);
  assert.deepEqual(
    [mayExpediteRetry(given.task, run, 'success'), mayExpediteRetry(given.task, run, 'operator')],
    [false, false],
  );
});
