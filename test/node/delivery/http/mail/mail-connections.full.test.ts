import assert from 'node:assert/strict';
import os from 'node:os';
import { type TestContext, test } from 'node:test';
import { type Clock, systemClock } from '../../../../../src/lib/base/clock.ts';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import { createSender } from '../../../../../src/node/delivery/http/http-sender.ts';
import type { MailSettings, SmtpRelay } from '../../../../../src/node/delivery/http/mail/mail-settings.ts';
import { createProbeRequest } from '../../../../../src/node/delivery/http/probe-request.ts';
import { createCallbackGuard } from '../../../../../src/node/delivery/validate-callback.ts';
import type { CallbackRequest } from '../../../../../src/node/rpc/callback-request.ts';
import { type MockRelayOptions, startMockRelay } from '../../../../harness/mock-relay.ts';
import { createSelfSigned } from '../self-signed.ts';
import { writeCertificateFile } from '../test-servers.ts';

const certificate = createSelfSigned('localhost');
const otherCertificate = createSelfSigned('other.example');
const LOGIN = { readLogin: () => 'user:pass:word' };

interface Setup extends MockRelayOptions {
  readonly tls?: SmtpRelay['tls'];
  readonly settings?: Partial<MailSettings> | null;
  readonly name?: Pick<SmtpRelay, 'ehlo'>;
  readonly isTrusted?: boolean;
}

/** The sender's timers fire only in `advance`, and its SSRF guard denies the relay's address. */
async function setUp(t: TestContext, { tls = 'off', settings = {}, isTrusted = true, ...options }: Setup = {}) {
  const relay = await startMockRelay(t, options);
  let nowMs = 0;
  const timers = new Map<() => void, number>();
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => nowMs,
    setTimer(delayMs, run) {
      timers.set(run, nowMs + delayMs);
      return { cancel: () => void timers.delete(run) };
    },
  };
  const advance = async (ms: number): Promise<void> => {
    nowMs += ms;
    for (const [run, atMs] of [...timers]) if (atMs <= nowMs && timers.delete(run)) run();
    await new Promise<void>((resolve) => clock.nextTurn(resolve));
  };
  const defaults = { readLogin: () => null, from: 'xcron@example.com', allow: ['example.com'], ownUrls: [] };
  const sender = createSender({
    clock,
    guard: createCallbackGuard({ allowLoopback: false, allow: [], deny: [], ownAddresses: () => [] }).guard,
    userAgent: 'test',
    environment: isTrusted ? { SSL_CERT_FILE: writeCertificateFile(t, certificate.cert, otherCertificate.cert) } : {},
    mail: settings && {
      ...defaults,
      relay: { hostname: 'localhost', port: relay.port, tls, ...options.name },
      ...settings,
    },
  });
  const request = {
    ...createProbeRequest('mailto:a@example.com,b@example.com', 'key', 0, 30_000),
    executionId: '7-1',
    body: JSON.stringify({ subject: 'report\r\nBcc: c@example.com', text: 'one\n.\ntwo' }),
  };
  const send = async (changes: Partial<CallbackRequest> = {}, maySend = true): Promise<string> => {
    const { promise, resolve } = Promise.withResolvers<CallbackOutcome>();
    sender.send({ ...request, ...changes }, () => maySend, resolve);
    const outcome = await promise;
    if (outcome.kind === 'error') return `${outcome.error}: ${outcome.detail}`;
    return outcome.kind === 'response' ? `sent: ${outcome.excerpt}` : outcome.kind;
  };
  const probe = () => new Promise((resolve) => sender.connect('smtp://relay', resolve));
  return { relay, sender, send, probe, advance };
}

const replying = (replies: Readonly<Record<string, string>>): Setup => ({
  reply: (command) => Object.entries(replies).find(([prefix]) => command.startsWith(prefix))?.[1],
});

for (const tls of ['starttls', 'implicit'] as const)
  test(`sends plain text with a login and a private CA, and needs no signing secret: ${tls}`, async (t) => {
    const { relay, send } = await setUp(t, { tls, certificate, startsWithTls: tls === 'implicit', settings: LOGIN });
    assert.equal(await send({ signature: 'missing' }), 'sent: 250 queued');
    assert.ok(relay.commands.includes(`AUTH PLAIN ${btoa('\0user\0pass:word')}`));
    const lines = relay.messages.join().split('\r\n');
    const expected = [
      'Subject: report Bcc: c@example.com',
      'Message-ID: <7-1@example.com>',
      'Auto-Submitted: auto-generated',
      '..',
      'two',
    ];
    for (const line of expected) assert.ok(lines.includes(line), line);
  });

