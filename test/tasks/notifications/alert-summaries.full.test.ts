import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRandom } from '../../../src/sim/random.ts';
import { FAILURE_SUMMARY_DELAY_MS } from '../../../src/tasks/notifications/group-summary.ts';
import { SummaryContent } from '../../../src/tasks/notifications/summary-content.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { draft, responseOutcome } from '../scenario.ts';
import { CHAT, GroupScenario, jobOf } from './group-scenario.ts';

const MAIL = { url: 'mailto:ops@example.com', recovered: true };
const HTTP = { name: null, callback: { ...draft().callback, url: 'https://shop.example/orders/7' }, onFailure: MAIL };

class Schedules extends GroupScenario {
  add(name: string, onFailure: object = MAIL): TaskId {
    this.create({ ...jobOf('sync'), key: `shop:sync:${name}`, schedule: '* * * * * *', misfire: 'all', onFailure });
    return this.taskId;
  }

  /** Decides the end of the open run, or of a new one. */
  decideRun(id: TaskId, status: number) {
    this.taskId = id;
    if (this.task.openRuns.length === 0) assert.ok(this.after(1_000).claim());
    return this.decideEnd(id, responseOutcome(status), this.task.runCount);
  }

  endAll(ids: readonly TaskId[], status: number): void {
    assert.ok(this.commit(...ids.map((id) => this.decideRun(id, status))).every(Boolean));
  }
}

test('a summary names a schedule among one-time work, which it counts by route and job type', () => {
  const given = new Schedules();
  for (let task = 0; task < 40; task += 1) given.fail(HTTP);
  given.fail({ onFailure: MAIL }).endAll([given.add('nightly-backup')], 400);
  assert.deepEqual(given.texts[5].split('\n', 4), [
    '37 more task failures since 2027-01-01 00:00 UTC',
    '- shop:sync:nightly-backup: failing at 00:00:01',
    '- One-time tasks for shop.example/orders/*: 35 failures',
    '- Jobs of type shop:mail: 1 failure',
  ]);
});

test('one summary has the latest state of schedules that fail, recover and fail again', () => {
  const given = new Schedules();
  const ids = [...'abcdef'].map((name) => given.add(name));
  for (const status of [400, 200, 400]) given.endAll(ids, status);
  assert.equal(given.texts.length, 6);
  assert.match(
    given.texts[5],
    /^7 more task failures and 6 recoveries since .*(\n- \S+: failing at .*){6}\nThe latest/,
  );
});

