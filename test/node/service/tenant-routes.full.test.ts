import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type ExampleRequest,
  sendExampleRequests,
  sendMembershipRequests,
} from '../../../ops/tools/manual/example-requests.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import {
  LAST_EVENT_MARKER,
  ROOT_TOKEN,
  startTenantNode,
  type TenantNode,
  type TenantRequest,
} from '../../support/tenant-node.ts';

/**
 * Calls every route of /openapi.json with the tokens of two tenants. Every name and URL of a tenant contains its
 * namespace, and those of the operator contain `opsmarker`. The calls are derived from the manual's examples.
 */

const TENANTS = ['alphamarker', 'bravomarker'] as const;

interface OpenApiOperation {
  readonly operationId: string;
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
  readonly requestBody?: object;
}
interface Items {
  readonly items: readonly { readonly id: string; readonly namespace?: string | null }[];
}
/** The ids of the tasks and runs that a tenant must not access. */
interface ForeignIds {
  readonly tasks: readonly string[];
  readonly runs: readonly string[];
}

async function collectExamples(): Promise<ReadonlyMap<string, ExampleRequest>> {
  const examples = new Map<string, ExampleRequest>();
  for (const script of [sendExampleRequests, sendMembershipRequests])
    await script({
      async record(example) {
        examples.set(example.route, example);
        return { data: { task_id: '1' }, items: [{ id: '1' }] };
      },
      advance: async () => {},
      put: async () => {},
      acceptedRun: () => ({ id: '1', token: '' }),
    });
  return examples;
}

/** Creates a calendar and a task that fails without an `on_failure`. The owner is a namespace or the operator. */
async function populate({ call, target }: TenantNode, token: string, base: string, owner: string): Promise<void> {
  if (base !== '/v1') await call(token, 'PUT', `${base}/calendars/days`, ['2027-05-01']);
  if (base !== '/v1') await call(token, 'PUT', `${base}/calendars/${owner}-days`, ['2027-05-01']);
  const callback = { url: `${target}/fail/${owner}`, body: owner };
  const task = { name: owner, tags: ['reports', 'mail', owner], schedule: '@hourly', callback };
  await call(token, 'PUT', `${base}/tasks/key:report`, task);
  await call(token, 'PUT', `${base}/tasks/key:${owner}`, { ...task, on_failure: { url: callback.url } });
}

/** Returns the variants of a route's example: as it is, and aimed at each foreign task and at notifications. */
function deriveRequests(
  request: Pick<TenantRequest, 'method' | 'path'>,
  { parameters = [] }: OpenApiOperation,
  example: ExampleRequest | undefined,
  other: string,
  foreign: ForeignIds,
): readonly TenantRequest[] {
  const values: Readonly<Record<string, readonly string[]>> = {
    task_id: ['key:report', ...foreign.tasks],
    id: foreign.tasks,
    execution_id: foreign.runs,
    run: ['1'],
    name: [example?.params?.[0] ?? 'holidays', 'days', `${other}%2Fdays`],
  };
  let paths = [request.path];
  for (const [placeholder, name = ''] of request.path.matchAll(/\{(\w+)\}/g)) {
    const choices = values[name] ?? example?.params;
    assert.ok(choices, `the test has no value for ${placeholder} in ${request.path}`);
    paths = paths.flatMap((path) => choices.map((choice) => path.replace(placeholder, choice)));
  }
  const filters = [
    ...[
      'tag=xcron:notice',
      'notifications=true',
      'usage=true',
      'name=failure',
      'search=failure',
      'q=failure',
      `namespace=${other}`,
    ],
    ...foreign.tasks.map((id) => `task_id=${id}`),
  ].filter((filter) => parameters.some((one) => one.in === 'query' && filter.startsWith(`${one.name}=`)));
  // A filtered stream would never reach the last event.
  const isStream = example?.route === 'readEvents';
  const queries = isStream ? ['after=oldest'] : [...new Set(['', example?.query ?? '', ...filters])];
  if (example?.route === 'previewSchedule') queries.push(`format=@daily&except=${other}/days`);
  const body = example?.body as Readonly<Record<string, unknown>> | undefined;
  const bodies: unknown[] = [body];
  if (body?.filter !== undefined) bodies.push({ filter: { tag: 'xcron:notice' } }, { filter: { ids: foreign.tasks } });
  if (body?.task_id !== undefined) bodies.push(...foreign.tasks.map((id) => ({ task_id: id })));
  if (example?.route === 'testNotification')
    bodies.push({}, { on: 'target' }, ...['key:report', ...foreign.tasks].map((task) => ({ task })));
  return paths.flatMap((path) =>
    queries.flatMap((query) =>
      bodies.map((one) => ({
        ...request,
        path: query === '' ? path : `${path}?${query}`,
        body: one,
        headers: example?.headers,
      })),
    ),
  );
}

