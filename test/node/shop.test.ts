import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRandom } from '../../src/sim/random.ts';
import { fieldsOf } from '../http/serving.ts';
import { serveCluster } from './served-cluster.ts';

/**
 * A shop sends reminders to its customers. It moves and corrects them, sometimes in the last second, and registers all
 * that it ever had whenever it starts. Every customer gets each reminder once: at the last time that the shop asked for,
 * with the last text.
 *
 * A year of 20,000 reminders and 300 starts takes minutes:
 * `SHOP_REMINDERS=20000 SHOP_STARTS=300 SHOP_DAYS=365 npx node --test test/node/shop.test.ts`
 */
const { SHOP_REMINDERS = '150', SHOP_STARTS = '12', SHOP_DAYS = '12', SHOP_SEED = '3' } = process.env;

/** All reminders are due at full and half hours, and the clock leaps over the time in between. */
const STEP_MS = 1_800_000;
const STEPS_A_DAY = 48;
const STEPS = Number(SHOP_DAYS) * STEPS_A_DAY;
const BEGINS_MS = Date.UTC(2027, 0, 1);
/** The shop acts so long before each half hour, when a node may hold the run already. */
const BEFORE_MS = 400;
const AFTER_MS = 100;
/** A reminder that failed is over a week later. The shop finds out before that. */
const NOTICED_STEPS_MAX = 5 * STEPS_A_DAY;
const TASKS_A_REQUEST = 1_000;
const RIGHT_URL = 'https://shop.example/reminders';
const WRONG_URL = 'https://shop.example/remainders';

/** A reminder as the shop wants it. */
interface Reminder {
  readonly key: string;
  dueStep: number;
  text: number;
  url: string;
  /** How often the customer got it. */
  got: number;
  /** Whether the shop corrected it after its time, and had it tried again. */
  isRetried: boolean;
}

const timeOf = (step: number): number => BEGINS_MS + step * STEP_MS;

const taskOf = ({ dueStep, text, url, key }: Reminder) => ({
  schedule: new Date(timeOf(dueStep)).toISOString(),
  callback: { url, body: { key, text } },
});

