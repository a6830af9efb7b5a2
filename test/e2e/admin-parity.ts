import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { connectOperator, type OperatorClient } from '../api/admin/nats-harness.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import type { NatsCluster } from '../harness/nats-cluster.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { until } from '../harness/wait.ts';

/**
 * Sends the same admin operations over HTTP, over NATS and through the CLI to a cluster of real processes. All three
 * interfaces must give the same results.
 */

let cluster: NatsCluster;
let operator: OperatorClient;

type Input = Readonly<Record<string, unknown>>;
interface ServedNode {
  readonly node_id: string;
  readonly role: string;
  readonly term: number;
}
/** Runs an operation through one interface. Resolves to `done`, or to the error code. */
type AdminInterface = (operationName: string, input: Input) => Promise<string>;

const overNats: AdminInterface = async (operationName, input) => {
  const node = typeof input.node === 'string' ? `node.${input.node}.` : '';
  const { node: _, ...body } = input;
  const { ok, error } = await operator.request(`xcron.demo.ops.admin.${node}${operationName}`, body);
  return ok ? 'done' : (error?.code ?? 'no code');
};

const overHttp: AdminInterface = async (operationName, { node = 'n1', ...body }) => {
  const { url } = cluster.node(String(node));
  const response = await fetch(`${url}/v1/cluster/${operationName}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  const json = (await response.json()) as { readonly code?: string };
  return response.ok ? 'done' : (json.code ?? 'no code');
};

/** The CLI prints an error message without its code, so every rejection maps to `refused` here. */
const overCli: AdminInterface = async (operationName, { node = 'n1', level, on, node_id, task_id, ...flags }) => {
  const argument = level ?? (on === undefined ? undefined : on === true ? 'on' : 'off') ?? node_id ?? task_id;
  const given = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = ['--server', cluster.node(String(node)).url];
  const args = ['cluster', operationName, ...(argument === undefined ? [] : [String(argument)]), ...given, ...server];
  const { code } = await runCliInProcess(args);
  return code === 0 ? 'done' : code === 1 ? 'refused' : `exit ${code}`;
};

async function runAllOperations(send: AdminInterface, taskId: string): Promise<readonly string[]> {
  const outcomes: string[] = [];
  for (const [operationName, input] of [
    ['pause', {}],
    ['resume', {}],
    ['drain', { node_id: 'n2' }],
    ['undrain', { node_id: 'n2' }],
    ['drain', { node_id: 'n9' }],
    ['promote', { node_id: 'n2' }],
    ['promote', { node_id: 'n9' }],
    ['remove', { node_id: 'n9' }],
    ['add', { node_id: 'n2', instance: 'another', kind: 'worker' }],
    ['transfer', { node_id: await findFollower() }],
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
    outcomes.push(`${operationName} ${await send(operationName, input)}`);
  }
  return outcomes;
}

async function findFollower(): Promise<string> {
  const leader = await cluster.leader();
  return ['n1', 'n2', 'n3'].find((nodeId) => nodeId !== leader) ?? '';
}

export function adminParityTests(getCluster: () => NatsCluster): void {
  before(async () => {
    cluster = getCluster();
    operator = await connectOperator(cluster.nats);
    // A node opens a second connection for admin operations shortly after it becomes ready.
    await until(
      () =>
        [...cluster.nodes.values()].every(({ output }) =>
          output().includes('admin operations are available over NATS'),
        ),
      () => 'a node does not offer its operations',
    );
  });
  after(() => operator.connection.close());

  test('every admin operation has the same result over NATS, over HTTP and through the CLI', async () => {
    const created = await fetch(`${cluster.node('n2').url}/v1/tasks`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schedule: NEVER_DUE, callback: { url: 'http://127.0.0.1:9/' } }),
    });
    assert.equal(created.status, 201);
    const { id } = (await created.json()) as { readonly id: string };
    const nats = await runAllOperations(overNats, id);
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
    assert.deepEqual(await runAllOperations(overHttp, id), nats);
    assert.deepEqual(
      await runAllOperations(overCli, id),
      nats.map((outcome) => (outcome.endsWith(' done') ? outcome : outcome.replace(/ \w+$/, ' refused'))),
    );
  });

  test('the NATS service protocol lists three nodes, one of which is the leader', async () => {
    let reported: readonly (ServedNode | undefined)[] = [];
    await until(
      async () => {
        const stats = await operator.requestAll('$SRV.STATS.xcron', 3);
        reported = stats.map(({ endpoints }) => (endpoints as { readonly data: ServedNode }[])[0]?.data);
        const leaders = reported.filter((data) => data?.role === 'leader').map((data) => data?.node_id);
        const terms = new Set(reported.map((data) => data?.term));
        return leaders.length === 1 && leaders[0] === (await cluster.leader()) && terms.size === 1;
      },
      () => JSON.stringify(reported),
    );
    assert.deepEqual(reported.map((data) => data?.node_id).toSorted(), ['n1', 'n2', 'n3']);
  });

  test('every node’s audit log shows the requested operations and their outcomes', async () => {
    type Audit = readonly Readonly<Record<string, string | null>>[];
    const read = async (): Promise<readonly Audit[]> =>
      (await operator.requestAll('xcron.demo.ops.read.all.audit', 3)).map(
        ({ result }) => (result as { readonly items: Audit }).items,
      );
    for (const items of await read()) {
      const callers = new Set(items.filter(({ operation }) => operation === 'pause-scheduling').map(({ by }) => by));
      assert.deepEqual([...callers].toSorted(), ['anonymous', 'nats']);
    }
    // The leader records the outcome of an operation after it has responded.
    await until(
      async () => (await read()).flat().every(({ outcome }) => outcome === 'done'),
      async () => JSON.stringify(await read()),
    );
  });
}
