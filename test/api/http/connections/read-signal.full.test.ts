import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { ApiRequest, ApiRoute } from '../../../../src/api/http/route.ts';
import { systemClock } from '../../../../src/lib/base/clock.ts';
import type { SchedulerNode } from '../../../../src/node/api.ts';
import { type ProjectionThread, startProjectionThread } from '../../../../src/store/state/projection-client.ts';
import { SEARCH_DEFINITIONS_MAX } from '../../../../src/store/state/projection-limits.ts';
import { by, createTaskOn, withNode } from '../../../harness/running-node.ts';
import { NEVER_DUE } from '../../../harness/schedules.ts';
import { draft } from '../../../tasks/scenario.ts';
import { createTestServer } from '../test-server.ts';

const TASKS = 3 * SEARCH_DEFINITIONS_MAX;

/** A projection thread that counts the requests of one operation, and delays them until `resumed` resolves. */
function createObservedThread() {
  const observer = { operation: '', steps: 0, onStep: (): void => {}, resumed: Promise.resolve() };
  const thread: ProjectionThread = {
    open(path) {
      const channel = startProjectionThread().open(path);
      const post = channel.postMessage.bind(channel);
      channel.postMessage = (message) => {
        if (message.request?.name !== observer.operation) return post(message);
        observer.steps += 1;
        observer.onStep();
        void observer.resumed.then(() => post(message));
      };
      return channel;
    },
  };
  return { observer, thread };
}

interface Scenario {
  /** The method and the URL. */
  readonly request: string;
  readonly body?: unknown;
  /** The path of the route, if the URL has parameters. */
  readonly route?: string;
  /** The client disconnects during the first worker request of this operation, or else before the handler runs. */
  readonly during?: string;
  readonly closeWith?: 'destroy' | 'end';
}

/** The fast path has no `onClosed`. */
const waitForClose = ({ onClosed, signal }: ApiRequest): Promise<unknown> =>
  onClosed === undefined
    ? once(signal ?? assert.fail('the request has no signal'), 'abort')
    : new Promise<void>((resolve) => onClosed(resolve));

async function serve(t: TestContext, node: SchedulerNode, { observer }: ReturnType<typeof createObservedThread>) {
  const server = createTestServer({ node, clock: systemClock });
  const { port } = await server.http.listen('127.0.0.1', 0);
  t.after(() => server.http.close());

  /** Sends a request and disconnects. Resolves when the handler has ended. */
  async function abandon({ request, body, route: path, during, closeWith = 'destroy' }: Scenario) {
    const name = path === undefined ? request.split('?')[0] : `${request.split(' ')[0]} ${path}`;
    const route = server.http.routes.find((one) => `${one.method} ${one.path}` === name) ?? assert.fail(name);
    const socket = connect({ port, host: '127.0.0.1' }).resume();
    const disconnect = (): void => void socket[closeWith]();
    const { handle } = route;
    const ended = new Promise<{ end: string; isFastPath: boolean }>((resolve) => {
      const observed: ApiRoute['handle'] = (received, context) => {
        mocked.mock.restore();
        const closed = waitForClose(received);
        Object.assign(observer, { operation: during ?? '', steps: 0, onStep: disconnect, resumed: closed });
        if (during === undefined) disconnect();
        const handled = Promise.resolve(during === undefined ? closed : null).then(() => handle(received, context));
        const finish = (end: string): void => resolve({ end, isFastPath: received.onClosed === undefined });
        handled.then(
          () => finish('completed'),
          (error: Error) => finish(error.name),
        );
        return handled;
      };
      const mocked = t.mock.method(route, 'handle', observed);
    });
    const text = body === undefined ? '' : JSON.stringify(body);
    const content = `content-type: application/json\r\ncontent-length: ${text.length}\r\n`;
    socket.write(`${request} HTTP/1.1\r\nhost: 127.0.0.1\r\n${content}\r\n${text}`);
    return { ...(await ended), steps: observer.steps };
  }
  return { server, abandon };
}