const UNSAFE: Readonly<Record<string, readonly [Setup, RegExp]>> = {
  'no STARTTLS': [{}, /^mail_deferred: the relay refused STARTTLS.*502/],
  'no EHLO': [replying({ EHLO: '500 unknown' }), /^mail_deferred: 500/],
  'an unknown CA': [{ certificate, isTrusted: false }, /^mail_deferred: .*NODE_EXTRA_CA_CERTS/],
  'the certificate of another host': [{ certificate: otherCertificate }, /^mail_deferred: .*does not match/],
  'no implicit TLS': [{ tls: 'implicit' }, /^mail_deferred: .*use smtp:\/\//],
};
for (const [name, [setup, expected]] of Object.entries(UNSAFE))
  test(`sends no password to a relay with ${name}`, async (t) => {
    const { relay, send } = await setUp(t, { tls: 'starttls', settings: LOGIN, ...setup });
    assert.match(await send(), expected);
    assert.doesNotMatch(relay.commands.join(), /AUTH|MAIL/);
  });

const OUTCOMES: Readonly<Record<string, readonly [Setup, RegExp]>> = {
  'a busy relay': [replying({ CONNECT: '421 busy' }), /^connect_failed: .*421 busy$/],
  'a refused session': [replying({ CONNECT: '554 no service' }), /^connect_failed: .*554/],
  'a refused greeting': [replying({ EHLO: '421 later' }), /^connect_failed: .*421/],
  'an unknown CA without a login': [{ tls: 'starttls', certificate, isTrusted: false }, /tls=off.*restart them$/],
  'another name without a login': [{ tls: 'starttls', certificate: otherCertificate }, /tls=off.*other\.example$/],
  'a relay that shuts down': [replying({ RCPT: '421 closing' }), /^mail_deferred: .*421 closing$/],
  'a deferred message': [replying({ '.': '451 later' }), /^mail_deferred: 451 later$/],
  'a rejected message': [replying({ '.': '554 spam' }), /^mail_rejected: 554 spam$/],
  'one rejected recipient': [
    replying({ 'RCPT TO:<b': '550 no' }),
    /^mail_rejected: the other recipients .* not b@example.com: 550 no$/,
  ],
  'one deferred recipient': [replying({ 'RCPT TO:<b': '450 full' }), /^mail_deferred: .*450 full$/],
  'mixed refusals': [replying({ 'RCPT TO:<a': '450 full', RCPT: '550 no' }), /^mail_deferred: .*450.*550/],
  'a long reply': [replying({ MAIL: `550 ${'x'.repeat(5_000)}` }), /^mail_rejected: 550 x{252}$/],
  'an endless reply': [replying({ MAIL: '250-x\r\n'.repeat(10_000) }), /^mail_deferred: .*exceeds maximum/],
  'a node without a relay': [{ settings: null }, /^connect_failed: .*--smtp-url/],
  'a node that allows less': [{ settings: { allow: ['A@example.com'] } }, /^mail_deferred: mail to b@.*--mail-allow/],
  "the node's own URL": [{ settings: { allow: [], ownUrls: ['mailto:a@example.com,b@example.com'] } }, /^sent/],
  'a missing login': [
    { reply: (line) => (line.startsWith('MAIL') ? '530 Authentication required' : undefined) },
    /mail_deferred.*--smtp-login-file.*530/,
  ],
  'a refused login that the relay repeats': [
    {
      tls: 'starttls',
      certificate,
      settings: LOGIN,
      reply: (line) => (line.startsWith('AUTH') ? `535 ${line} pass:word` : undefined),
    },
    /^mail_deferred: .*--smtp-login-file\): 535 AUTH PLAIN \(not shown\) \(not shown\)$/,
  ],
};
for (const [name, [setup, expected]] of Object.entries(OUTCOMES))
  test(`reports the outcome for ${name}`, async (t) => {
    const { send } = await setUp(t, setup);
    assert.match(await send(), expected);
  });

test('sends nothing without the send lease, or if the text is not a string', async (t) => {
  const { relay, send } = await setUp(t);
  assert.equal(await send({}, false), 'withheld');
  assert.match(await send({ body: '{"subject":"a","text":{}}' }), /^mail_rejected/);
  assert.doesNotMatch(relay.commands.join(), /MAIL/);
});

test('a stopped relay is a connect error, and fails the probe', async (t) => {
  const { relay, send, probe } = await setUp(t);
  assert.equal(await probe(), true);
  relay.server.close();
  assert.match(await send(), /^connect_refused.*--smtp-url/);
  assert.equal(await probe(), false);
});

