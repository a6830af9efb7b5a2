import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NOTIFICATION_TAG } from '../../../src/tasks/notifications/notification-tag.ts';
import {
  buildBacklogNotification,
  buildOutageNotification,
} from '../../../src/tasks/notifications/outage-notification.ts';
import type { Outage, TargetRecovery } from '../../../src/tasks/retries/outage.ts';

const SINCE_MS = Date.UTC(2027, 0, 5, 0, 48, 10);
const BILLING: Outage = { target: 'https://api.example/billing/*', sinceMs: SINCE_MS, reason: '502' };
const RECOVERY: TargetRecovery = {
  ...{ ...BILLING, backAtMs: SINCE_MS + 462_000 },
  ...{ delivered: 329, tookMs: 4_120, waiting: 0 },
};
const NOTIFY_URL = 'https://example.com/told';
const at = (nowMs: number, isChat = false) => ({ url: NOTIFY_URL, format: isChat ? 'chat' : 'json', nowMs }) as const;
const bodyOf = ({ callback }: { readonly callback: { readonly body: string | null } }) =>
  JSON.parse(callback.body ?? '');

test('one outage notification lists down and recovered targets, as text and as JSON', () => {
  const nowMs = SINCE_MS + 470_000;
  const down = { target: 'http://mail.example:8080', sinceMs: SINCE_MS + 440_000, reason: 'connect_refused' };
  const notification = buildOutageNotification({ down: [down], back: [RECOVERY] }, at(nowMs));
  const { tags, callback, schedule, onFailure } = notification;
  assert.deepEqual(
    [tags, callback.url, callback.method, onFailure],
    [[NOTIFICATION_TAG], NOTIFY_URL, 'POST', { url: null }],
  );
  assert.ok(schedule.kind === 'once' && schedule.atMs === nowMs);
  const text = [
    'mail.example:8080 has been down since 00:55 UTC (connect_refused)',
    'api.example/billing/* recovered after 7 min 42 s; 329 runs delivered in 4 s',
  ].join('\n');
  assert.deepEqual(bodyOf(notification), {
    type: 'targets.changed',
    occurred_at: '2027-01-05T00:56:00.000Z',
    text,
    down: [{ target: 'http://mail.example:8080', since: '2027-01-05T00:55:30.000Z', reason: 'connect_refused' }],
    back: [
      {
        ...{ target: 'https://api.example/billing/*', since: '2027-01-05T00:48:10.000Z', reason: '502' },
        ...{ back_at: '2027-01-05T00:55:52.000Z', delivered: 329, took: '4120ms', waiting: 0 },
      },
    ],
  });
  assert.deepEqual(bodyOf(buildOutageNotification({ down: [down], back: [RECOVERY] }, at(nowMs, true))), {
    text: `${text.replace('.example/', '.\u200bexample/')}\nTime: 2027-01-05 00:56:00.000 UTC`,
  });
});

test('a recovery notification reports the delivered runs and those that are still waiting', () => {
  const recoveryText = (changes: Partial<TargetRecovery>): string =>
    bodyOf(buildOutageNotification({ down: [], back: [{ ...RECOVERY, ...changes }] }, at(SINCE_MS))).text.split(
      ' recovered ',
    )[1];
  assert.equal(recoveryText({ delivered: 0 }), 'after 7 min 42 s');
  assert.equal(recoveryText({ delivered: 1, tookMs: 20 }), 'after 7 min 42 s; 1 run delivered in 1 s');
  assert.equal(recoveryText({ waiting: 12 }), 'after 7 min 42 s; 329 runs delivered in 4 s, 12 still waiting');
  assert.equal(recoveryText({ delivered: 0, backAtMs: SINCE_MS + 3 * 3_600_000 }), 'after 3 h');
  assert.equal(recoveryText({ delivered: 0, backAtMs: SINCE_MS + 49.5 * 3_600_000 }), 'after 2 d 1 h');
});

test('an outage notification for 1,000 targets is truncated', () => {
  const down = Array.from({ length: 1_000 }, (_, one) => ({ ...BILLING, target: `https://${one}.example` }));
  const { text, down: listed } = bodyOf(buildOutageNotification({ down, back: [] }, at(SINCE_MS)));
  assert.equal(listed.length, 100);
  assert.deepEqual([text.split('\n').length, text.split('\n').at(-1)], [6, '995 more down']);
});

test('a backlog notification summarizes the waiting runs and uses the task’s notification settings', () => {
  const nowMs = SINCE_MS + 86_400_000;
  const backlog = { target: BILLING, waiting: 12, oldestDueAtMs: nowMs - 3_600_000 };
  const receiver = { url: NOTIFY_URL, headers: { 'x-a': '1' }, signature: 's' };
  const notification = buildBacklogNotification(backlog, receiver, { tags: ['billing'] }, nowMs);
  assert.deepEqual(
    [notification.tags, notification.callback.headers, notification.signature],
    [[NOTIFICATION_TAG, 'billing'], { 'x-a': '1' }, 's'],
  );
  const silent = 'for api.example/billing/*, which has been down since 2027-01-05 00:48 UTC (502)';
  assert.deepEqual(bodyOf(notification), {
    type: 'execution.waiting',
    occurred_at: '2027-01-06T00:48:10.000Z',
    text: `12 runs have waited up to 1 h ${silent}`,
    ...{ target: 'https://api.example/billing/*', since: '2027-01-05T00:48:10.000Z', reason: '502' },
    ...{ waiting: 12, oldest_scheduled_at: '2027-01-05T23:48:10.000Z' },
  });
  const chat = buildBacklogNotification(
    { ...backlog, waiting: 1 },
    { url: NOTIFY_URL, format: 'chat' },
    { tags: [] },
    nowMs,
  );
  assert.deepEqual(bodyOf(chat), {
    text: `1 run has waited 1 h ${silent.replace('.', '.\u200b')}\nTime: 2027-01-06 00:48:10.000 UTC`,
  });
});

test('an outage alert links to the targets if the node advertises a URL, and JSON stays the same', () => {
  const build = (url: string, dashboardUrl: string | null) =>
    bodyOf(buildOutageNotification({ down: [BILLING], back: [] }, { url, nowMs: SINCE_MS }, dashboardUrl));
  const { text } = build('mailto:ops@example.com', null);
  assert.match(text, /xcron target list$/);
  assert.equal(
    build('mailto:ops@example.com', 'https://example.com/cron/').text,
    `${text}\n\nShow the targets: https://example.com/cron/#/targets`,
  );
  assert.deepEqual(build(NOTIFY_URL, 'https://example.com'), build(NOTIFY_URL, null));
});