test('a read stops when its client disconnects', (t) => {
  const observed = createObservedThread();
  const run = async (node: SchedulerNode): Promise<void> => {
    const many = draft({ schedule: NEVER_DUE, tags: ['many'] });
    const command = { type: 'CreateTask', draft: many, idempotency: null } as const;
    for (let created = 0; created < TASKS; created += 500) await node.submitMany(Array(500).fill(command), by);
    const taskId = await createTaskOn(node, { name: 'last' });
    const { server, abandon } = await serve(t, node, observed);

    await t.test('a search takes several steps if its client waits', async () => {
      Object.assign(observed.observer, { operation: 'listTasks', steps: 0 });
      assert.equal((await server.inject('GET', '/v1/tasks?search=absent')).status, 200);
      assert.ok(observed.observer.steps >= 3, `${observed.observer.steps} steps`);
    });

    const scans: readonly Scenario[] = [
      { request: 'GET /v1/tasks?search=absent', during: 'listTasks' },
      { request: 'GET /v1/tasks?search=absent', during: 'listTasks', closeWith: 'end' },
      { request: 'GET /v1/tasks?limit=1000', during: 'listTasks' },
      { request: 'GET /v1/tasks?health=healthy&search=absent', during: 'listTaskSummaries' },
      { request: 'GET /v1/tasks?health=healthy&limit=1000', during: 'listTaskSummaries' },
      { request: 'GET /v1/tasks?order=next&limit=1000', during: 'dueAfter' },
      { request: 'GET /v1/namespaces/shop/tasks?search=absent', route: '/v1/namespaces/{namespace}/tasks' },
      { request: 'GET /v1/report?limit=1000', during: 'scanTaskSummaries' },
      { request: 'GET /v1/report?sum=uneventful', during: 'scanReportTasks' },
      { request: 'GET /v1/namespaces', during: 'listTaskSummaries' },
      { request: 'GET /v1/health', during: 'missedDeadlines' },
      { request: 'GET /v1/schedule/forecast', during: 'dueSchedules' },
      {
        request: 'POST /v1/tasks/bulk/pause',
        body: { filter: { tag: 'many' }, dry_run: true },
        during: 'listTaskSummaries',
      },
      { request: 'POST /v1/tasks/bulk/cancel', body: { filter: { group: 'absent' } }, during: 'listTasks' },
      { request: 'GET /v1/tasks?failing=true' },
      { request: `GET /v1/tasks/${taskId}/executions`, route: '/v1/tasks/{task_id}/executions' },
      { request: `GET /v1/executions/${taskId}-run-1`, route: '/v1/executions/{execution_id}' },
      { request: 'GET /v1/installation/tasks' },
      { request: 'GET /v1/calendars?usage=true' },
      { request: 'PUT /v1/calendars/days?dry_run=true', route: '/v1/calendars/{name}', body: ['2099-01-01'] },
      ...['executions', 'running', 'missed', 'dead-letters', 'dead-letters/groups', 'dead-letters/causes'].flatMap(
        (list) => [
          { request: `GET /v1/${list}` },
          { request: `GET /v1/namespaces/shop/${list}`, route: `/v1/namespaces/{namespace}/${list}` },
        ],
      ),
    ];
    for (const scan of scans) {
      await t.test(`${scan.request.replace(taskId, 'ID')} stops after ${scan.closeWith ?? 'destroy'}()`, async () => {
        const { end, steps } = await abandon(scan);
        assert.deepEqual({ end, steps }, { end: 'AbortError', steps: scan.during === undefined ? 0 : 1 });
      });
    }

    await t.test('a dry run on the fast path stops', async () => {
      const body = { filter: { all: true }, dry_run: true };
      const { end, isFastPath } = await abandon({ request: 'POST /v1/dead-letters/retry', body });
      assert.deepEqual({ end, isFastPath }, { end: 'AbortError', isFastPath: true });
    });

    await t.test('a write finishes', async () => {
      const request = 'POST /v1/tasks/bulk/pause';
      const { end, steps } = await abandon({ request, body: { filter: { tag: 'many' } }, during: 'listTasks' });
      const paused = await node.read('tasks', { filter: { state: 'paused' }, after: null, limit: TASKS });
      assert.deepEqual([end, steps > 1, paused.ok && paused.value.length], ['completed', true, 1_000]);
      await abandon({ request: 'PUT /v1/calendars/days', route: '/v1/calendars/{name}', body: ['2099-01-01'] });
      assert.deepEqual(Object.keys(node.view('calendars').days), ['days']);
    });

    await t.test('aborted reads are not logged, and do not affect later reads', async () => {
      for (const path of ['tasks?search=last', 'health', 'namespaces', 'schedule/forecast'])
        assert.equal((await server.inject('GET', `/v1/${path}`)).status, 200, path);
      assert.deepEqual(server.log, []);
    });
  };
  return withNode(run, undefined, { prewarmed: { projectionThread: observed.thread } });
});
