import assert from 'node:assert/strict';
import dns, { type LookupAddress } from 'node:dns';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { MemberId } from '../../src/raft/types.ts';
import type { NatsConnectionConfig } from '../../src/transport/nats-access.ts';
import { probeServer } from '../../src/transport/server-probe.ts';
import { batchOf, recordTransport, transportContract } from '../contract/transport.ts';
import { until } from '../harness/wait.ts';
import { openNatsNetwork, waitUntilConnected } from './nats-network.ts';

const N1 = 'n1/i-n1' as MemberId;
const N2 = 'n2/i-n2' as MemberId;

let directory: string;
before(() => {
  directory = mkdtempSync(join(tmpdir(), 'xcron-nats-as-found-'));
});
after(() => removeOwn(directory));

function writeConfig(text: string): readonly string[] {
  const file = join(directory, 'nats.conf');
  writeFileSync(file, text);
  return ['-c', file];
}

transportContract('NATS with a max_payload of 1 KiB', async () => {
  const server = await startNatsServer({ flags: writeConfig('max_payload: 1KB') });
  const network = await openNatsNetwork(server);
  return {
    join: (nodeId, instance) => network.join(nodeId, { instance, secret: 'of sixteen or more' }),
    async close() {
      await network.close();
      await server.kill('SIGKILL');
      assert.deepEqual(
        network.events.filter((event) => !event.endsWith(' connected')),
        [],
      );
    },
  };
});

test('the transport adapts when max_payload is lowered on a running server', async () => {
  const server = await startNatsServer({ flags: writeConfig('max_payload: 1MB') });
  const network = await openNatsNetwork(server);
  const first = await network.join('n1');
  const second = recordTransport(await network.join('n2'), N2);
  const large = batchOf([], ['x'.repeat(100_000)]);
  try {
    writeConfig('max_payload: 64KB');
    process.kill(server.pid, 'SIGHUP');
    await until(
      () => {
        first.send(N2, large);
        return first.counts().messageBytesMax === 65_536;
      },
      () => network.events.join('\n'),
    );
    const before = second.batches.length;
    await until(
      () => {
        first.send(N2, large);
        return second.batches.length > before;
      },
      () => network.events.join('\n'),
    );
  } finally {
    await network.close();
    await server.kill('SIGKILL');
  }
});

describe('NATS permissions that change at run time', () => {
  const PUBLISH = { n1: 'xcron.demo.raft.0.*.n1', n2: 'xcron.demo.raft.0.*.n2' };
  const SUBSCRIBE = ['xcron.demo.raft.0.n2.*', 'xcron.demo.raft.0.all.*', 'xcron.demo.bulk.0.n2.*'];
  const permissionsConfig = (publish: readonly string[], subscribe: readonly string[]): string =>
    `authorization { users: [
      { user: n1, password: p }
      { user: n2, password: p, permissions: { publish: ${JSON.stringify(publish)}, subscribe: ${JSON.stringify(subscribe)} } }
    ] }`;
  const access = (server: NatsServer, user: string): { readonly access: NatsConnectionConfig } => ({
    access: { servers: [server.url], credential: { kind: 'user', user, password: 'p' }, tls: null },
  });

  test('the transport reports denied subjects and recovers once they are permitted, also after a revocation', async () => {
    const server = await startNatsServer({ flags: writeConfig(permissionsConfig([PUBLISH.n2], SUBSCRIBE.slice(1))) });
    const reload = (text: string): void => {
      writeConfig(text);
      process.kill(server.pid, 'SIGHUP');
    };
    const network = await openNatsNetwork(server);
    const first = recordTransport(await network.join('n1', access(server, 'n1')), N1);
    const second = recordTransport(network.open('n2', access(server, 'n2')), N2);
    const waitForDelivery = async (): Promise<void> => {
      const before = second.batches.length;
      await until(
        () => {
          first.transport.send(N2, batchOf([], ['hello']));
          return second.batches.length > before && second.transport.connectionProblem() === null;
        },
        () => network.events.join('\n'),
      );
    };
    const waitForProblem = (what: RegExp): Promise<void> =>
      until(
        () => {
          second.transport.send(N1, batchOf([], ['hello']));
          return what.test(second.transport.connectionProblem() ?? '');
        },
        () => `${second.transport.connectionProblem()}\n${network.events.join('\n')}`,
      );
    try {
      await waitForProblem(/does not let this node subscribe to xcron\.demo\.raft\.0\.n2\.\*/);
      reload(permissionsConfig([PUBLISH.n2], SUBSCRIBE));
      await waitForDelivery();
      assert.ok(network.events.includes('n2 permitted: subscription xcron.demo.raft.0.n2.*'));

      reload(permissionsConfig([PUBLISH.n2], SUBSCRIBE.slice(1)));
      await waitForProblem(/subscribe to xcron\.demo\.raft\.0\.n2\.\*/);
      reload(permissionsConfig([PUBLISH.n1], SUBSCRIBE));
      await waitForProblem(/does not let this node publish to xcron\.demo\.raft\.0\.n1\.n2/);
      reload(permissionsConfig([PUBLISH.n2], SUBSCRIBE));
      await waitForDelivery();
    } finally {
      await network.close();
      await server.kill('SIGKILL');
    }
  });
});

