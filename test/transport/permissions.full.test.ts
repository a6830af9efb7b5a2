import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { connect } from 'nats';
import type { NatsServer } from '../../ops/tools/nats-server.ts';
import type { DiscoveryMessage } from '../../src/raft/bootstrap.ts';
import type { InstanceId, MemberId, NodeId } from '../../src/raft/types.ts';
import { parsePermissionViolation } from '../../src/transport/reconnecting-connection.ts';
import { batchOf, type RecordingEndpoint, recordTransport } from '../contract/transport.ts';
import { until } from '../harness/wait.ts';
import { type NatsNetwork, openNatsNetwork, waitUntilConnected } from './nats-network.ts';
import { passwordOf, startShippedServers } from './shipped-servers.ts';

const memberOf = (nodeId: string): MemberId => `${nodeId}/i-${nodeId}` as MemberId;

describe('the shipped NATS server configuration', () => {
  let servers: readonly NatsServer[];
  let network: NatsNetwork;
  before(async () => {
    servers = await startShippedServers();
    network = await openNatsNetwork(servers[0]);
  });
  after(async () => {
    await network.close();
    await Promise.all(servers.map((server) => server.kill('SIGKILL')));
  });

  /** Connects to one of the servers as `user`, with a node id that should belong to that user. */
  async function joinAs(user: string, nodeId: string, at: number): Promise<RecordingEndpoint> {
    const transport = await network.join(nodeId, {
      access: {
        servers: [servers[at]?.url ?? ''],
        credential: { kind: 'user', user, password: passwordOf(user) },
        tls: null,
      },
    });
    return recordTransport(transport, memberOf(nodeId));
  }
  const discovery: DiscoveryMessage = {
    state: 'empty',
    nodeId: 'n1' as NodeId,
    instance: 'i-n1' as InstanceId,
    sees: {},
    wants: 'found',
  };

  test('the shipped NATS permissions allow batches, discovery and probes across servers', async () => {
    const n1 = await joinAs('n1', 'n1', 0);
    const n2 = await joinAs('n2', 'n2', 1);
    const n3 = await joinAs('n3', 'n3', 2);
    // It is unknown when subscriptions have propagated between the servers, so resend until the message arrives.
    const all = [n1, n2, n3];
    await until(
      () => {
        for (const from of all)
          for (const to of all) if (from !== to) from.transport.send(to.self, batchOf([], ['hello']));
        n1.transport.broadcast(discovery);
        return (
          all.every(({ batches }) => new Set(batches.map(({ from }) => from)).size === 2) && n3.discoveries.length > 0
        );
      },
      () => JSON.stringify(all.map(({ batches, discoveries }) => [batches.length, discoveries.length])),
    );
    await n3.transport.close();
    await until(
      () => {
        n1.transport.probe(n3.self, batchOf([]));
        return n1.absent.length > 0;
      },
      () => 'n1 got no absent report for n3, which was on another server',
    );
    assert.deepEqual(
      network.events.filter((event) => event.includes('refused')),
      [],
    );
    await Promise.all(all.map(({ transport }) => transport.close()));
  });

  test('the shipped NATS permissions deny publishing or subscribing as another node', async () => {
    const n2 = await joinAs('n2', 'n2', 0);
    const impostor = recordTransport(
      network.open('n3', {
        access: {
          servers: [servers[0]?.url ?? ''],
          credential: { kind: 'user', user: 'n1', password: passwordOf('n1') },
          tls: null,
        },
      }),
      memberOf('n3'),
    );
    const refused = [
      'subscription xcron.demo.raft.0.n3.*',
      'publish xcron.demo.raft.0.n2.n3',
      'publish xcron.demo.raft.0.all.n3',
    ];
    await until(
      () => {
        impostor.transport.send(n2.self, batchOf([], ['said as n3']));
        impostor.transport.broadcast({ ...discovery, nodeId: 'n3' as NodeId });
        return refused.every((what) => network.events.includes(`n3 refused: ${what}`));
      },
      () => network.events.join('\n'),
    );
    assert.match(
      impostor.transport.connectionProblem() ?? '',
      /does not let this node subscribe to xcron\.demo\.raft\.0\.n3\.\*/,
    );
    const n1 = await joinAs('n1', 'n1', 0);
    n1.transport.send(n2.self, batchOf([], ['said as n1']));
    await until(
      () => n2.batches.length > 0,
      () => 'nothing arrived',
    );
    assert.deepEqual([n2.batches.map(({ batch }) => batch.notes), n2.discoveries], [[['said as n1']], []]);
    await Promise.all([n1, n2, impostor].map(({ transport }) => transport.close()));
  });

  test('the shipped NATS permissions let a node subscribe to its own and shared admin subjects only', async () => {
    const n2 = await connect({ servers: servers[0]?.url ?? '', user: 'n2', pass: passwordOf('n2') });
    const received: string[] = [];
    const refused: string[] = [];
    void (async () => {
      for await (const status of n2.status()) refused.push(parsePermissionViolation(status)?.subject ?? '');
    })();
    const subjects = ['read.status', 'admin.node.n2.drain', 'admin.all.trace', 'admin.node.n1.drain'];
    for (const subject of ['read.status', 'admin.node.n2.*', 'admin.all.*', 'admin.node.n1.*', '>'])
      n2.subscribe(`xcron.demo.ops.${subject}`, {
        callback: (error, message) => void (error === null && received.push(message.subject)),
      });
    await n2.flush();
    const operator = await connect({ servers: servers[0]?.url ?? '', user: 'operator', pass: passwordOf('operator') });
    for (const subject of subjects.toReversed()) operator.publish(`xcron.demo.ops.${subject}`);
    await until(
      () => received.includes('xcron.demo.ops.read.status') && refused.length > 1,
      () => `heard ${received.join(', ')}; refused ${refused.join(', ')}`,
    );
    assert.deepEqual(
      received.toSorted(),
      subjects
        .slice(0, 3)
        .map((subject) => `xcron.demo.ops.${subject}`)
        .toSorted(),
    );
    assert.deepEqual(refused.toSorted(), ['xcron.demo.ops.>', 'xcron.demo.ops.admin.node.n1.*']);
    await Promise.all([n2.close(), operator.close()]);
  });

  test('the shipped NATS permissions let an operator send requests but not Raft messages', async () => {
    const n2 = await joinAs('n2', 'n2', 0);
    const pass = passwordOf('operator');
    const operator = await connect({ servers: servers[0]?.url ?? '', user: 'operator', pass });
    const refused: string[] = [];
    void (async () => {
      for await (const status of operator.status()) refused.push(parsePermissionViolation(status)?.subject ?? '');
    })();
    operator.publish('xcron.demo.raft.0.n2.n1', 'anything');
    operator.publish('xcron.demo.ops.read.status', 'anything');
    await operator.flush();
    await until(
      () => refused.length > 0,
      () => 'nothing was refused',
    );
    assert.deepEqual([refused, n2.transport.counts().receivedMessages], [['xcron.demo.raft.0.n2.n1'], 0]);
    await operator.close();
    await n2.transport.close();
  });

  test('the shipped NATS servers reject a node without a password, and the node reports why', async () => {
    const transport = network.open('n4', {
      access: { servers: [servers[0]?.url ?? ''], credential: { kind: 'none' }, tls: null },
    });
    await until(
      () => network.events.some((event) => /^n4 disconnected: .*authorization violation/.test(event)),
      () => network.events.join('\n'),
    );
    assert.match(transport.connectionProblem() ?? '', /rejects the credentials of this node/);
  });

  test('a node fails over to another NATS server when one crashes', async () => {
    const access = (at: readonly number[]) => ({
      servers: at.map((one) => servers[one]?.url ?? ''),
      credential: { kind: 'user', user: 'n1', password: passwordOf('n1') } as const,
      tls: null,
    });
    const n2 = await joinAs('n2', 'n2', 1);
    const first = await network.join('n1', { access: access([0]) });
    await first.close();
    const transport = await network.join('n1', { access: access([0, 2]) });
    await servers[0]?.kill('SIGKILL');
    await until(
      async () => {
        await waitUntilConnected(transport);
        transport.send(n2.self, batchOf([], ['still here']));
        return n2.batches.length > 0;
      },
      () => network.events.join('\n'),
    );
  });
});
