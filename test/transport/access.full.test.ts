import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { MemberId } from '../../src/raft/types.ts';
import type { NatsConnectionConfig, NatsCredential } from '../../src/transport/nats-access.ts';
import { batchOf, recordTransport } from '../contract/transport.ts';
import { until } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { createOperatorModeConfig, createUserSeed } from './nats-credentials.ts';
import { openNatsNetwork } from './nats-network.ts';

describe('NATS authentication', () => {
  let directory: string;
  before(() => {
    directory = mkdtempSync(join(tmpdir(), 'xcron-nats-access-'));
  });
  after(() => removeOwn(directory));

  let files = 0;
  function file(text: string): string {
    files += 1;
    const path = join(directory, `${files}`);
    writeFileSync(path, text);
    return path;
  }

  /**
   * Starts a server with `flags`, and asserts that two nodes with the `right` access can exchange messages, and that a
   * node with the `wrong` access is rejected with an error that contains no secret (I11).
   */
  async function assertAuthentication(
    flags: readonly string[],
    right: Partial<NatsConnectionConfig>,
    wrong: Partial<NatsConnectionConfig>,
    secrets: readonly string[] = [],
  ): Promise<void> {
    const server = await startNatsServer({ flags });
    const network = await openNatsNetwork(server);
    const url = server.url.replace(
      'nats://127.0.0.1',
      right.tls === undefined ? 'nats://127.0.0.1' : 'tls://localhost',
    );
    const access: NatsConnectionConfig = { servers: [url], credential: { kind: 'none' }, tls: null, ...right };
    try {
      const first = await network.join('n1', { access });
      const second = await network.join('n2', { access });
      const received = recordTransport(second, 'n2/i-n2' as MemberId);
      first.send('n2/i-n2' as MemberId, batchOf([], ['hello']));
      await until(
        () => received.batches.length === 1,
        () => 'nothing arrived',
      );
      const rejected = network.open('n3', { access: { ...access, ...wrong } });
      await until(
        () => network.events.some((event) => event.startsWith('n3 disconnected')),
        () => network.events.join('\n'),
      );
      const output = [
        ...network.events,
        rejected.connectionProblem() ?? assert.fail('the node connected with wrong credentials'),
      ].join('\n');
      for (const secret of secrets) assert.ok(!output.includes(secret), output);
    } finally {
      await network.close();
      await server.kill('SIGKILL');
    }
  }
  const withCredential = (credential: NatsCredential): Partial<NatsConnectionConfig> => ({ credential });

  test('nodes authenticate to NATS with a user and a password that has special characters', () => {
    const password = 'r!ght:p@ss/w%41rd"\\{$}é';
    return assertAuthentication(
      ['--user', 'node', '--pass', password],
      withCredential({ kind: 'user', user: 'node', password }),
      withCredential({ kind: 'user', user: 'node', password: `${password}!` }),
      [password],
    );
  });

  test('nodes authenticate to NATS with a token', () =>
    assertAuthentication(
      ['--auth', 'right-token'],
      withCredential({ kind: 'token', token: 'right-token' }),
      withCredential({ kind: 'token', token: 'wrong-token' }),
      ['right-token', 'wrong-token'],
    ));

  test('nodes authenticate to NATS with an nkey seed', async () => {
    const known = createUserSeed();
    const unknown = createUserSeed();
    await assertAuthentication(
      ['-c', file(`authorization { users: [ { nkey: ${known.publicKey} } ] }`)],
      withCredential({ kind: 'seed', seed: known.seed }),
      withCredential({ kind: 'seed', seed: unknown.seed }),
      [known.seed, unknown.seed],
    );
  });

  test('nodes authenticate to NATS with a credentials file', async () => {
    const known = createOperatorModeConfig();
    const unknown = createOperatorModeConfig();
    await assertAuthentication(
      ['-c', file(known.configuration)],
      withCredential({ kind: 'creds', creds: known.creds }),
      withCredential({ kind: 'creds', creds: unknown.creds }),
    );
  });

  test('with TLS, the node verifies the server’s CA and the server verifies the client certificate', async () => {
    const server = createSelfSigned('localhost');
    const node = createSelfSigned('n1');
    const tls = { ca: server.cert, cert: node.cert, key: node.key };
    const flags = ['--tls', '--tlscert', file(server.cert), '--tlskey', file(server.key)];
    await assertAuthentication(
      [...flags, '--tlsverify', '--tlscacert', file(node.cert)],
      { tls },
      { tls: { ca: server.cert } },
    );
    await assertAuthentication(
      flags,
      { tls: { ca: server.cert } },
      { tls: { ca: createSelfSigned('localhost').cert } },
    );
  });
});
