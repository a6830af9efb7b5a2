import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { connectOperator, type OperatorClient } from '../api/admin/nats-harness.ts';
import { runCliInProcess, spawnCli } from '../cli/cli-harness.ts';
import { createTask, readJson, YEARLY_TASK } from '../harness/client.ts';
import type { NatsCluster } from '../harness/nats-cluster.ts';
import { until } from '../harness/wait.ts';

/** Tests of the event stream of a cluster of real processes, read from any node through the CLI and over NATS. */

let cluster: NatsCluster;
let operator: OperatorClient;
interface StreamedEvent {
  readonly id: string;
  readonly kind: string;
  readonly task_id?: string;
}

const parseEvents = (text: string): readonly StreamedEvent[] =>
  text
    .split('\n')
    .filter((line) => line.startsWith('{') && line.endsWith('}'))
    .map((line) => JSON.parse(line) as StreamedEvent);

async function fetchMemberUrls(nodeId: string): Promise<readonly (string | null)[]> {
  const { value } = await readJson<{ readonly members: readonly { readonly http_url: string | null }[] }>(
    `${cluster.node(nodeId).url}/v1/cluster`,
  );
  return value.members.map(({ http_url }) => http_url);
}

/** Returns the number of created tasks, once all the nodes agree on it. */
async function agreedCreatedCount(nodeIds: readonly string[]): Promise<number> {
  let counts: readonly number[] = [];
  await until(
    async () => {
      const urls = nodeIds.map((nodeId) => `${cluster.node(nodeId).url}/v1/stats`);
      const responses = await Promise.all(
        urls.map((url) => readJson<{ readonly total: { readonly created: number } }>(url)),
      );
      counts = responses.map(({ value }) => value.total.created);
      return counts.every((count) => count === counts[0]);
    },
    () => `they count ${counts.join(', ')}`,
  );
  return counts[0] ?? 0;
}

export function eventStreamTests(getCluster: () => NatsCluster): void {
  before(async () => {
    cluster = getCluster();
    operator = await connectOperator(cluster.nats);
  });
  after(() => operator.connection.close());

  test('xcron events neither loses nor repeats events when it fails over between followers, and NATS gets each event once', async (t) => {
    const published: StreamedEvent[] = [];
    const subscription = operator.connection.subscribe('xcron.demo.events.>', {
      callback: (_error, message) => void published.push(message.json<StreamedEvent>()),
    });
    await operator.connection.flush();
    const leader = await cluster.leader();
    const createdBefore = await agreedCreatedCount(['n1', 'n2', 'n3']);
    const [subscribedNode = '', other = ''] = ['n1', 'n2', 'n3'].filter((nodeId) => nodeId !== leader);
    // Waits until the client can learn the URLs of the other nodes, which it needs when this one stops.
    await until(
      async () => (await fetchMemberUrls(subscribedNode)).every((url) => url !== null),
      async () => JSON.stringify(await fetchMemberUrls(subscribedNode)),
    );
    const subscriber = spawnCli(t, [
      'events',
      '--kind',
      'TaskCreated',
      '--json',
      '--server',
      cluster.node(subscribedNode).url,
    ]);
    const receivedEvents = (): readonly StreamedEvent[] => parseEvents(subscriber.out());
    const created: string[] = [];
    const create = async (nodeId: string): Promise<void> => {
      const { taskId } = await createTask(cluster.node(nodeId).url, YEARLY_TASK);
      created.push(taskId);
    };
    // The client subscribes to new events only, so it does not see events from before it connected.
    await until(
      async () => {
        await create(leader);
        return receivedEvents().length > 0;
      },
      () => subscriber.err(),
    );
    const first = created.indexOf(receivedEvents()[0]?.task_id ?? '');
    for (const nodeId of [leader, subscribedNode, other]) await create(nodeId);
    await until(
      () => receivedEvents().length === created.length - first,
      () => subscriber.out(),
    );
    await cluster.kill(subscribedNode, 'SIGTERM');
    // Later tests need all three nodes, even if this one fails.
    t.after(() => cluster.start(subscribedNode, ['--nats-events']));
    for (const nodeId of [other, leader, other]) await create(nodeId);
    await until(
      () => receivedEvents().length >= created.length - first,
      () => subscriber.out() + subscriber.err(),
    );
    assert.deepEqual(
      receivedEvents().map(({ task_id }) => task_id),
      created.slice(first),
    );
    assert.match(subscriber.err(), /resuming at http/);

    // Only the leader publishes, so each event arrives at most once. An event may be missing after a leader change. The
    // ids are the same as in the feed.
    await until(
      async () => {
        await create(other);
        return published.filter(({ kind }) => kind === 'TaskCreated').length >= 5;
      },
      () => JSON.stringify(published.map(({ kind }) => kind)),
    );
    await until(
      () => receivedEvents().length === created.length - first,
      () => subscriber.out(),
    );
    const ids = published.filter(
      ({ kind, task_id }) => kind === 'TaskCreated' && created.indexOf(task_id ?? '') >= first,
    );
    assert.deepEqual(
      ids.map(({ id }) => id),
      receivedEvents()
        .map(({ id }) => id)
        .filter((id) => ids.some((one) => one.id === id)),
    );
    subscription.unsubscribe();

    assert.equal((await agreedCreatedCount([leader, other])) - createdBefore, created.length);
    subscriber.kill('SIGINT');
    assert.equal((await subscriber.exited).code, 0);
  });

  test('xcron events reports invalid options and unreachable servers with the matching exit code', async (t) => {
    const server = cluster.node(await cluster.leader()).url;
    for (const [args, code, expectedError] of [
      [['--kind', 'Nothing', '--server', server], 1, /The kinds are TaskCreated/],
      [['--after', 'nonsense', '--server', server], 1, /was not issued by this API/],
      [['--server', 'http://127.0.0.1:9'], 3, /no node is reachable/],
      [['--after', 'x', '--oldest'], 2, /pass only one of them/],
    ] as const) {
      const result = await runCliInProcess(['events', ...args]);
      assert.equal(result.code, code, result.err);
      assert.match(result.err, expectedError);
    }
    const oldest = spawnCli(t, ['events', '--oldest', '--server', server]);
    await oldest.waitForOutput('out', /^\S+Z {2}TaskCreated {9}\d+ {2}next_at=\S+$/m);
    await oldest
      .waitForOutput('out', /^- {23} {2}TermStarted {9}- {19}term=\d+$/m)
      .catch(() => assert.fail(oldest.out()));
  });
}
