/** Calls WordPress and PHP pages under Apache, with xcron's default settings. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { findProgram } from '../../ops/tools/system-tools.ts';
import { findBlock, NODE_TOKEN, openGuideNode } from '../e2e/guide-tokens.ts';
import { sendJson } from '../harness/client.ts';
import { openSink } from '../harness/sink.ts';
import { until, waitFor } from '../harness/wait.ts';
import { type Apache, startApache } from './endpoints/apache.ts';
import { unpackPackages } from './endpoints/debian-packages.ts';
import { startMariaDb } from './endpoints/mariadb.ts';
import { createSharedDirectory } from './endpoints/server-process.ts';
import { addWordPress, CALLBACKS_PAGE } from './endpoints/wordpress.ts';

type GuideNode = Awaited<ReturnType<typeof openGuideNode>>;
type Api = 'createTask' | '/v1';

/** A run that takes this long is hanging. The longest one needs 70 seconds. */
const RUN_MS_MAX = 240_000;

/** Returns a daily schedule whose next run is about twelve hours away. */
const formatDistantDailySchedule = (): string => `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;

async function createDailyTask(node: GuideNode, api: Api, url: string): Promise<string> {
  const schedule = formatDistantDailySchedule();
  if (api === '/v1') return (await node.admin.create({ schedule, callback: { url } })).id;
  const { data } = await sendJson<{ readonly data: { readonly task_id: string } }>(
    'POST',
    `${node.url}/xcron/createTask`,
    { type: 1, format: schedule, callback: { url } },
    { authorization: `Bearer ${NODE_TOKEN}` },
  );
  return data.task_id;
}

/** Waits until the task's first run has finished this many attempts, and returns them. */
async function waitForAttempts(node: GuideNode, taskId: string, count: number) {
  const readAttempts = async () => {
    const runs = await Array.fromAsync(node.admin.executions(taskId));
    return runs.at(-1)?.attempts.filter(({ result }) => result !== 'open') ?? [];
  };
  await until(
    async () => (await readAttempts()).length >= count,
    async () => JSON.stringify(await readAttempts()),
    RUN_MS_MAX,
  );
  return readAttempts();
}

/** Runs a daily task once, and returns the results of its first attempts. */
async function runDailyTask(t: TestContext, api: Api, url: string, attemptCount: number) {
  const node = await openGuideNode(t);
  const taskId = await createDailyTask(node, api, url);
  await node.admin.run(taskId);
  const attempts = await waitForAttempts(node, taskId, attemptCount);
  return attempts.map(({ result }) => result);
}

/** Creates the guide's task for a site, and returns its first attempt, which starts with the next minute. */
async function callWordPress(t: TestContext, siteUrl: string) {
  const node = await openGuideNode(t);
  const command = findBlock(CALLBACKS_PAGE, 'wp-cron.php');
  await node.runShell(NODE_TOKEN, command.replace('http://127.0.0.1:9000', siteUrl));
  const [attempt] = await waitForAttempts(node, 'key:wordpress', 1);
  assert.ok(attempt !== undefined);
  return attempt;
}

async function readPage(url: string): Promise<string> {
  const response = await fetch(url);
  const text = await response.text();
  assert.equal(response.status, 200, text);
  return text;
}

async function checkLongOutput(t: TestContext, apache: Apache, encoding: 'gzip' | 'identity'): Promise<void> {
  const sample = await fetch(`${apache.url}/feeds.php?job=sample-${encoding}`, {
    headers: { 'accept-encoding': 'identity' },
  });
  assert.equal(sample.headers.get('content-encoding') ?? 'identity', encoding);
  assert.ok((await sample.text()).length > 2_000_000);

  const results = await runDailyTask(t, '/v1', `${apache.url}/feeds.php?job=${encoding}`, 1);
  const lastLine = await waitFor(
    () => apache.readJournal(encoding).at(-1),
    () => 'the page has not ended',
  );
  assert.equal(lastLine, 'refreshed 500 feeds');
  assert.deepEqual(results, ['succeeded']);
}

async function checkLateFatalError(t: TestContext, apache: Apache): Promise<void> {
  const node = await openGuideNode(t);
  const alerts = await openSink();
  t.after(() => alerts.close());
  const command = findBlock(CALLBACKS_PAGE, 'import.php').replace('@daily', `'${formatDistantDailySchedule()}'`);
  await node.runShell(NODE_TOKEN, command.replace('http://127.0.0.1:9000', apache.url));
  const { id } = await node.admin.update('key:import', { retry: { attempts: 2 }, on_failure: { url: alerts.url } });
  const sample = await readPage(`${apache.url}/import.php`);
  assert.ok(sample.indexOf('Fatal error') > 2_000_000);

  await node.admin.run(id);
  for (const { result, error, excerpt } of await waitForAttempts(node, id, 2)) {
    assert.deepEqual([result, error], ['failed', 'response_rejected']);
    assert.match(excerpt ?? '', /^.*200.*not_contains.*\nFatal error/);
  }
  const alert = await waitFor(
    () => alerts.received[0],
    () => 'no alert has arrived',
  );
  assert.match(alert.body, /response_rejected/);

  await node.admin.update(id, {
    success_if: { not_contains: null },
    retry: { attempts: 1 },
  });
  await node.admin.run(id);
  const second = await waitFor(
    async () =>
      (await Array.fromAsync(node.admin.executions(id))).find(({ run, state }) => run === 2 && state === 'failed'),
    () => 'the second run has not failed',
  );
  assert.match(
    second.attempts[0]?.excerpt ?? '',
    /^.*contains.*Import finished.*\nimported[\s\S]*\[…\][\s\S]*Fatal error/,
  );

  writeFileSync(join(apache.documentRoot, 'import-library.php'), '<?php');
  await node.admin.update(id, { success_if: { not_contains: ['Fatal error'] } });
  await node.admin.run(id);
  await node.waitForSuccess(id);
}

test('callbacks to Apache and PHP', { concurrency: true }, async (t) => {
  if (findProgram('apt-get') === null) return t.skip("Debian's packages need apt-get");
  await using cleanup = new AsyncDisposableStack();
  const packages = await unpackPackages(createSharedDirectory(cleanup, 'packages'));
  const database = await startMariaDb(cleanup, packages);
  const apache = await startApache(cleanup, packages);

  await Promise.all([
    t.test('a page that prints 2 MB finishes its work', (t) => checkLongOutput(t, apache, 'identity')),

    t.test('a page that prints 2 MB finishes its work if it is compressed', (t) => checkLongOutput(t, apache, 'gzip')),

    t.test('a fatal error after 2 MB of output fails and alerts until the page is repaired', (t) =>
      checkLateFatalError(t, apache),
    ),

    t.test('a daily page that works for 40 seconds starts once if createTask made its task', async (t) => {
      const results = await runDailyTask(t, 'createTask', `${apache.url}/report.php?job=create-task`, 1);
      assert.deepEqual(results, ['succeeded']);
      assert.deepEqual(apache.readJournal('create-task'), ['started']);
    }),

    t.test('a daily page that works for 40 seconds starts once if /v1 made its task', async (t) => {
      const results = await runDailyTask(t, '/v1', `${apache.url}/report.php?job=v1`, 1);
      assert.deepEqual(results, ['succeeded']);
      assert.deepEqual(apache.readJournal('v1'), ['started']);
    }),

    t.test("WordPress publishes a scheduled post with the guide's command", async (t) => {
      const siteUrl = await addWordPress(packages, apache, 'blog', database);
      const postId = await readPage(`${apache.url}/schedule-post.php`);
      const readStatus = () => readPage(`${apache.url}/post-status.php?id=${postId}`);
      assert.equal(await readStatus(), 'future');
      assert.equal(await readStatus(), 'future', 'a visit does not publish the post');
      const attempt = await callWordPress(t, siteUrl);
      assert.equal(attempt.status, 200);
      assert.equal(await readStatus(), 'publish');
    }),

    t.test('WordPress with a wrong database password leaves its message in the history', async (t) => {
      const siteUrl = await addWordPress(packages, apache, 'broken', { ...database, password: 'a-wrong-password' });
      const attempt = await callWordPress(t, siteUrl);
      assert.equal(attempt.status, 500);
      assert.match(attempt.excerpt ?? '', /Error establishing a database connection/);
      assert.doesNotMatch(attempt.excerpt ?? '', /[<{]/, 'the excerpt has no tags or styles');
    }),
  ]);
});
