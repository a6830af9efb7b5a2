import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { runCliInProcess } from '../cli/running.ts';
import { connectOperator, type OperatorClient } from '../control/offering.ts';
import type { NatsCluster } from './nats-cluster.ts';
import { until } from './serving.ts';

/**
 * Sends the same operations over HTTP, over NATS and with the command line to a cluster of real processes. All three
 * must have the same result.
 */

let cluster: NatsCluster;
let operator: OperatorClient;

type Input = Readonly<Record<string, unknown>>;
interface ServedNode {
  readonly node_id: string;
  readonly role: string;
  readonly term: number;
}
/** Returns `done`, or the code of the refusal. */
type Door = (verb: string, input: Input) => Promise<string>;

const overNats: Door = async (verb, input) => {
  const node = typeof input.node === 'string' ? `node.${input.node}.` : '';
  const { node: _, ...body } = input;
  const { ok, error } = await operator.request(`xcron.demo.ops.admin.${node}${verb}`, body);
  return ok ? 'done' : (error?.code ?? 'no code');
};

const overHttp: Door = async (verb, { node = 'n1', ...body }) => {
  const { url } = cluster.node(String(node));
  const answer = await fetch(`${url}/v1/cluster/${verb}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  const json = (await answer.json()) as { readonly code?: string };
  return answer.ok ? 'done' : (json.code ?? 'no code');
};

/** The command line explains a refusal in words, without its code. So every refusal is `refused` here. */
const byCommand: Door = async (verb, { node = 'n1', level, on, node_id, task_id, ...flags }) => {
  const argument = level ?? (on === undefined ? undefined : on === true ? 'on' : 'off') ?? node_id ?? task_id;
  const given = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = ['--server', cluster.node(String(node)).url];
  const words = ['cluster', verb, ...(argument === undefined ? [] : [String(argument)]), ...given, ...server];
  const { code } = await runCliInProcess(words);
  return code === 0 ? 'done' : code === 1 ? 'refused' : `exit ${code}`;
};

async function everything(door: Door, taskId: string): Promise<readonly string[]> {
  const outcomes: string[] = [];
  for (const [verb, input] of [
    ['pause', {}],
    ['resume', {}],
    ['drain', { node_id: 'n2' }],
    ['undrain', { node_id: 'n2' }],
    ['drain', { node_id: 'n9' }],
    ['promote', { node_id: 'n2' }],
    ['promote', { node_id: 'n9' }],
    ['remove', { node_id: 'n9' }],
    ['add', { node_id: 'n2', instance: 'another', kind: 'worker' }],
    ['transfer', { node_id: await otherThanLeader() }],
    ['transfer', { node_id: 'n9' }],
    ['transfer', {}],
    ['run-task', { task_id: taskId }],
    ['run-task', { task_id: '12' }],
    ['snapshot', { node: 'n3' }],
    ['backup', { node: 'n3' }],
    ['log-level', { node: 'n2', level: 'warn' }],
    ['trace', { node: 'n2', on: true }],
    ['trace', { node: 'n2', on: false }],
    ['restore', {}],
  ] as const) {
    await cluster.leader();
    outcomes.push(`${verb} ${await door(verb, input)}`);
  }
  return outcomes;
}

async function otherThanLeader(): Promise<string> {
  const leader = await cluster.leader();
  return ['n1', 'n2', 'n3'].find((nodeId) => nodeId !== leader) ?? '';
}

export function sameOperations(given: () => NatsCluster): void {
  before(async () => {
    cluster = given();
    operator = await connectOperator(cluster.nats);
    // A node opens another connection for its operations, a moment after it is ready.
    await until(
      () => [...cluster.nodes.values()].every(({ output }) => output().includes('operations are offered over NATS')),
      () => 'a node does not offer its operations',
    );
  });
  after(() => operator.connection.close());

  test('every operation comes to the same over NATS, over HTTP and by command', async () => {
    const created = await fetch(`${cluster.node('n2').url}/v1/tasks`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schedule: '0 0 1 1 *', callback: { url: 'http://127.0.0.1:9/' } }),
    });
    assert.equal(created.status, 201);
    const { id } = (await created.json()) as { readonly id: string };
    const nats = await everything(overNats, id);
    assert.deepEqual(nats, [
      'pause done',
      'resume done',
      'drain done',
      'undrain done',
      'drain member_not_found',
      'promote done',
      'promote member_not_found',
      'remove member_not_found',
      'add operation_refused',
      'transfer done',
      'transfer member_not_found',
      'transfer done',
      'run-task done',
      'run-task task_not_found',
      'snapshot done',
      'backup done',
      'log-level done',
      'trace done',
      'trace done',
      'restore live_restore_refused',
    ]);
    assert.deepEqual(await everything(overHttp, id), nats);
    assert.deepEqual(
      await everything(byCommand, id),
      nats.map((outcome) => (outcome.endsWith(' done') ? outcome : outcome.replace(/ \w+$/, ' refused'))),
    );
  });

  test('the service protocol lists three nodes, one of which leads', async () => {
    let seen: readonly (ServedNode | undefined)[] = [];
    await until(
      async () => {
        const stats = await operator.requestAll('$SRV.STATS.xcron', 3);
        seen = stats.map(({ endpoints }) => (endpoints as { readonly data: ServedNode }[])[0]?.data);
        const leaders = seen.filter((data) => data?.role === 'leader').map((data) => data?.node_id);
        const terms = new Set(seen.map((data) => data?.term));
        return leaders.length === 1 && leaders[0] === (await cluster.leader()) && terms.size === 1;
      },
      () => JSON.stringify(seen),
    );
    assert.deepEqual(seen.map((data) => data?.node_id).toSorted(), ['n1', 'n2', 'n3']);
  });

  test('what was asked for, and what came of it, is told by every node', async () => {
    type Audit = readonly Readonly<Record<string, string | null>>[];
    const read = async (): Promise<readonly Audit[]> =>
      (await operator.requestAll('xcron.demo.ops.read.all.audit', 3)).map(
        ({ result }) => (result as { readonly items: Audit }).items,
      );
    for (const items of await read()) {
      const doors = new Set(items.filter(({ operation }) => operation === 'pause-scheduling').map(({ by }) => by));
      assert.deepEqual([...doors].toSorted(), ['anonymous', 'nats']);
    }
    // The leader writes down how an operation ended after it has answered.
    await until(
      async () => (await read()).flat().every(({ outcome }) => outcome === 'done'),
      async () => JSON.stringify(await read()),
    );
  });
}
