import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LogDecision } from '../../../src/tasks/log/entry.ts';
import { formatOf } from '../../../src/tasks/notifications/formats.ts';
import { FAILURE_GROUPS_MAX, FAILURE_SUMMARY_DELAY_MS } from '../../../src/tasks/notifications/group-summary.ts';
import { NOTIFICATION_TAG } from '../../../src/tasks/notifications/notification-tag.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { createSeededRandom } from '../../store/log-image.ts';
import { draft, responseOutcome } from '../scenario.ts';
import { CHAT, GroupScenario } from './group-scenario.ts';

const MAIL = { url: 'mailto:ops@example.com' };
const FORMATS = ['teams', 'telegram', 'dingtalk', 'wecom', 'feishu'] as const;
const RECIPIENTS = [MAIL, ...FORMATS.map((format) => ({ ...CHAT, format }))];
const HTTP = { callback: draft().callback, name: '对账', onFailure: MAIL };
const countOf = (text: string): number => Number(/^(\d+) more/.exec(text)?.[1] ?? 1);

test('a mail names the task and the event, and has the response once and a link', () => {
  const rule = 'Status 200, but success_if.json failed: code is not 0';
  for (const [response, cause] of [
    [{ status: 500, excerpt: 'no\r\ndatabase' }, 'the target responded with 500: no database'],
    [
      { status: 400, excerpt: 'x'.repeat(900) },
      `the target responded with 400: ${'x'.repeat(200)} […] ${'x'.repeat(300)}`,
    ],
    [{ status: 400, excerpt: `${'x'.repeat(900)}\n[…]` }, `the target responded with 400: ${'x'.repeat(199)}…`],
    [{ status: 302, excerpt: 'Go to /?token=1' }, 'the target responded with 302'],
    [{ status: 401, excerpt: 'Redirects to https://a.example/?token=1' }, 'the target responded with 401'],
    [{ verdict: 'mismatch', excerpt: `${rule}\n{"code":7}` }, `the response was rejected (${rule}): {"code":7}`],
  ] as const) {
    const given = new GroupScenario();
    given.dashboardUrl = 'https://xcron.example/';
    const id = given.start({ ...HTTP, delivery: 'at_most_once' });
    given.commit(given.decideEnd(id, { ...responseOutcome(200), ...response }));
    const paragraphs = [
      `Task 对账 (127.0.0.1:9000/) has failed: ${cause}\nTime: 2027-01-01 00:00:00.001 UTC`,
      `Due: 2027-01-01 00:00 UTC\nHistory: xcron task history ${id}`,
      `Show the run: https://xcron.example/#/tasks/${id}/runs/1`,
    ];
    assert.deepEqual(given.bodies, [{ subject: '[xcron] Task 对账 has failed', text: paragraphs.join('\n\n') }]);
  }
});

test('line breaks, mentions and markup stay text in each channel', () => {
  const lines = ['@all <at user_id="all">', 'Bcc: <@b> [c](d)'];
  const time = 'Time: 1970-01-01 00:00:00.000 UTC';
  const raw = lines.join('\n');
  const [mail, teams, ...plain] = RECIPIENTS.map((to) =>
    formatOf(to).build({ body: {}, text: raw, subject: raw, atMs: 0 }),
  );
  assert.deepEqual(mail, { subject: `[xcron] ${lines.join(' ')}`, text: `${raw}\n${time}` });
  const body = [`[xcron] ${lines[0]}`, lines[1], time].map((text) => ({
    type: 'RichTextBlock',
    inlines: [{ type: 'TextRun', text }],
  }));
  const content = { type: 'AdaptiveCard', version: '1.2', body, actions: [] };
  assert.deepEqual(teams, {
    type: 'message',
    attachments: [{ contentType: 'application/vnd.microsoft.card.adaptive', content }],
  });
  const text = `[xcron] @\u200ball <\u200bat user_id="all">\nBcc: <\u200b@\u200bb> [c]\u200b(d)\n${time}`;
  const robot = { msgtype: 'text', text: { content: text } };
  assert.deepEqual(plain, [
    { text, link_preview_options: { is_disabled: true } },
    robot,
    robot,
    { msg_type: 'text', content: { text } },
  ]);
});

test("a long text fits each service's limit, and keeps its link", () => {
  const link = { url: 'https://xcron.example/#/failed', label: 'Show the runs' };
  for (const unit of ['a', '账', '😀', '@', '\u0001', 'a\n']) {
    const bodies = FORMATS.map((format) =>
      JSON.stringify(formatOf({ ...CHAT, format }).build({ body: {}, text: unit.repeat(9_000), atMs: 0, link })),
    );
    for (const body of bodies) assert.ok(body.includes(link.url) && Buffer.byteLength(body) < 20_000);
    const [, telegram, , wecom] = bodies.map((body) => JSON.parse(body));
    assert.ok(telegram.text.length <= 4_096 && Buffer.byteLength(wecom.text.content) <= 2_048);
  }
});

