import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NOTIFICATION_FORMATS, type NotificationFormat } from '../../../src/tasks/notifications/format-names.ts';
import { draft, responseOutcome } from '../scenario.ts';
import { CHAT, GroupScenario } from './group-scenario.ts';

const RUNBOOK = 'https://wiki.shop.example/run_books/billing';

function alertOf(
  format: NotificationFormat,
  description: string,
  url = 'https://shop.example/cron',
  count = 1,
): string {
  const given = new GroupScenario();
  for (let at = 0; at < count; at += 1) {
    const callback = { ...draft().callback, url };
    const id = given.start({ name: 'sync', description, callback, onFailure: { ...CHAT, format } });
    given.commit(given.decideEnd(id, { ...responseOutcome(400), excerpt: `${RUNBOOK}/other` }));
  }
  const body = given.bodies.at(-1);
  return JSON.stringify(body.text ?? body);
}

for (const format of NOTIFICATION_FORMATS.filter((one) => one !== 'teams'))
  test(`${format} keeps a description's link, but not the callback's, the response's or a disguised one`, () => {
    const alert = alertOf(format, `${RUNBOOK} or https://shop.example/other @all [a](${RUNBOOK})`);
    assert.ok(alert.includes(`${RUNBOOK} or`), alert);
    for (const part of ['https://shop', `${RUNBOOK}/other`, ' @all', '[a](']) assert.ok(!alert.includes(part), part);
  });

test("only the callback's host is interrupted, however it is written", () => {
  for (const text of ['/var/www/shop.example/cron.php', 'https://shop.example:8443/a', 'wiki.shop.example/a'])
    assert.ok(alertOf('chat', text).includes(text), text);
  for (const [text, url] of [
    ['shop.example/cron'],
    ['https://www.shop.example/cron'],
    ['https://shop.example./cron', 'https://shop.example./cron'],
    ['HTTP://ops:pw@SHOP.example:80/a'],
    ['见shop.example/a'],
    ['_shop.example/a_'],
    [`${RUNBOOK},https://shop.example.`],
    ['https://bücher.example/a', 'https://xn--bcher-kva.example/'],
    ['http://[2001:db8::1]:81/a', 'http://[2001:db8::1]:81/'],
    ['http://my_app:81/a', 'http://my_app:81/'],
  ])
    assert.ok(!alertOf('chat', text, url).includes(text), text);
});

test('a summary keeps the link of its latest task', () => {
  assert.ok(alertOf('telegram', RUNBOOK, undefined, 8).includes(`The latest: Task sync (${RUNBOOK}`));
});
