import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRandom } from '../../../src/sim/random.ts';
import { jsonBodyOf } from '../../api/http/test-server.ts';
import { serveCluster } from '../../harness/served-cluster.ts';

/**
 * A randomized scenario: a shop sends reminders to its customers. It reschedules and corrects them, sometimes at the
 * last second, and registers all of its reminders again at every startup. Every customer must get each reminder once,
 * at the most recently requested time and with the latest text.
 *
 * A year with 20,000 reminders and 300 startups takes minutes:
 *   `SHOP_REMINDERS=20000 SHOP_STARTS=300 SHOP_DAYS=365 npx node --test test/node/service/shop.full.test.ts`
 */
const { SHOP_REMINDERS = '150', SHOP_STARTS = '12', SHOP_DAYS = '12', SHOP_SEED = '3' } = process.env;

/** All reminders are due on the full or half hour, and the clock jumps over the time in between. */
const STEP_MS = 1_800_000;
const STEPS_PER_DAY = 48;
const STEPS = Number(SHOP_DAYS) * STEPS_PER_DAY;
const START_MS = Date.UTC(2027, 0, 1);
/** The shop acts this long before each half hour, when a node may already have preclaimed the run. */
const BEFORE_MS = 400;
const AFTER_MS = 100;
/** A failed reminder is purged after a week. The shop detects the failure before that. */
const DETECTION_STEPS_MAX = 5 * STEPS_PER_DAY;
const TASKS_PER_REQUEST = 1_000;
const RIGHT_URL = 'https://shop.example/reminders';
const WRONG_URL = 'https://shop.example/remainders';

/** The desired state of a reminder. */
interface Reminder {
  readonly key: string;
  dueStep: number;
  text: number;
  url: string;
  /** How many times the customer received the reminder. */
  received: number;
  /** Whether the shop corrected the reminder after its due time and retried it. */
  isRetried: boolean;
}

const timeOf = (step: number): number => START_MS + step * STEP_MS;

const taskOf = ({ dueStep, text, url, key }: Reminder) => ({
  schedule: new Date(timeOf(dueStep)).toISOString(),
  callback: { url, body: { key, text } },
});

