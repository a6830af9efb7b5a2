import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildDiscordMessage } from '../../../src/tasks/notifications/chat-message.ts';
import { FailureGroups } from '../../../src/tasks/notifications/failure-groups.ts';
import { FAILURE_GROUPS_MAX, FAILURE_SUMMARY_DELAY_MS } from '../../../src/tasks/notifications/group-summary.ts';
import { NOTIFICATION_TAG } from '../../../src/tasks/notifications/notification-tag.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { responseOutcome, type Scenario } from '../scenario.ts';
import { CHAT, GroupScenario, jobOf } from './group-scenario.ts';

const FIRST = 'Task shop:mail has failed: TypeError: broken';
const summaryOf = (count: number): string =>
  `${count} jobs of type shop:mail have failed since 2027-01-01 00:00 UTC. The latest: TypeError: broken`;

test('100 failures in one entry create one message and one delayed summary, even if results are repeated', () => {
  const given = new GroupScenario();
  const ids = Array.from({ length: 100 }, () => given.start({ tags: ['customer'] }));
  given.commit(...ids.flatMap((id, at) => (at < 2 ? [id] : [id, id])).map((id) => given.decideFailure(id)));
  assert.deepEqual(given.texts, [FIRST, summaryOf(100)]);
  assert.deepEqual(
    given.notifications.map(({ nextAtMs, definition }) => [nextAtMs, definition.tags]),
    [
      [given.nowMs, [NOTIFICATION_TAG, 'customer']],
      [given.nowMs + FAILURE_SUMMARY_DELAY_MS, [NOTIFICATION_TAG]],
    ],
  );
});

test('namespaces, recipients, job types and error types have separate groups', () => {
  const given = new GroupScenario().fail().fail({}, 'RangeError').fail(jobOf('invoice')).fail({ namespace: 'other' });
  given.fail({ onFailure: { ...CHAT, url: `${CHAT.url}/2` } }).fail({ onFailure: { ...CHAT, headers: { to: 'b' } } });
  assert.equal(given.texts.filter((text) => text.startsWith('Task ')).length, 6);
});

test('JSON notifications contain the error, and are not grouped', () => {
  const json = { onFailure: { url: CHAT.url } };
  const errors = new GroupScenario()
    .fail(json)
    .fail(json)
    .fail(json)
    .bodies.map(({ error }) => error);
  assert.deepEqual(errors, Array(3).fill({ type: 'TypeError', message: 'broken' }));
});

test('100 schedules that throw one error create five messages and a summary, with their keys', () => {
  const given = new GroupScenario();
  const ids = Array.from({ length: 100 }, (_, customer) => {
    given.create({ ...jobOf('mail'), key: `shop:mail:${customer}`, schedule: '* * * * *', onFailure: CHAT });
    return given.taskId;
  });
  for (const id of ids) {
    given.taskId = id;
    assert.ok(given.at(given.task.nextAtMs ?? assert.fail()).claim());
  }
  given.commit(...ids.map((id) => given.decideFailure(id)));
  assert.deepEqual([given.texts[0], given.texts.length], [FIRST.replace('mail', 'mail:0'), 6]);
  assert.match(given.texts[5], /^95 more task failures.*- shop:mail:5: failed/s);
});

test('a rejected failure of an overlapping run does not use up the first message of its error', () => {
  const given = new GroupScenario();
  const id = given.start({ schedule: '* * * * *', overlap: 'allow' });
  assert.ok(given.after(60_000).claim());
  assert.deepEqual(given.commit(given.decideFailure(id, 'RangeError'), given.decideFailure(id, 'TypeError', 2)), [
    true,
    false,
  ]);
  assert.equal(given.fail().texts[1], FIRST);
});

test('60 recoveries create one message and a summary, and on_success is never grouped', () => {
  const given = new GroupScenario();
  const fields = { onFailure: { ...CHAT, recovered: true }, onSuccess: CHAT };
  const ids = Array.from({ length: 60 }, () => {
    const { taskId } = given.fail(fields);
    assert.equal(given.when({ type: 'RetryRun', run: 1, version: null }), null);
    assert.ok(given.claimAttempt(1));
    return taskId;
  });
  given.commit(...ids.map((id) => given.decideEnd(id, responseOutcome(200))));
  const others = given.texts.filter((text) => text !== 'Task shop:mail has succeeded');
  const recovered = [
    'Task shop:mail has recovered',
    '60 jobs of type shop:mail have recovered since 2027-01-01 00:00 UTC',
  ];
  assert.deepEqual([others, given.texts.length], [[FIRST, summaryOf(60), ...recovered], 64]);
});