test('a slow relay gets the whole timeout, and is then disconnected', async (t) => {
  const hanging = Promise.withResolvers<void>();
  const reply = (command: string) => (command.startsWith('AUTH') ? (hanging.resolve() ?? null) : undefined);
  const { relay, sender, send, advance } = await setUp(t, { tls: 'starttls', certificate, settings: LOGIN, reply });
  const outcome = send();
  await hanging.promise;
  const closed = [...relay.sockets].map((socket) => new Promise((resolve) => socket.once('close', resolve)));
  await advance(29_000);
  assert.equal(sender.stateOf?.('key'), 'waiting');
  await advance(1_000);
  assert.match(await outcome, /^mail_deferred: the relay did not reply within 30000 ms/);
  await Promise.all(closed);
});

test('a hanging relay takes only two slots', async (t) => {
  const { sender, send } = await setUp(t, { reply: () => null });
  const keys = ['a', 'b', 'c', 'd'];
  const outcomes = keys.map((key) => send({ key, url: `mailto:${key}@example.com` }));
  assert.partialDeepStrictEqual(sender.counts, { sending: 2, waiting: 2 });
  for (const key of keys) sender.cancel(key);
  assert.deepEqual(new Set(await Promise.all(outcomes)), new Set(['withheld']));
});

test('greets with the configured name, a qualified host name, or the domain of the sender', async (t) => {
  const hostname = t.mock.method(os, 'hostname');
  for (const [host, name, expected] of [
    ['xcron-0', {}, 'example.com'],
    ['n1.example.org', {}, 'n1.example.org'],
    ['n1.example.org', { ehlo: 'out.example.net' }, 'out.example.net'],
  ] as const) {
    hostname.mock.mockImplementation(() => host);
    const { relay, send } = await setUp(t, { name });
    await send();
    assert.equal(relay.commands[1], `EHLO ${expected}`);
  }
});

test('retries only the recipients that lack the mail', async (t) => {
  let refused = /<b|^\.$/;
  const { relay, send } = await setUp(t, { reply: (line) => (refused.test(line) ? '452 full' : undefined) });
  const listTried = async (executionId = '7-1'): Promise<string | undefined> => {
    await send({ executionId, url: 'mailto:A@Example.com,b@example.com,c@example.com' });
    return relay.commands
      .splice(0)
      .join()
      .match(/(?<=TO:<)./g)
      ?.join('');
  };
  assert.equal(await listTried(), 'Abc');
  refused = /<[bc]/;
  assert.equal(await listTried(), 'Abc', 'the message itself was deferred');
  assert.equal(await listTried(), 'bc');
  assert.equal(await listTried('8-1'), 'Abc');
  refused = /<c/;
  assert.equal(await listTried(), 'bc');
  refused = /^$/;
  assert.equal(await listTried(), 'c');
  assert.equal(relay.messages.at(-1), relay.messages[0]);
});

for (const [command, timeoutMs, code] of [
  ['CONNECT', 30_000, 'connect_timeout'],
  ['DATA', 30_000, 'mail_deferred'],
  ['.', 630_000, 'mail_deferred'],
] as const)
  test(`waits ${timeoutMs} ms for the reply to "${command}"`, async (t) => {
    const hanging = Promise.withResolvers<void>();
    const { send, advance } = await setUp(t, {
      reply: (line) => (line === command ? (hanging.resolve() ?? null) : undefined),
    });
    const outcome = send();
    await hanging.promise;
    await advance(0);
    await advance(timeoutMs - 1);
    assert.equal(await Promise.race([outcome, 'open']), 'open');
    await advance(1);
    assert.match(await outcome, new RegExp(`^${code}: .*within ${timeoutMs} ms`));
  });

for (const tls of ['off', 'implicit'] as const)
  test(`a connection that closes before the greeting is a connect error: ${tls}`, async (t) => {
    const { relay, send } = await setUp(t, { tls, reply: () => null });
    for (const close of ['end', 'resetAndDestroy'] as const) {
      relay.server.once('connection', (socket) => socket[close]());
      assert.match(await send(), /^connect_(failed|refused)/);
    }
  });

test('a busy or silent relay fails the probe, and a wrong certificate is left to the mail', async (t) => {
  assert.equal(await (await setUp(t, replying({ CONNECT: '421 busy' }))).probe(), false);
  assert.equal(await (await setUp(t, { tls: 'starttls', certificate: otherCertificate })).probe(), true);
  const hanging = Promise.withResolvers<void>();
  const { probe, advance } = await setUp(t, {
    reply: (line) => (line === 'CONNECT' ? undefined : (hanging.resolve() ?? null)),
  });
  const outcome = probe();
  await hanging.promise;
  await advance(30_000);
  assert.equal(await outcome, false);
});
