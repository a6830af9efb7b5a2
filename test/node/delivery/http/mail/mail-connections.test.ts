import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Clock, systemClock } from '../../../../../src/lib/base/clock.ts';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import type { MailSettings, SmtpRelay } from '../../../../../src/node/delivery/http/mail/mail-settings.ts';
import { createProbeRequest } from '../../../../../src/node/delivery/http/probe-request.ts';
import { createSender } from '../../../../../src/node/delivery/http/sender.ts';
import { createCallbackGuard } from '../../../../../src/node/delivery/validate-callback.ts';
import type { CallbackRequest } from '../../../../../src/node/rpc/callback-request.ts';
import { type MockRelayOptions, startMockRelay } from '../../../../harness/mock-relay.ts';
import { createSelfSigned } from '../self-signed.ts';
import { writeCertificateFile } from '../test-servers.ts';

const certificate = createSelfSigned('localhost');
const otherCertificate = createSelfSigned('other.example');
const LOGIN = { login: 'user:pass:word' };

interface Setup extends MockRelayOptions {
  readonly tls?: SmtpRelay['tls'];
  readonly settings?: Partial<MailSettings> | null;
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
  const defaults = { login: null, from: 'xcron@example.com', allow: ['example.com'], ownUrls: [] };
  const sender = createSender({
    clock,
    guard: createCallbackGuard({ allowLoopback: false, allow: [], deny: [], ownAddresses: () => [] }).guard,
    userAgent: 'test',
    environment: isTrusted ? { SSL_CERT_FILE: writeCertificateFile(t, certificate.cert, otherCertificate.cert) } : {},
    mail: settings && { ...defaults, relay: { hostname: 'localhost', port: relay.port, tls }, ...settings },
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
  'a busy relay': [replying({ CONNECT: '421 busy' }), /^mail_deferred: 421 busy$/],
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