test("500 failures in all namespaces send five messages and a summary to the node's URL", () => {
  const given = new GroupScenario();
  given.common = MAIL;
  const ids = Array.from({ length: 500 }, (_, at) => given.start({ ...HTTP, namespace: `n${at}`, onFailure: null }));
  given.commit(...ids.map((id) => given.decideFailure(id)));
  assert.deepEqual(given.texts.map(countOf), [1, 1, 1, 1, 1, 495]);
  assert.equal(given.bodies[5].subject, '[xcron] 495 more task failures since 2027-01-01 00:00 UTC');
  assert.equal(given.texts[5]?.match(/^- One-time tasks for \S+ in namespace/gm)?.length, 20);
  assert.ok(given.notifications.every(({ definition }) => definition.namespace === undefined));
});

test('a storm ends after one more round if a client pauses or cancels its summary', () => {
  for (const type of ['PauseTask', 'CancelTask'] as const) {
    const given = new GroupScenario();
    for (let at = 0; at < 6; at += 1) given.fail(HTTP);
    const { taskId } = given.notifications[5] ?? assert.fail();
    given.taskId = taskId;
    assert.equal(given.when({ type, taskId, version: null }), null);
    const ids = Array.from({ length: 500 }, () => given.start(HTTP));
    for (const isApplied of [false, true])
      assert.deepEqual(new Set(given.commit(...ids.map((id) => given.decideFailure(id)))), new Set([isApplied]));
    assert.deepEqual(given.texts.slice(6).map(countOf), [500]);
  }
});

test('a flood of successes is summarized in each channel, and does not delay a failure', () => {
  for (const to of RECIPIENTS) {
    const given = new GroupScenario();
    for (let run = 0; run < 30; run += 1)
      given.commit(given.decideEnd(given.start({ onSuccess: to }), responseOutcome(200)));
    const { notifications, nowMs } = given.fail({ onFailure: to });
    assert.match(JSON.stringify(given.bodies[5]), /25 more task successes/);
    assert.deepEqual([notifications.length, notifications[6]?.nextAtMs], [7, nowMs]);
  }
});

/** Fails 60 tasks, with repeated results, elections, evictions, clock steps and summaries that are claimed early. */
function simulateStorm(seed: number): GroupScenario {
  const random = createSeededRandom(seed);
  const given = new GroupScenario();
  const open = new Set(
    Array.from({ length: 60 }, (_, at) =>
      given.start({ ...HTTP, name: `t${at}`, namespace: `n${at % 2}`, tags: ['own'] }),
    ),
  );
  const inFlight: { readonly id: TaskId; readonly decision: LogDecision }[] = [];
  const decide = (): void => {
    const id = [...open][random(Math.min(open.size, 8))] ?? assert.fail();
    inFlight.push({ id, decision: given.decideFailure(id) });
  };
  const apply = (): void => {
    for (const { id, decision } of inFlight.splice(0, random(4))) if (given.commit(decision)[0]) open.delete(id);
  };
  const elect = (): void => {
    inFlight.length = random(inFlight.length + 1);
    while (inFlight.length > 0) apply();
    given.groups.clear();
  };
  const evict = (): void => {
    const end = { type: 'ExecutionFailed', taskId: '1' as TaskId, run: 1 };
    for (let key = 0; key < FAILURE_GROUPS_MAX; key += 1)
      given.groups.byRecipient.add(
        `${key}`,
        end,
        { kind: 'failure', scheduleId: null, name: '', atMs: given.nowMs },
        () => end.taskId,
      );
  };
  const claim = (): void => {
    const last = given.notifications.findLast(({ nextAtMs }) => (nextAtMs ?? 0) > given.nowMs);
    if (last === undefined) return;
    given.taskId = last.taskId;
    assert.ok(given.claim(FAILURE_SUMMARY_DELAY_MS));
  };
  const faults = [elect, evict, claim, claim, claim, claim, () => given.after(random(2 * FAILURE_SUMMARY_DELAY_MS))];
  while (open.size > 0) (faults[random(150)] ?? (random(5) < 3 ? decide : apply))();
  return given;
}

test("every failure is in a message or in a summary's count, which only its namespace can read", () => {
  for (let seed = 1; seed <= 40; seed += 1) {
    const { notifications, texts } = simulateStorm(seed);
    for (const namespace of ['n0', 'n1']) {
      const own = texts.filter((_, at) => notifications[at]?.definition.namespace === namespace);
      assert.ok(own.reduce((sum, text) => sum + countOf(text), 0) >= 30, `seed ${seed}`);
      assert.deepEqual(new Set(own.join().match(/namespace \w+/g)), new Set([`namespace ${namespace}`]));
    }
    for (const [at, { version, definition }] of notifications.entries()) {
      // Each applied failure has created or updated its notification once.
      assert.ok(countOf(texts[at] ?? '') >= version, `seed ${seed}`);
      if (!texts[at]?.startsWith('Task')) assert.deepEqual(definition.tags, [NOTIFICATION_TAG]);
    }
    assert.equal(
      notifications.reduce((sum, { version }) => sum + version, 0),
      60,
    );
  }
});
