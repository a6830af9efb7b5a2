import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { type NatsServer, startNatsServer } from '../../../ops/tools/nats-server.ts';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { SchedulerNode } from '../../../src/node/api.ts';
import type { PeeringOptions } from '../../../src/node/startup/start-node.ts';
import type { NodeId } from '../../../src/raft/types.ts';
import { checkStore } from '../../../src/store/repair/store-check.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { by, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { collectFailures } from '../../support/ignored-events.ts';

/**
 * In these tests, both the state and the latest snapshot of one member are corrupt. The member fetches the state from
 * another member and keeps its identity.
 */
const NAMES = ['n1', 'n2', 'n3'] as const;
type Name = (typeof NAMES)[number];
const callback = { url: 'http://127.0.0.1:9/', method: 'POST', headers: {}, body: null } as const;

describe('state transfer to a member with no intact copy of its state', () => {
  const root = mkdtempSync(join(tmpdir(), 'xcron-fetched-'));
  const failures: Error[] = [];
  const nodes = new Map<Name, SchedulerNode>();
  const fetched: Name[] = [];
  let nats: NatsServer;
  let cluster = 0;
  let first: TaskId;

  const directoryOf = (name: Name): string => join(root, `${cluster}`, name);

  async function start(name: Name): Promise<SchedulerNode> {
    const peering: PeeringOptions = {
      cluster: `demo${cluster}`,
      access: { servers: [nats.url], credential: { kind: 'none' }, tls: null },
      secret: null,
      peers: [...NAMES] as string[] as NodeId[],
      wants: 'found',
      events: {
        connected: () => {},
        disconnected: () => {},
        refused: () => {},
        permitted: () => {},
        dropped: () => {},
        failed: (error) => failures.push(error),
      },
    };
    const events = { ...collectFailures(failures), fetchingState: () => fetched.push(name) };
    const node = await startReadyNode(directoryOf(name), failures, undefined, { nodeId: name, peering, events });
    nodes.set(name, node);
    return node;
  }
  const nodeOf = (name: Name): SchedulerNode => nodes.get(name) ?? assert.fail(`${name} does not run`);
  async function stop(name: Name): Promise<void> {
    await nodeOf(name).stop();
    nodes.delete(name);
  }
  /** Corrupts every occurrence of a text in the state and its snapshot. */
  function corrupt(name: Name, needle: string): void {
    const { state, snapshot } = groupPaths(directoryOf(name));
    for (const file of [state, snapshot]) {
      const text = readFileSync(file, 'latin1');
      assert.ok(text.includes(needle), `${file} does not contain ${needle}`);
      writeFileSync(file, text.replaceAll(needle, needle.toUpperCase()), 'latin1');
    }
  }
  async function listTaskNames(node: SchedulerNode): Promise<readonly (string | null)[]> {
    const listed = await node.read('tasks', { filter: {}, after: null, limit: 100 });
    return listed.ok ? listed.value.map(({ definition }) => definition.name) : [];
  }

  before(async () => {
    nats = await startNatsServer();
  });
  beforeEach(async () => {
    cluster += 1;
    fetched.length = 0;
    await Promise.all(NAMES.map(start));
    first = await createTaskOn(nodeOf('n1'), { name: 'first', schedule: NEVER_DUE, callback });
    await until(
      async () => (await listTaskNames(nodeOf('n2'))).length === 1,
      () => 'the task did not come to n2',
    );
    assert.equal(await nodeOf('n2').compactLog(), null);
  });
  afterEach(async () => {
    await Promise.all([...nodes.keys()].map(stop));
  });
  after(async () => {
    await nats.kill('SIGKILL');
    removeOwn(root);
  });

  test('a member that cannot open its state file fetches the state from the only remaining peer, and the two elect a leader', async () => {
    const before = nodeOf('n2').status().members;
    await stop('n2');
    await createTaskOn(nodeOf('n1'), { name: 'second', schedule: NEVER_DUE, callback });
    await until(
      async () => (await listTaskNames(nodeOf('n3'))).length === 2,
      () => 'the task did not come to n3',
    );
    await stop('n1');
    corrupt('n2', 'SQLite format'.slice(1));
    const node = await start('n2');
    assert.deepEqual(fetched, ['n2']);
    assert.deepEqual(await listTaskNames(node), ['first', 'second']);
    assert.deepEqual(
      node.status().members.map(({ nodeId, instance, kind }) => ({ nodeId, instance, kind })),
      before.map(({ nodeId, instance, kind }) => ({ nodeId, instance, kind })),
    );
    await stop('n2');
    assert.equal(checkStore(directoryOf('n2')).kind, 'whole');
    assert.deepEqual(failures, []);
  });

  /** Corrupts a task while n2 is stopped. The node starts, and detects the corruption only when it needs the task. */
  async function restartCorrupted(): Promise<SchedulerNode> {
    await stop('n2');
    corrupt('n2', callback.url);
    return start('n2');
  }
  async function assertRecovered(node: SchedulerNode): Promise<void> {
    await until(
      async () => {
        const read = await node.read('task', first);
        return read.ok && read.value?.state === 'paused' && read.value.definition.callback.url === callback.url;
      },
      () => JSON.stringify(node.health()),
    );
    const later = await createTaskOn(node, { name: 'later', schedule: NEVER_DUE, callback });
    assert.ok((await node.read('task', later)).ok);
    assert.deepEqual(fetched, ['n2']);
    assert.deepEqual(node.health(), { state: 'serving', ready: true, reason: null });
    await stop('n2');
    assert.equal(checkStore(directoryOf('n2')).kind, 'whole');
    assert.deepEqual(failures, []);
  }
  const pause = { type: 'PauseTask', version: null } as const;

  test('a follower that hits a corrupt task row while applying an entry fetches the state from a peer and continues', async () => {
    const node = await restartCorrupted();
    const paused = await nodeOf('n1').submit({ ...pause, taskId: first }, by);
    assert.equal(paused.outcome, 'committed', JSON.stringify(paused));
    await assertRecovered(node);
  });

  test('a leader that finds a corrupt task transfers leadership and fetches the state from a peer', async () => {
    const node = await restartCorrupted();
    const leaderId = (): string | null => nodeOf('n1').status().leaderId;
    await until(
      async () => {
        if (leaderId() !== 'n2') await nodeOf('n1').operate({ type: 'transfer-leadership', to: 'n2' }, by, null);
        return leaderId() === 'n2' && node.health().ready;
      },
      () => `${leaderId()} leads`,
    );
    const paused = await nodeOf('n1').submit({ ...pause, taskId: first }, by);
    assert.equal(paused.outcome, 'committed', JSON.stringify(paused));
    assert.notEqual(leaderId(), 'n2');
    await assertRecovered(node);
  });
});