describe('a hung NATS server', () => {
  test('a node with a full send buffer fails over from a hung server and closes its sockets', async () => {
    const countSockets = () => process.getActiveResourcesInfo().filter((kind) => kind === 'TCPSocketWrap').length;
    // Other test files share this process, and may have left idle connections.
    const socketsBefore = countSockets();
    const hung = await startNatsServer();
    const other = await startNatsServer();
    const network = await openNatsNetwork(other);
    const servers = [hung, other].map(({ url }) => url.replace('127.0.0.1', 'localhost'));
    const both = { access: { servers, credential: { kind: 'none' }, tls: null } as const };
    const n2 = recordTransport(await network.join('n2'), N2);
    try {
      // The client picks a server at random. Stopping `other` forces it to connect to `hung`.
      process.kill(other.pid, 'SIGSTOP');
      const transport = await network.join('n1', both);
      process.kill(other.pid, 'SIGCONT');
      process.kill(hung.pid, 'SIGSTOP');
      const large = batchOf([], ['x'.repeat(512 * 1_024)]);
      while (transport.counts().lost.unread === 0) transport.send(N2, large);
      await until(
        () => {
          transport.send(N2, batchOf([], ['still here']));
          return n2.batches.length > 0;
        },
        () => network.events.join('\n'),
      );
      await waitUntilConnected(transport);
      // Each connected node has two sockets. The sockets to the hung server must be closed.
      await until(
        () => countSockets() <= socketsBefore + 4,
        () => `${countSockets() - socketsBefore} sockets are open`,
      );
    } finally {
      process.kill(hung.pid, 'SIGCONT');
      await network.close();
      await Promise.all([hung, other].map((server) => server.kill('SIGKILL')));
    }
  });
});

describe('NATS servers addressed by host name', () => {
  type LookupCallback = (error: Error | null, callback?: string | LookupAddress[], family?: number) => void;
  /** Mocks the system resolver: lookups of `silent.test` hang, and all other names resolve to localhost. */
  function mockResolver(t: TestContext, delayMs = 0): { readonly hanging: () => number } {
    let hanging = 0;
    const lookup = (
      hostname: string,
      options: { readonly all?: boolean } | LookupCallback,
      callback?: LookupCallback,
    ): void => {
      const respond = typeof options === 'function' ? options : callback;
      const all = typeof options !== 'function' && options.all === true;
      if (hostname === 'silent.test') hanging += 1;
      else setTimeout(() => respond?.(null, all ? [{ address: '127.0.0.1', family: 4 }] : '127.0.0.1', 4), delayMs);
    };
    t.mock.method(dns, 'lookup', lookup as typeof dns.lookup);
    return { hanging: () => hanging };
  }

  test('a node and its probe connect although every lookup takes five seconds', async (t) => {
    const server = await startNatsServer();
    const network = await openNatsNetwork(server);
    mockResolver(t, 5_000);
    const named = (host: string) => server.url.replace('127.0.0.1', `${host}.test`);
    try {
      const probe = probeServer(new URL(named('probed')), null, false);
      await network.join('n1', {
        access: { servers: ['a', 'b', 'c'].map(named), credential: { kind: 'none' }, tls: null },
      });
      assert.equal((await probe).kind, 'open');
    } finally {
      await network.close();
      await server.kill('SIGKILL');
    }
  });

  test('a server whose DNS lookup hangs is skipped, and all connections share that one lookup', async (t) => {
    const server = await startNatsServer();
    const { hanging } = mockResolver(t);
    const network = await openNatsNetwork(server);
    const named = (host: string) => server.url.replace('127.0.0.1', host);
    const access = (...hosts: string[]) => ({
      access: { servers: hosts.map(named), credential: { kind: 'none' }, tls: null } as const,
    });
    try {
      await network.join('n1', access('silent.test', 'known.test'));
      const unresolved = network.open('n2', access('silent.test'));
      await until(
        () => /silent\.test:\d+: it does not respond/.test(unresolved.connectionProblem() ?? ''),
        () => `${unresolved.connectionProblem()}`,
      );
      assert.ok(hanging() <= 1, `${hanging()} lookups hang`);
    } finally {
      await network.close();
      await server.kill('SIGKILL');
    }
  });
});
