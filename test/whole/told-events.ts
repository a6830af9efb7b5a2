import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { runCliInProcess, spawnCli } from '../cli/running.ts';
import { connectOperator, type OperatorClient } from '../control/offering.ts';
import { createTask, readJson, YEARLY } from './client.ts';
import type { NatsCluster } from './nats-cluster.ts';
import { until } from './serving.ts';

/** The events of a cluster of real processes, read from any node with the command line, and over NATS. */

let cluster: NatsCluster;
let operator: OperatorClient;
interface Told {
  readonly id: string;
  readonly kind: string;
  readonly task_id?: string;
}

const toldIn = (text: string): readonly Told[] =>
  text
    .split('\n')
    .filter((line) => line.startsWith('{') && line.endsWith('}'))
    .map((line) => JSON.parse(line) as Told);

async function urlsSeenBy(nodeId: string): Promise<readonly (string | null)[]> {
  const { value } = await readJson<{ readonly members: readonly { readonly http_url: string | null }[] }>(
    `${cluster.node(nodeId).url}/v1/cluster`,
  );
  return value.members.map(({ http_url }) => http_url);
}

/** The number of created tasks, once all nodes agree on it. */
async function createdSeenBy(nodeIds: readonly string[]): Promise<number> {
  let counts: readonly number[] = [];
  await until(
    async () => {
      const urls = nodeIds.map((nodeId) => `${cluster.node(nodeId).url}/v1/stats`);
      const told = await Promise.all(
        urls.map((url) => readJson<{ readonly total: { readonly created: number } }>(url)),
      );
      counts = told.map(({ value }) => value.total.created);
      return counts.every((count) => count === counts[0]);
    },
    () => `they count ${counts.join(', ')}`,
  );
  return counts[0] ?? 0;
}

export function toldEvents(given: () => NatsCluster): void {
  before(async () => {
    cluster = given();
    operator = await connectOperator(cluster.nats);
  });
  after(() => operator.connection.close());

  test('a follower tells what the leader does, and when it ends another goes on: each event once; NATS has each once', async (t) => {
    const published: Told[] = [];
    const subscription = operator.connection.subscribe('xcron.demo.events.>', {
      callback: (_error, message) => void published.push(message.json<Told>()),
    });
    await operator.connection.flush();
    const leader = await cluster.leader();
    const createdBefore = await createdSeenBy(['n1', 'n2', 'n3']);
    const [followed = '', other = ''] = ['n1', 'n2', 'n3'].filter((nodeId) => nodeId !== leader);
    // So that the client knows the other nodes when this one stops.
    await until(
      async () => (await urlsSeenBy(followed)).every((url) => url !== null),
      async () => JSON.stringify(await urlsSeenBy(followed)),
    );
    const following = spawnCli(t, [
      'events',
      '--kind',
      'TaskCreated',
      '--json',
      '--server',
      cluster.node(followed).url,
    ]);
    const mine = (): readonly Told[] => toldIn(following.out());
    const created: string[] = [];
    const create = async (nodeId: string): Promise<void> => {
      const { taskId } = await createTask(cluster.node(nodeId).url, YEARLY);
      created.push(taskId);
    };
    // Events that happen before the client follows are not shown to it, because it asked for new ones only.
    await until(
      async () => {
        await create(leader);
        return mine().length > 0;
      },
      () => following.err(),
    );
    const first = created.indexOf(mine()[0]?.task_id ?? '');
    for (const nodeId of [leader, followed, other]) await create(nodeId);
    await until(
      () => mine().length === created.length - first,
      () => following.out(),
    );
    await cluster.kill(followed, 'SIGTERM');
    // Later tests need all three nodes, even if this one fails.
    t.after(() => cluster.start(followed, ['--nats-events']));
    for (const nodeId of [other, leader, other]) await create(nodeId);
    await until(
      () => mine().length >= created.length - first,
      () => following.out() + following.err(),
    );
    assert.deepEqual(
      mine().map(({ task_id }) => task_id),
      created.slice(first),
    );
    assert.match(following.err(), /continuing at http/);

    // Only the leader publishes, so each event comes at most once. One may be missing after a change of leaders. The
    // ids are the same as in the feed.
    await until(
      async () => {
        await create(other);
        return published.filter(({ kind }) => kind === 'TaskCreated').length >= 5;
      },
      () => JSON.stringify(published.map(({ kind }) => kind)),
    );
    await until(
      () => mine().length === created.length - first,
      () => following.out(),
    );
    const ids = published.filter(
      ({ kind, task_id }) => kind === 'TaskCreated' && created.indexOf(task_id ?? '') >= first,
    );
    assert.deepEqual(
      ids.map(({ id }) => id),
      mine()
        .map(({ id }) => id)
        .filter((id) => ids.some((one) => one.id === id)),
    );
    subscription.unsubscribe();

    assert.equal((await createdSeenBy([leader, other])) - createdBefore, created.length);
    following.kill('SIGINT');
    assert.equal((await following.exited).code, 0);
  });

  test('what cannot be followed is said, with the exit code of its kind', async (t) => {
    const server = cluster.node(await cluster.leader()).url;
    for (const [args, code, said] of [
      [['--kind', 'Nothing', '--server', server], 1, /There are TaskCreated/],
      [['--after', 'nonsense', '--server', server], 1, /does not come from this API/],
      [['--server', 'http://127.0.0.1:9'], 3, /no node answers/],
      [['--after', 'x', '--oldest'], 2, /give only one of them/],
    ] as const) {
      const ran = await runCliInProcess(['events', ...args]);
      assert.equal(ran.code, code, ran.err);
      assert.match(ran.err, said);
    }
    const oldest = spawnCli(t, ['events', '--oldest', '--server', server]);
    await oldest.waitForOutput('out', /^\S+Z {2}TaskCreated {9}\d+ {2}next_at=\S+$/m);
    await oldest
      .waitForOutput('out', /^- {23} {2}TermStarted {9}- {19}term=\d+$/m)
      .catch(() => assert.fail(oldest.out()));
  });
}