test('every customer of a shop gets each reminder once, at the last time and with the last text', async (t) => {
  const random = createRandom(Number(SHOP_SEED), 'shop');
  const at = await serveCluster(['n1'], BEGINS_MS);
  at.cluster.compactFromNowOn();
  const shop = new Map<string, Reminder>();
  const wrong: string[] = [];
  const counts = { created: 0, changed: 0, unchanged: 0, retried: 0, registered: 0 };
  let step = 0;
  /** The steps in which something is due, and those in which the target is away. */
  const [due, away] = [new Set<number>(), new Set<number>()];
  /** What the shop does in each step. */
  const plans = new Map<number, (() => Promise<void>)[]>();
  const plan = (when: number, act: () => Promise<void>): void => {
    plans.set(when, [...(plans.get(when) ?? []), act]);
  };

  /** A node that is killed just after a request sends it again, with the same id. */
  const known = new Set<string>();
  at.cluster.targetsAnswer(({ url, body, scheduledAtMs, executionId }) => {
    if (away.has(step)) return 503;
    if (url === WRONG_URL) return 404;
    if (known.has(executionId)) return 200;
    known.add(executionId);
    const { key, text } = JSON.parse(body ?? '') as { readonly key: string; readonly text: number };
    const reminder = shop.get(key) ?? assert.fail(key);
    reminder.got += 1;
    const lateMs = at.clock.nowMs() - timeOf(reminder.dueStep);
    const isInTime = lateMs >= 0 && (lateMs < AFTER_MS || reminder.isRetried || away.has(reminder.dueStep));
    if (!isInTime || reminder.got > 1 || text !== reminder.text || scheduledAtMs !== timeOf(reminder.dueStep))
      wrong.push(`${lateMs} ms late, text ${text}, for ${scheduledAtMs}: ${JSON.stringify(reminder)}`);
    return 200;
  });

  async function put(reminder: Reminder, expected: 'created' | 'changed' | 'unchanged'): Promise<string> {
    const told = await at.ask('PUT', `/v1/tasks/key:${reminder.key}`, { json: taskOf(reminder) });
    assert.equal(told.headers['xcron-result'], expected, `${JSON.stringify(reminder)}: ${told.text}`);
    counts[expected] += 1;
    return String(fieldsOf(told).id);
  }

  function later(): number {
    const dueStep = step + 1 + random.below(random.pick([3, STEPS_A_DAY, STEPS / 6]));
    due.add(dueStep);
    return dueStep;
  }

  function change(reminder: Reminder): void {
    const { dueStep } = reminder;
    if (random.chance(0.7)) reminder.dueStep = later();
    if (reminder.dueStep === dueStep || random.chance(0.5)) reminder.text += 1;
    planChange(reminder);
  }

  /** Half of them are changed, or registered again, before they have arrived. */
  function planChange(reminder: Reminder): void {
    const { dueStep } = reminder;
    if (random.chance(0.5)) return;
    // Most faults are found just before it is due, and while its target is away.
    const when = random.chance(0.4) ? dueStep + random.below(3) : step + 1 + random.below(dueStep - step);
    plan(Math.max(when, step + 1), async () => {
      if (reminder.got > 0 || reminder.dueStep !== dueStep) return;
      if (random.chance(0.3)) return void (await put(reminder, 'unchanged'));
      change(reminder);
      await put(reminder, 'changed');
    });
  }

  const planCorrection = (reminder: Reminder): void =>
    plan(reminder.dueStep + 1 + random.below(NOTICED_STEPS_MAX), async () => {
      reminder.url = RIGHT_URL;
      reminder.isRetried = random.chance(0.5);
      if (!reminder.isRetried) reminder.dueStep = later();
      const filter = { task_id: await put(reminder, 'changed') };
      if (!reminder.isRetried) return;
      // If the target was away, the run may not have failed yet. Then its next attempt has the right URL.
      const told = await at.ask('POST', '/v1/dead-letters/retry', { json: { filter } });
      counts.retried += Number(fieldsOf(told).done);
    });

  /** Some reminders have changed since the last start, and sometimes the node was killed. */
  async function start(): Promise<void> {
    if (random.chance(0.2)) await at.loseLeader();
    const all = [...shop.values()];
    const changed = new Set(all.filter(({ got, url }) => got === 0 && url === RIGHT_URL && random.chance(0.02)));
    for (const reminder of changed) change(reminder);
    for (let from = 0; from < all.length; from += TASKS_A_REQUEST) {
      const some = all.slice(from, from + TASKS_A_REQUEST);
      const tasks = some.map((reminder) => ({ key: reminder.key, ...taskOf(reminder) }));
      const { items } = fieldsOf(await at.ask('POST', '/v1/tasks/bulk', { json: { tasks } }));
      for (const [place, item] of (items as readonly { readonly result: string }[]).entries()) {
        const reminder = some[place] ?? assert.fail();
        if (item.result !== (changed.has(reminder) ? 'changed' : 'unchanged'))
          wrong.push(`at a start: ${JSON.stringify(item)} for ${JSON.stringify(reminder)}`);
      }
    }
    counts.registered += all.length;
  }

  for (let number = 0; number < Number(SHOP_REMINDERS); number += 1)
    plan(1 + random.below(STEPS), async () => {
      const url = random.chance(0.03) ? WRONG_URL : RIGHT_URL;
      const reminder = { key: `order ${number}`, dueStep: later(), text: 1, url, got: 0, isRetried: false };
      shop.set(reminder.key, reminder);
      await put(reminder, 'created');
      (url === WRONG_URL ? planCorrection : planChange)(reminder);
    });
  for (let number = 0; number < Number(SHOP_STARTS); number += 1) plan(1 + random.below(STEPS), start);

  let backAt = 0;
  for (step = 1; plans.size > 0 || [...shop.values()].some(({ got }) => got === 0); step += 1) {
    assert.ok(step < 3 * STEPS, 'some reminders are never sent');
    if (random.chance(0.02)) backAt = step + 1 + random.below(8);
    if (step < backAt) away.add(step);
    // What has waited is sent soon after the target is back.
    if (!plans.has(step) && !due.has(step) && step > backAt + 1) continue;
    await at.clock.jump(timeOf(step) - BEFORE_MS - at.clock.nowMs());
    for (const act of plans.get(step) ?? []) await act();
    plans.delete(step);
    await at.clock.advance(timeOf(step) + AFTER_MS - at.clock.nowMs());
  }
  t.diagnostic(JSON.stringify(counts));
  assert.equal(wrong.length, 0, `${wrong.length} are wrong, such as\n${wrong.slice(0, 10).join('\n')}`);
  assert.deepEqual(at.cluster.failures, []);
  await at.stop();
});