test('a line of xcron cron names its file and line in every message, however often it fails and recovers', () => {
  const given = new GroupScenario();
  const onFailure = { ...CHAT, recovered: true };
  given.create({ ...jobOf('mail'), key: 'shop:mail', description: 'crontab:3', schedule: '* * * * *', onFailure });
  for (const [at, status] of [400, 200, 400, 200].entries()) {
    assert.ok(given.after(60_000).claim());
    given.commit(given.decideEnd(given.taskId, responseOutcome(status), at + 1));
  }
  const pair = ['has failed: the target responded with 400: no', 'has recovered'];
  assert.deepEqual(
    given.texts,
    [...pair, ...pair].map((text) => `Task shop:mail (crontab:3) ${text}`),
  );
});

test('continuing failures send only summaries, and a quiet period ends the group', () => {
  const given = new GroupScenario().fail().fail().after(FAILURE_SUMMARY_DELAY_MS).fail().fail();
  given.after(2 * FAILURE_SUMMARY_DELAY_MS).fail();
  assert.deepEqual(given.texts, [FIRST, summaryOf(2), summaryOf(4), FIRST]);
});

test('a failure is decided again if its summary was claimed or cancelled first', () => {
  for (const remove of [
    (given: Scenario) => assert.ok(given.claim(FAILURE_SUMMARY_DELAY_MS)),
    (given: Scenario) => assert.equal(given.when({ type: 'CancelTask', version: null }), null),
  ]) {
    const given = new GroupScenario().fail().fail();
    const id = given.start();
    const decision = given.decideFailure(id);
    given.taskId = given.notifications[1]?.taskId ?? assert.fail();
    remove(given);
    assert.deepEqual([given.commit(decision), given.commit(given.decideFailure(id))], [[false], [true]]);
    assert.deepEqual(given.texts, [FIRST, summaryOf(2), summaryOf(3)]);
  }
});

test('a rejected failure is not counted, and does not use up the first message', () => {
  const given = new GroupScenario();
  const decision = given.decideFailure(given.start());
  given.when({ type: 'CancelTask', version: null });
  assert.deepEqual(given.commit(decision), [false]);
  assert.deepEqual(given.fail().fail().texts, [FIRST, summaryOf(2)]);
});

test('a new leader repeats the first message, and the pending summary remains', () => {
  const given = new GroupScenario().fail().fail().fail();
  given.groups.clear();
  assert.deepEqual(given.fail().texts, [FIRST, summaryOf(3), FIRST]);
});

test('the number of groups is limited', () => {
  const groups = new FailureGroups();
  const end = { type: 'ExecutionFailed', taskId: '1' as TaskId, run: 1 };
  const add = (key: number) => groups.add(String(key), end, 0, () => '2' as TaskId);
  for (let key = 0; key <= FAILURE_GROUPS_MAX; key += 1) add(key);
  assert.deepEqual([add(1)?.isNew, add(0)], [true, null]);
});

test('messages link to the failed runs, and a long error does not displace the link', () => {
  const given = new GroupScenario();
  given.dashboardUrl = 'https://xcron.example/a_b';
  const link = 'https://xcron.example/a_b/#/failed?target=xcron%3A%2F%2Fshop&job=mail';
  const suffix = `\n<${link.replace('&', '&amp;')}|Show the runs>`;
  assert.deepEqual(given.fail().fail().texts, [FIRST + suffix, summaryOf(2) + suffix]);
  assert.equal(
    given.fail({ onFailure: { ...CHAT, format: 'discord' } }).bodies[2].content,
    `${FIRST}\nTime: 2027-01-01 00:00:00.003 UTC\n<${link}>`,
  );
  const { content } = buildDiscordMessage({ text: '*'.repeat(3_000), atMs: 0, link: { url: link } });
  assert.ok(content.length <= 2_000 && content.endsWith(`UTC\n<${link}>`));
});
