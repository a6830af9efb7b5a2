import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ok } from '../../../../src/lib/base/result.ts';
import { formatSecretReference } from '../../../../src/tasks/callbacks/redact-secrets.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from './sender-fixture.ts';
import { startHttpTarget } from './test-servers.ts';

const SECRETS: Readonly<Record<string, string>> = { token: '12/t0k-en', path: 'api/webhooks/12/t0k-en' };

/**
 * Starts a rate-limited mock of Discord, to which every host name resolves. The default API version is 6, versions
 * before 8 state the pause in milliseconds, and discordapp.com lacks version 10 (discord/discord-api-docs,
 * developers/reference.mdx and developers/change-log.mdx). Cloudflare always states seconds.
 */
async function startDiscord(t: TestContext, pauseMs: number, refuser: 'discord' | 'cloudflare' = 'discord') {
  const target = await startHttpTarget(t, ({ url = '', headers }, response) => {
    const version = Number(/^\/api\/v(\d+)\//.exec(url)?.[1] ?? 6);
    if (version >= 10 && headers.host?.includes('discordapp.com')) return void response.writeHead(400).end();
    const pause = version < 8 && refuser === 'discord' ? pauseMs : pauseMs / 1_000;
    response.writeHead(429, { 'retry-after': Math.ceil(pause) });
    response.end(refuser === 'discord' ? JSON.stringify({ retry_after: pause, global: false }) : 'error code: 1015');
  });
  const sender = createTestSender(t, {
    lookup: (_name, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]),
    secrets: { read: (name) => ok([SECRETS[name] ?? '']) },
  });
  return async (host: string, path: string) => {
    const outcome = await sendAndWait(sender, createCallbackRequest(`http://${host}:${target.port}${path}`));
    assert.ok(outcome.kind === 'response', JSON.stringify(outcome));
    return { path: target.received.at(-1)?.path, retryAfterMs: outcome.retryAfterMs };
  };
}

for (const [refuser, pauseMs, retryAfterMs] of [
  ['discord', 1_740, 2_000],
  ['discord', 43_323, 44_000],
  ['cloudflare', 3_600_000, 3_600_000],
] as const)
  test(`a Discord webhook is retried after the ${pauseMs} ms that ${refuser} asks for`, async (t) => {
    const send = await startDiscord(t, pauseMs, refuser);
    for (const host of ['discord.com', 'Discord.com.', 'ptb.discord.com', 'discordapp.com', 'canary.discordapp.com'])
      for (const [path, suffix] of [
        ['/api/webhooks/12/t0k-en', ''],
        ['/api/webhooks/12/t0k-en', '/slack'],
        ['/api/webhooks/12/t0k-en', '?wait=true&thread_id=7'],
        ['/api/v6/webhooks/12/t0k-en', ''],
        ['/api/v7/webhooks/12/t0k-en', '/github'],
        [`/api/webhooks/${formatSecretReference('token')}`, '/slack'],
        [`/${formatSecretReference('path')}`, ''],
      ] as const)
        assert.deepEqual(
          await send(host, path + suffix),
          { path: `/api/v9/webhooks/12/t0k-en${suffix}`, retryAfterMs },
          host + path,
        );
  });

test('a newer API version, another route and another host keep their path', async (t) => {
  const send = await startDiscord(t, 2_000);
  for (const [host, path] of [
    ['discord.com', '/api/v8/webhooks/12/t0k-en'],
    ['discord.com', '/api/v10/webhooks/12/t0k-en'],
    ['discord.com', '/api/channels/12/messages?next=/api/webhooks/12'],
    ['shop.example', '/api/webhooks/12/t0k-en'],
    ['notdiscord.com', '/api/webhooks/12/t0k-en'],
    ['discord.com.example', '/api/webhooks/12/t0k-en'],
  ] as const)
    assert.equal((await send(host, path)).path, path);
});