test('a summary that cannot name every schedule names the failing ones first, and links to the list', () => {
  const given = new Schedules();
  given.dashboardUrl = 'https://xcron.example';
  const ids = Array.from({ length: 30 }, (_, at) => given.add(`s${at}`));
  given.endAll(ids, 400);
  given.endAll(ids.slice(0, -1), 200);
  assert.match(given.texts[5], /Not every schedule.*\n- shop:sync:s29: failing.*#\/tasks\?state=failing/s);
});

test('a summary that a service cuts names the list', () => {
  const given = new Schedules();
  given.endAll(
    Array.from({ length: 25 }, (_, at) => given.add(`${'x'.repeat(90)}${at}`, { ...CHAT, format: 'wecom' })),
    400,
  );
  assert.match(given.bodies[5].text.content, /xcron task list.*…/s);
});

/** Fails six tasks, which leaves an open summary in every format that has summaries. */
function startStorm(fields: object): Schedules {
  const given = new Schedules();
  for (let task = 0; task < 6; task += 1) given.fail(fields);
  return given;
}

for (const format of ['teams', 'chat'] as const) {
  const onFailure = { ...CHAT, format };

  test(`a ${format} summary does not take the alerts of another recipient, or those of the node`, () => {
    for (const other of [
      { onFailure: { ...onFailure, url: `${CHAT.url}/2` } },
      { onFailure: { ...onFailure, format: format === 'chat' ? 'discord' : 'wecom' } },
      { onFailure: { ...onFailure, headers: { to: 'b' } } },
      { onFailure, signature: 'other' },
      { onFailure: null },
    ] as const) {
      const given = startStorm({ onFailure });
      given.common = onFailure;
      assert.equal(given.fail(other).notifications.at(-1)?.nextAtMs, given.nowMs, JSON.stringify(other));
    }
  });

  test(`a ${format} alert is sent at once after a quiet period, or after the clock has stepped back`, () => {
    for (const stepMs of [2 * FAILURE_SUMMARY_DELAY_MS, -FAILURE_SUMMARY_DELAY_MS]) {
      const given = startStorm({ onFailure }).after(stepMs).fail({ onFailure });
      assert.equal(given.notifications.at(-1)?.nextAtMs, given.nowMs, `after ${stepMs} ms`);
    }
  });
}

test('a continuing storm sends one summary every five minutes, and no further single messages', () => {
  const given = startStorm(HTTP);
  for (let round = 1; round <= 3; round += 1) {
    // `fail` takes a millisecond, so the task fails just as the last summary is due.
    const { notifications, nowMs } = given.after(FAILURE_SUMMARY_DELAY_MS - 1).fail(HTTP);
    assert.equal(notifications.length, 6 + round);
    assert.equal(notifications.at(-1)?.nextAtMs, nowMs + FAILURE_SUMMARY_DELAY_MS);
  }
});

test('the signatures of tasks do not multiply the mails to one address', () => {
  assert.equal(startStorm(HTTP).fail({ ...HTTP, signature: 'other' }).notifications.length, 6);
});

test('a repeated result uses up no single message, and counts once in a summary', () => {
  const given = new Schedules();
  for (let task = 0; task < 8; task += 1) {
    const id = given.start(HTTP);
    assert.deepEqual(given.commit(given.decideFailure(id), given.decideFailure(id)), [true, false]);
  }
  assert.match(given.texts[5], /^3 more task failures/);
});

test('the schedules of two jobs, or of two namespaces, do not share a chat summary', () => {
  const given = new Schedules();
  given.common = CHAT;
  const keyed = (key: string) => ({ key, schedule: '* * * * *', onFailure: null });
  const ids = [...Array(6).fill({}), jobOf('invoice'), { namespace: 'other' }].map((fields, at) =>
    given.start({ ...keyed(`k${at}`), ...fields }),
  );
  given.endAll(ids, 400);
  assert.equal(given.notifications.length, 8);
});

test('a summary tracks 200 schedules, of which recoveries can take only half', () => {
  const content = new SummaryContent();
  const add = (kind: 'failure' | 'recovery', at: number) => {
    const event = { kind, scheduleId: String(at) as TaskId, name: `s${at}`, atMs: 0 };
    content.add(event);
    return content.toLines(event);
  };
  for (let at = 0; at < 200; at += 1) add('recovery', at);
  for (let at = 200; at < 300; at += 1) {
    assert.equal(add('failure', at).schedules[0]?.name, `s${at}`);
    add('recovery', at);
  }
  const { schedules, hasMoreSchedules, counts } = add('failure', 300);
  assert.deepEqual([schedules[0]?.name, schedules.length, hasMoreSchedules, counts.failure], ['s0', 20, true, 101]);
});

for (const recipient of [MAIL, { ...CHAT, recovered: true }])
  randomizedTest(
    `by their stated times, messages to ${recipient.url} never leave a failing schedule as recovered`,
    () => {
      for (const seed of seedsOfSuite(10, 200)) simulate(seed, recipient);
    },
  );

/** Results are repeated, outdated or lost, leaders change, and messages are sent early, late and out of order. */
function simulate(seed: number, onFailure: object): void {
  const random = createRandom(seed, 'summaries');
  const given = new Schedules();
  const ids = Array.from({ length: 1 + random.below(15) }, (_, at) => given.add(`s${at}`, onFailure));
  const inFlight = [];
  const decide = () => inFlight.push(given.decideRun(random.pick(ids), random.pick([200, 400])));
  const apply = () => given.commit(...inFlight.splice(0, 1 + random.below(4)));
  const failOnce = () => inFlight.push(given.decideFailure(given.start({ ...jobOf('sync'), onFailure })));
  function elect(): void {
    given.commit(...inFlight.splice(0).slice(0, random.below(3)));
    given.groups.clear();
  }
  function sendEarly(): void {
    given.taskId = given.notifications.at(-1)?.taskId ?? ids[0];
    if (given.notifications.length > 0) given.claim(FAILURE_SUMMARY_DELAY_MS);
  }
  const faults = [
    elect,
    sendEarly,
    () => inFlight.pop(),
    () => given.after(random.below(2 * FAILURE_SUMMARY_DELAY_MS)),
  ];
  for (let step = 0; step < 200; step += 1) {
    given.after(1);
    random.pick(random.chance(0.06) ? faults : [decide, decide, decide, decide, apply, apply, failOnce])();
    const timeOf = (text: string): string => /^Time: .*/m.exec(text)[0];
    const inbox = given.bodies.map(({ text }) => text).reverse();
    const history = inbox.sort((a, b) => timeOf(a).localeCompare(timeOf(b))).join('\n');
    const told = new Map([...history.matchAll(/:s(\d+)(?::| has) (fail|recover)/g)].map(([, at, is]) => [ids[at], is]));
    for (const id of ids.filter((one) => given.state.task(one).failureTold))
      assert.equal(told.get(id), 'fail', `seed ${seed}, schedule ${ids.indexOf(id)}:\n${history}`);
  }
}

test("alerts that an earlier term never committed do not delay the next term's first one", () => {
  const given = new Schedules();
  for (let task = 0; task < 5; task += 1) given.decideFailure(given.start(HTTP));
  given.groups.clear();
  const [alert] = given.fail(HTTP).notifications;
  assert.equal(alert.nextAtMs, given.nowMs);
});
