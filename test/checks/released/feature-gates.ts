import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { call } from '../../harness/call.ts';
import { createTask, sendJson } from '../../harness/client.ts';
import { startMockRelay } from '../../harness/mock-relay.ts';
import { openSink } from '../../harness/sink.ts';
import { until, waitFor } from '../../harness/wait.ts';
import { checkStateHashes, restartWithVersion, retryOperation, type UpgradeOptions } from './rolling-upgrade.ts';

/** The last release without the features of level 16. */
export const LEVEL_15_RELEASE = '6e31e405';

const RULE = { contains: ['done'] };
const FORMATS = ['teams', 'telegram', 'dingtalk', 'wecom', 'feishu'];
const MAIL_URL = 'mailto:ops@example.com';

type Request = readonly [path: string, body: object];

/**
 * While a released member remains, the features of level 16 are refused under a leader of either version, and each
 * alert is sent or logged. Only the upgraded members alert by mail. After the upgrade, the same requests succeed.
 */
export async function checkFeatureGates(
  t: TestContext,
  { directory, released, current }: Omit<UpgradeOptions, 'entryVersion'>,
): Promise<void> {
  const relay = await startMockRelay(t);
  const sink = await openSink(({ path }) => ({ status: path === '/fail' ? 400 : 200, delayMs: 0 }));
  t.after(() => sink.close());
  const flags = [
    ...['--smtp-url', `smtp://127.0.0.1:${relay.port}?tls=off`, '--mail-from', 'xcron@example.com'],
    ...['--mail-allow', 'example.com', '--on-failure-url', MAIL_URL, '--create-task-success-if', JSON.stringify(RULE)],
  ];
  const waitForMail = (text: string): Promise<void> =>
    until(
      () => relay.messages.some((message) => message.replaceAll('=\r\n', '').includes(text)),
      () => `no mail contains ${text}: ${relay.messages.join('\n')}`,
    );

  await withScenarioFixture({ directory }, { program: released }, async ({ cluster }) => {
    const [old, upgraded, other] = cluster.voters;
    assert.ok(old !== undefined && upgraded !== undefined && other !== undefined);
    await Promise.all([
      restartWithVersion(old, released, ['--on-failure-url', `${sink.url}/alert`]),
      ...[upgraded, other].map((machine) => restartWithVersion(machine, current, flags)),
    ]);
    const { url } = upgraded.node;
    const requests = await prepareRequests(url, sink.url);
    const findAlert = (taskId: string) => {
      if (sink.received.some(({ path, body }) => path === '/alert' && body.includes(taskId))) return 'sent';
      const logs = cluster.voters.map(({ node }) => readFileSync(join(directory, `${node.nodeId}.log`), 'utf8'));
      return logs.some((log) => log.includes(`"subject":"failure of task ${taskId}"`)) && 'logged';
    };

    let failingId = '';
    for (const [{ node }, expected] of [
      [old, 'sent'],
      [upgraded, 'logged'],
    ] as const) {
      // The leader's settings decide, so an unplanned election needs another round.
      await until(
        async () => {
          await retryOperation(cluster, 'transfer', { node_id: node.nodeId });
          failingId = (await createTask(url, idleTask(`${sink.url}/fail`))).taskId;
          await sendJson('POST', `${url}/v1/tasks/${failingId}/run`, {});
          const alert = await waitFor(
            () => findAlert(failingId),
            () => 'the alert was neither sent nor logged',
          );
          return alert === expected;
        },
        () => `no alert was ${expected} with ${node.nodeId} as the leader`,
      );
      await Promise.all(requests.map((request) => assertRefused(url, request)));
      const { rule, warnings } = await callCreateTask(url, sink.url, { success_if: RULE });
      assert.equal(rule, null);
      assert.match(warnings, /^success_if was ignored.*\n--create-task-success-if was ignored/);
    }

    await restartWithVersion(old, current, flags);
    await until(
      async () => (await callCreateTask(url, sink.url)).rule !== null,
      () => 'createTask still omits its rule',
    );
    assert.deepEqual(await callCreateTask(url, sink.url), { rule: RULE, warnings: '' });
    for (const request of requests) assert.equal(await findError(url, request), undefined, JSON.stringify(request));
    await waitForMail('Test notification');
    await until(
      () => FORMATS.every((format) => sink.received.some(({ path }) => path === `/${format}`)),
      () => 'a test notification is missing',
    );
    // A logged alert does not count as sent, so the task's next failure alerts.
    await sendJson('POST', `${url}/v1/tasks/${failingId}/run`, {});
    await waitForMail(failingId);
    const rejected = { schedule: 'now', callback: { url: sink.url }, success_if: RULE, retry: { attempts: 1 } };
    await waitForMail((await createTask(url, { ...rejected, on_failure: { url: 'mailto:dev@example.com' } })).taskId);
    assert.deepEqual(await checkStateHashes(cluster), []);
  });
}

