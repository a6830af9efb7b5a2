import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildDiscordMessage, buildSlackMessage } from '../../src/tasks/notifications/chat-message.ts';
import {
  buildBacklogNotification,
  buildOutageNotification,
} from '../../src/tasks/notifications/outage-notification.ts';

test('a Slack message cannot contain a mention or a disguised link', () => {
  for (const [text, expected] of [
    ['<!channel> <@U1> &lt;', '&lt;!channel&gt; &lt;@\u200bU1&gt; &amp;lt;'],
    ['<https://a.example|log>', '&lt;https://a.example|log&gt;'],
    ['@channel _@here_ x.@all', '@\u200bchannel _@\u200bhere_ x.@\u200ball'],
    ['[log](https://a.example)', '[log]\u200b(https://a.example)'],
    ['ops@a.example @ 7', 'ops@a.example @ 7'],
  ] as const)
    assert.deepEqual(buildSlackMessage(text), { text: expected });
});

test('a Discord message escapes Markdown', () => {
  for (const [text, content] of [
    ['**a** _b_ ||c|| `d` ~~e~~ \\', '\\*\\*a\\*\\* \\_b\\_ \\|\\|c\\|\\| \\`d\\` \\~\\~e\\~\\~ \\\\'],
    ['[log](https://a.example/a_b) <@1>', '\\[log\\](https\\://a.example/a\\_b) \\<\\@1\\>'],
    ['# a\n - b\n1. c\n> d :fire:', '\\# a\n \\- b\n1\\. c\n\\> d \\:fire:'],
    ['close-books failed: 1.5 s at 00:48', 'close-books failed: 1.5 s at 00:48'],
  ] as const)
    assert.deepEqual(buildDiscordMessage(text), { content, allowed_mentions: { parse: [] } });
});

test('a Discord message is cut at 2,000 characters, between escapes and code points', () => {
  assert.equal(buildDiscordMessage('a'.repeat(2_000)).content, 'a'.repeat(2_000));
  assert.equal(buildDiscordMessage('a'.repeat(2_001)).content, `${'a'.repeat(1_999)}…`);
  assert.equal(buildDiscordMessage('*'.repeat(1_500)).content, `${'\\*'.repeat(999)}…`);
  assert.equal(buildDiscordMessage('😀'.repeat(1_500)).content, `${'😀'.repeat(999)}…`);
});

test('outage and backlog notifications are escaped too', () => {
  const target = { target: 'https://a.example/@here/a&b', sinceMs: 0, reason: '502' };
  const url = 'https://chat.example/';
  for (const [format, expected] of [
    ['chat', '/@\u200bhere/a&amp;b'],
    ['discord', '/\\@here/a&b'],
  ] as const) {
    for (const { callback } of [
      buildOutageNotification({ down: [target], back: [] }, { url, format, nowMs: 1 }),
      buildBacklogNotification({ target, waiting: 1, oldestDueAtMs: 0 }, { url, format }, { tags: [] }, 1),
    ]) {
      const { text, content } = JSON.parse(callback.body ?? '');
      assert.ok((text ?? content).includes(expected), callback.body ?? '');
    }
  }
});