for (const [own, other] of [TENANTS, TENANTS.toReversed()] as readonly (readonly [string, string])[])
  test(`no route shows or changes the data of another tenant or of the operator for ${own}`, async (t) => {
    const node = await startTenantNode(t);
    const { call, send, createToken, clock, target } = node;
    const operator = await createToken('opsmarker-token', { role: 'admin' });
    const tokens = new Map<string, string>();
    for (const namespace of TENANTS) {
      const token = await createToken(`${namespace}-token`, { namespace });
      tokens.set(namespace, token);
      await populate(node, token, `/v1/namespaces/${namespace}`, namespace);
      await call(ROOT_TOKEN, 'POST', '/v1/cluster/set-quota', { namespace, tasks: 1_000 });
    }
    const editor = tokens.get(own) ?? '';
    const receiver = await createToken(`${own}-worker`, {
      role: 'receiver',
      namespace: own,
      receivers: ['reports', 'mail'],
    });
    await populate(node, operator, '/v1', 'opsmarker');
    await call(operator, 'PUT', '/v1/targets', { url: 'https://opsmarker.example', concurrency: 3 });
    await call(operator, 'POST', '/v1/cluster/drain', {
      node_id: (await call<{ node_id: string }>(operator, 'GET', '/v1/cluster')).node_id,
      accept_no_sender: true,
    });
    await call(operator, 'POST', '/v1/cluster/undrain', {
      node_id: (await call<{ node_id: string }>(operator, 'GET', '/v1/cluster')).node_id,
    });
    await clock.advance('61m');
    const [ownTask] = (await call<Items>(editor, 'GET', `/v1/namespaces/${own}/tasks?key=report`)).items;
    await call(operator, 'POST', '/v1/notifications/test', { task: ownTask?.id });
    await call(operator, 'POST', `/v1/namespaces/${own}/notifications/test`, { task: 'key:report' });
    await clock.advance('1s');
    const last = { name: LAST_EVENT_MARKER, schedule: NEVER_DUE, callback: { url: target } };
    await call(editor, 'PUT', `/v1/namespaces/${own}/tasks/key:${LAST_EVENT_MARKER}`, last);

    const tasks = (await call<Items>(operator, 'GET', '/v1/tasks?limit=100')).items
      .filter((task) => task.namespace !== own || JSON.stringify(task).includes('opsmarker'))
      .map(({ id }) => id);
    const readRuns = () => Promise.all(tasks.map((id) => call<Items>(operator, 'GET', `/v1/tasks/${id}/executions`)));
    const foreign = { tasks, runs: (await readRuns()).flatMap(({ items }) => items.map(({ id }) => id)) };
    // Four tasks, one notification to the own URL of two of them, and five notifications to the node's URL.
    assert.deepEqual([foreign.tasks.length, foreign.runs.length], [11, 11]);
    const readForeignState = async () => {
      const paths = [
        '/v1/tokens',
        '/v1/calendars',
        `/v1/namespaces/${other}/calendars`,
        `/v1/namespaces/${other}/tasks`,
      ];
      const lists = await Promise.all(
        [...paths, ...tasks.map((id) => `/v1/tasks/${id}`)].map((path) => call(operator, 'GET', path)),
      );
      const { scheduling, limits, quotas, retention } = await call<Record<string, unknown>>(
        operator,
        'GET',
        '/v1/cluster',
      );
      return { lists, runs: await readRuns(), scheduling, limits, quotas, retention };
    };
    const before = await readForeignState();

    const examples = await collectExamples();
    const { paths } = await call<{ paths: Record<string, Record<string, OpenApiOperation>> }>(
      operator,
      'GET',
      '/openapi.json',
    );
    const routes = Object.entries(paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) => ({ path, method: method.toUpperCase(), operation })),
    );
    const leaks: string[] = [];
    let transcript = '';
    // Reads come first, because the writes cancel the tenant's own tasks.
    for (const { path, method, operation } of routes.toSorted(
      (a, b) => Number(b.method === 'GET') - Number(a.method === 'GET'),
    )) {
      const found = examples.get(operation.operationId.replace(/OfNamespace$/, ''));
      assert.ok(found !== undefined || operation.requestBody === undefined, `${method} ${path} has no example request`);
      // The examples' HTTP URLs are replaced, so that only the test's own target gets requests.
      const example =
        found && (JSON.parse(JSON.stringify(found).replace(/https?:\/\/[^/"]+/g, target)) as ExampleRequest);
      const token = path.includes('/receivers/') ? receiver : editor;
      for (const namespace of path.includes('{namespace}') ? [own, other] : [own]) {
        const requests = deriveRequests(
          { method, path: path.replace('{namespace}', namespace) },
          operation,
          example,
          other,
          foreign,
        );
        for (const request of namespace === own ? requests : requests.slice(0, 1)) {
          const { status, text } = await send(token, request);
          const summary = `${method} ${request.path} ${JSON.stringify(request.body)}: ${status} ${text}`;
          if (request.path.includes(`except=${other}`)) assert.ok(status >= 400, summary);
          assert.ok(status < 500 && (namespace === own || status === 403), summary);
          // An error may repeat a name from the request.
          const isEcho = status >= 400 && request.path.includes(other);
          if (text.includes('opsmarker') || (text.includes(other) && !isEcho)) leaks.push(summary);
          if (status < 300) transcript += `${method} ${path} ${text}\n`;
        }
      }
    }
    assert.deepEqual(leaks, []);
    assert.deepEqual(await readForeignState(), before);
    for (const path of ['/v1/cluster', '/v1/cluster/audit', '/v1/cluster/history', '/v1/dead-letters'])
      assert.match(transcript, new RegExp(`^GET ${path} .*${own}`, 'm'), 'the tenant sees its own data');
  });