const idleTask = (url: string) => ({ schedule: '@every 24h', callback: { url }, retry: { attempts: 1 } });

/** Resolves to a request for each way to use a feature of level 16. */
async function prepareRequests(nodeUrl: string, sinkUrl: string): Promise<readonly Request[]> {
  const task = idleTask(sinkUrl);
  const { taskId } = await createTask(nodeUrl, task);
  await sendJson('DELETE', `${nodeUrl}/v1/tasks/${taskId}`);
  const job = { app: 'shop', job: 'export', group: 'customer', options: { group_concurrency: 1 } };
  const recipients = [{ url: MAIL_URL }, ...FORMATS.map((format) => ({ url: `${sinkUrl}/${format}`, format }))];
  return [
    ['/v1/tasks', { ...task, success_if: RULE }],
    ['/v1/tasks/bulk', { tasks: [{ ...task, key: 'report', success_if: RULE }] }],
    [`/v1/tasks/${taskId}/restore`, {}],
    ['/v1/cluster/set-retention', { size: '1GB' }],
    ['/v1/cluster/set-retention', { finished_http_tasks: '1h' }],
    ['/v1/tasks', { ...idleTask('xcron://shop/export'), group_concurrency: 1 }],
    ...[{}, { key: 'once' }, { idempotency_key: 'call' }, { key: 'daily', cron: '@daily' }].map(
      (fields): Request => ['/v1/jobs', { jobs: [{ ...job, ...fields }] }],
    ),
    ['/v1/notifications/test', {}],
    ...recipients.flatMap((recipient): Request[] => [
      ['/v1/tasks', { ...task, on_failure: recipient }],
      ['/v1/tasks', { ...task, on_success: recipient }],
      ['/v1/notifications/test', recipient],
    ]),
  ];
}

/** Resolves to the error of a request or of its only item. Repeats the request while no leader responds. */
async function findError(nodeUrl: string, [path, body]: Request): Promise<object | undefined> {
  const { status, value } = await waitFor(
    async () => {
      const response = await call({ method: 'POST', url: nodeUrl + path, body });
      return response.kind === 'answered' && response;
    },
    () => `${path} is unavailable`,
  );
  return status >= 400 ? value : (value.items as readonly { readonly error?: object }[] | undefined)?.[0]?.error;
}

async function assertRefused(nodeUrl: string, request: Request): Promise<void> {
  const text = JSON.stringify({ request, error: await findError(nodeUrl, request) });
  assert.match(text, /"code":"feature_level_too_low"/);
  assert.match(text, /finish the upgrade first/);
}

/** Resolves to the rule of the new task, and to one line for each warning. */
async function callCreateTask(nodeUrl: string, url: string, fields: object = {}) {
  const response = await sendJson<{ readonly data?: { readonly task_id: string }; readonly warnings?: string[] }>(
    'POST',
    `${nodeUrl}/xcron/createTask`,
    { type: 1, format: '@every 24h', callback: { url }, ...fields },
  );
  assert.ok(response.data, JSON.stringify(response));
  const task = await sendJson<{ readonly success_if: unknown }>('GET', `${nodeUrl}/v1/tasks/${response.data.task_id}`);
  return { rule: task.success_if, warnings: response.warnings?.join('\n') ?? '' };
}
