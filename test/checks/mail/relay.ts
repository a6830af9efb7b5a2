import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { captureChildOutput } from '../../harness/node-process.ts';
import { reservePort } from '../../harness/ports.ts';
import { waitFor } from '../../harness/wait.ts';
import { createAuthority } from '../../node/delivery/http/self-signed.ts';

interface Mail {
  readonly recipients: readonly string[];
  readonly headers: Readonly<Record<string, string>> & { readonly Subject: string };
  readonly text: string;
}

export interface Relay {
  /** The flags and the environment with which a node uses the relay. */
  readonly flags: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  output(): string;
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Waits for a mail, and checks what all mails have in common. */
  read(recipient: string, text: RegExp): Promise<Mail>;
}

/** Another Python on PATH would not find Debian's packages. */
const PYTHON = '/usr/bin/python3';
const SENDER = 'xcron@example.com';

/** With `providerUrl`, the relay accepts only XOAUTH2. The provider serves `/token` and `/verify`. */
export async function startRelay(t: TestContext, folder: string, providerUrl?: string): Promise<Relay> {
  const write = (name: string, content: string): string => {
    writeFileSync(join(folder, name), content, { mode: 0o600 });
    return join(folder, name);
  };
  const port = await reservePort();
  const login = providerUrl ? `${providerUrl}/verify` : `${SENDER}:p@ss:%20${randomUUID()}`;
  const authority = createAuthority('mail');
  const { key, cert } = authority.issue('localhost');
  const args = ['-u', join(import.meta.dirname, 'relay.py'), `${port}`, write('relay.pem', `${key}\n${cert}`), login];
  let child: ReturnType<typeof captureChildOutput>;
  const listMails = (): readonly Mail[] => (child.output().match(/^\{.*\n/gm) ?? []).map((line) => JSON.parse(line));
  const entry = `[oauth2.mail]\ntoken_url = "${providerUrl}/token"\nclient_id = "xcron"\nclient_secret_file = "secret"`;
  if (providerUrl) write('secret', randomUUID());
  const loginFlags = providerUrl
    ? ['--smtp-oauth', 'mail', '--callback-credentials', write('credentials.toml', entry)]
    : ['--smtp-login-file', write('login', `${login}\n`)];
  const relay: Relay = {
    flags: [
      ...['--smtp-url', `smtp://localhost:${port}`, ...loginFlags],
      ...['--mail-from', SENDER, '--mail-allow', 'example.com'],
    ],
    environment: { NODE_EXTRA_CA_CERTS: write('ca.pem', authority.cert) },
    output: () => child.output(),
    async start() {
      child = captureChildOutput(spawn(PYTHON, args));
      await waitFor(() => child.output().includes('listening'), child.output);
    },
    async stop() {
      child.process.kill('SIGKILL');
      await child.ended;
    },
    async read(recipient, text) {
      const mail = await waitFor(
        () => listMails().find((one) => one.recipients.includes(recipient) && text.test(one.text)),
        () => `no mail to ${recipient} matches ${text}:\n${child.output()}`,
      );
      const headers = Object.entries(mail.headers).map(([name, value]) => `${name}: ${value}\n`);
      if (process.env.TEST_MAILS)
        appendFileSync(process.env.TEST_MAILS, `=== ${t.name}\n${headers.join('')}\n${mail.text}\n`);
      assert.ok(mail.headers.From?.includes(SENDER));
      assert.equal(mail.headers['Auto-Submitted'], 'auto-generated');
      assert.match(mail.headers['Content-Type'] ?? '', /^text\/plain/);
      assert.match(mail.headers['Message-ID'] ?? '', /^<\S+@\S+>$/);
      return mail;
    },
  };
  t.after(relay.stop);
  await relay.start();
  return relay;
}
