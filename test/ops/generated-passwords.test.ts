import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { type Services, servicesOfCompose, servicesOfKubernetes } from '../checks/containers/services.ts';
import { readProjectFile } from '../support/project-files.ts';

/** The example files explain how to generate passwords. A real NATS server must accept every generated password. */
const PASSWORD_COUNT = 3_000;

/** Runs the password command from the file, scaled up to generate many passwords at once. */
function generatePasswords(path: string): readonly string[] {
  const [command = '', bytes = ''] = /openssl rand -hex (\d+)(?: \| tr \S+ \S+)?/.exec(readProjectFile(path)) ?? [];
  assert.notEqual(command, '', `${path} must document how to generate a password`);
  const many = command.replace(`-hex ${bytes}`, `-hex ${Number(bytes) * PASSWORD_COUNT}`);
  const text = execFileSync('sh', ['-c', many], { encoding: 'utf8' }).replace(/\s/g, '');
  return text.match(new RegExp(`.{${Number(bytes) * 2}}`, 'g')) ?? [];
}

async function canAuthenticate(port: number, user: string, pass: string): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  socket.write(`CONNECT ${JSON.stringify({ user, pass, verbose: false })}\r\nPING\r\n`);
  let received = '';
  socket.setEncoding('utf8').on('data', (text: string) => {
    received += text;
    if (/PONG|-ERR/.test(received)) socket.destroy();
  });
  await once(socket, 'close');
  return received.includes('PONG');
}

/** How a file passes the password to a NATS server, and the route URL with which servers connect to each other. */
interface PasswordUsage {
  readonly path: string;
  readonly password: string;
  readonly route: string;
}

/** A placeholder that each generated password replaces. */
const PASSWORD = 'PASSWORD';

function passwordUsageOf(path: string, { all }: Services): PasswordUsage {
  const { environment } = all.find(({ isNode }) => !isNode) ?? assert.fail(`${path} has no NATS server`);
  return { path, password: environment.NATS_PASSWORD ?? '', route: environment.NATS_ROUTE_1 ?? '' };
}

describe('generated NATS passwords', () => {
  const passwords = { apiToken: '', clusterSecret: '', natsPassword: PASSWORD };
  const files: readonly PasswordUsage[] = [
    passwordUsageOf('ops/compose/env.example', servicesOfCompose(passwords)),
    // The Kubernetes guide explains how to generate the secret that ops/kubernetes needs.
    passwordUsageOf('docs/kubernetes.md', servicesOfKubernetes(passwords)),
    { path: 'ops/nats/nats-server.conf', password: PASSWORD, route: `nats://route:${PASSWORD}@a:6222` },
  ];
  for (const { path, password: template, route } of files) {
    test(`NATS accepts every password generated as described in ${path}`, async (t) => {
      const passwords = generatePasswords(path);
      assert.equal(passwords.length, PASSWORD_COUNT);
      const folder = mkdtempSync(join(tmpdir(), 'xcron-passwords-'));
      t.after(() => removeOwn(folder));
      const users = passwords.map((_, at) => `{ user: u${at}, password: $P${at} }`);
      writeFileSync(join(folder, 'nats.conf'), `authorization { users: [\n${users.join('\n')}\n] }\n`);
      const server = await startNatsServer({
        flags: ['-c', join(folder, 'nats.conf')],
        environment: Object.fromEntries(
          passwords.map((password, at) => [`P${at}`, template.replace(PASSWORD, password)]),
        ),
      });
      t.after(() => server.kill('SIGKILL'));
      for (const [at, password] of passwords.entries()) {
        assert.ok(await canAuthenticate(server.port, `u${at}`, password), password);
        assert.equal(new URL(route.replace(PASSWORD, password)).password, password);
      }
      assert.equal(await canAuthenticate(server.port, 'u0', passwords[1] ?? ''), false);
    });
  }
});