test('in a simulated online shop, every customer gets each reminder once, with its most recently set time and text', async (t) => {
  const random = createRandom(Number(SHOP_SEED), 'shop');
  const served = await serveCluster(['n1'], START_MS);
  served.cluster.enableCompaction();
  const shop = new Map<string, Reminder>();
  const violations: string[] = [];
  const counts = { created: 0, changed: 0, unchanged: 0, retried: 0, registered: 0 };
  let step = 0;
  /** The steps in which a reminder is due, and the steps in which the target is down. */
  const due = new Set<number>();
  const down = new Set<number>();
  /** The shop's actions in each step. */
  const plans = new Map<number, (() => Promise<void>)[]>();
  const plan = (when: number, act: () => Promise<void>): void => {
    plans.set(when, [...(plans.get(when) ?? []), act]);
  };

  /** The execution ids already seen. A node that is killed just after a request sends it again with the same id. */
  const seenExecutions = new Set<string>();
  served.cluster.setTargetStatus(({ url, body, scheduledAtMs, executionId }) => {
    if (down.has(step)) return 503;
    if (url === WRONG_URL) return 404;
    if (seenExecutions.has(executionId)) return 200;
    seenExecutions.add(executionId);
    const { key, text } = JSON.parse(body ?? '') as { readonly key: string; readonly text: number };
    const reminder = shop.get(key) ?? assert.fail(key);
    reminder.received += 1;
    const lateMs = served.clock.nowMs() - timeOf(reminder.dueStep);
    const isInTime = lateMs >= 0 && (lateMs < AFTER_MS || reminder.isRetried || down.has(reminder.dueStep));
    if (!isInTime || reminder.received > 1 || text !== reminder.text || scheduledAtMs !== timeOf(reminder.dueStep))
      violations.push(`${lateMs} ms late, text ${text}, for ${scheduledAtMs}: ${JSON.stringify(reminder)}`);
    return 200;
  });

  async function put(reminder: Reminder, expected: 'created' | 'changed' | 'unchanged'): Promise<string> {
    const response = await served.request('PUT', `/v1/tasks/key:${reminder.key}`, { json: taskOf(reminder) });
    assert.equal(response.headers['xcron-result'], expected, `${JSON.stringify(reminder)}: ${response.text}`);
    counts[expected] += 1;
    return String(jsonBodyOf(response).id);
  }

  function pickLaterStep(): number {
    const dueStep = step + 1 + random.below(random.pick([3, STEPS_PER_DAY, STEPS / 6]));
    due.add(dueStep);
    return dueStep;
  }

  function change(reminder: Reminder): void {
    const { dueStep } = reminder;
    if (random.chance(0.7)) reminder.dueStep = pickLaterStep();
    if (reminder.dueStep === dueStep || random.chance(0.5)) reminder.text += 1;
    planChange(reminder);
  }

  /** Schedules a change or a repeated registration for half of the reminders, before they are delivered. */
  function planChange(reminder: Reminder): void {
    const { dueStep } = reminder;
    if (random.chance(0.5)) return;
    // Most mistakes are found just before the due time, or while the target is down.
    const when = random.chance(0.4) ? dueStep + random.below(3) : step + 1 + random.below(dueStep - step);
    plan(Math.max(when, step + 1), async () => {
      if (reminder.received > 0 || reminder.dueStep !== dueStep) return;
      if (random.chance(0.3)) return void (await put(reminder, 'unchanged'));
      change(reminder);
      await put(reminder, 'changed');
    });
  }

  const planCorrection = (reminder: Reminder): void =>
    plan(reminder.dueStep + 1 + random.below(DETECTION_STEPS_MAX), async () => {
      reminder.url = RIGHT_URL;
      reminder.isRetried = random.chance(0.5);
      if (!reminder.isRetried) reminder.dueStep = pickLaterStep();
      const filter = { task_id: await put(reminder, 'changed') };
      if (!reminder.isRetried) return;
      // If the target was down, the run may not have failed yet. Its next attempt then uses the corrected URL.
      const response = await served.request('POST', '/v1/dead-letters/retry', { json: { filter } });
      counts.retried += Number(jsonBodyOf(response).done);
    });

  /**
   * Simulates a startup of the shop: some reminders have changed since the last one, and sometimes the node was killed.
   */
  async function start(): Promise<void> {
    if (random.chance(0.2)) await served.loseLeader();
    const all = [...shop.values()];
    const changed = new Set(
      all.filter(({ received, url }) => received === 0 && url === RIGHT_URL && random.chance(0.02)),
    );
    for (const reminder of changed) change(reminder);
    for (let from = 0; from < all.length; from += TASKS_PER_REQUEST) {
      const batch = all.slice(from, from + TASKS_PER_REQUEST);
      const tasks = batch.map((reminder) => ({ key: reminder.key, ...taskOf(reminder) }));
      const { items } = jsonBodyOf(await served.request('POST', '/v1/tasks/bulk', { json: { tasks } }));
      for (const [index, item] of (items as readonly { readonly result: string }[]).entries()) {
        const reminder = batch[index] ?? assert.fail();
        if (item.result !== (changed.has(reminder) ? 'changed' : 'unchanged'))
          violations.push(`at a start: ${JSON.stringify(item)} for ${JSON.stringify(reminder)}`);
      }
    }
    counts.registered += all.length;
  }

  for (let number = 0; number < Number(SHOP_REMINDERS); number += 1)
    plan(1 + random.below(STEPS), async () => {
      const url = random.chance(0.03) ? WRONG_URL : RIGHT_URL;
      const reminder = {
        key: `order ${number}`,
        dueStep: pickLaterStep(),
        text: 1,
        url,
        received: 0,
        isRetried: false,
      };
      shop.set(reminder.key, reminder);
      await put(reminder, 'created');
      (url === WRONG_URL ? planCorrection : planChange)(reminder);
    });
  for (let number = 0; number < Number(SHOP_STARTS); number += 1) plan(1 + random.below(STEPS), start);

  let recoveryStep = 0;
  for (step = 1; plans.size > 0 || [...shop.values()].some(({ received }) => received === 0); step += 1) {
    assert.ok(step < 3 * STEPS, 'some reminders are never sent');
    if (random.chance(0.02)) recoveryStep = step + 1 + random.below(8);
    if (step < recoveryStep) down.add(step);
    // The backlog is sent soon after the target recovers.
    if (!plans.has(step) && !due.has(step) && step > recoveryStep + 1) continue;
    await served.clock.jump(timeOf(step) - BEFORE_MS - served.clock.nowMs());
    for (const act of plans.get(step) ?? []) await act();
    plans.delete(step);
    await served.clock.advance(timeOf(step) + AFTER_MS - served.clock.nowMs());
  }
  t.diagnostic(JSON.stringify(counts));
  assert.equal(violations.length, 0, `${violations.length} are wrong, such as\n${violations.slice(0, 10).join('\n')}`);
  assert.deepEqual(served.cluster.failures, []);
  await served.stop();
});
