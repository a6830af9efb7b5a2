import assert from 'node:assert/strict';
import { globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { startHttpTarget } from '../../node/delivery/http/test-servers.ts';
import { createTemporaryDirectory, runCliInProcess, runCliProcess, spawnCli } from '../cli-harness.ts';

const SECRET = 'sesame-open-4711';
const REFERENCE = '$' + '{secret:token}';

interface Execution {
  readonly state: string;
  readonly attempts: readonly { readonly error: string | null; readonly excerpt: string | null }[];
}

/** Secrets must be redacted everywhere (I11), even if the target echoes everything that it received. */
test('a secret appears only in the callback, never in logs, state, backups, responses, traces or errors', async (t) => {
  const directory = createTemporaryDirectory(t);
  mkdirSync(join(directory, 'secrets'));
  const file = join(directory, 'secrets', 'token');
  writeFileSync(file, `${SECRET}\n`);
  const target = await startHttpTarget(t, (request, response) => {
    response.statusCode = request.url?.startsWith('/hook') === true ? 200 : 302;
    if (response.statusCode === 302) response.setHeader('location', `/moved${request.url}`);
    response.end(JSON.stringify(request.headers));
  });
  const settings = ['--data-dir', 'data', '--secrets-dir', 'secrets'];
  const node = spawnCli(t, ['serve', '--http-port', '0', '--log-level', 'debug', '--insecure-open', ...settings], {
    directory,
  });
  const [, url = ''] = await node.waitForOutput('out', /listens on (http:\S+)/);
  await node.waitForOutput('err', /"msg":"ready"/);
  const outputs: string[] = [];
  const callApi = async (path: string, method = 'GET', body?: unknown): Promise<unknown> => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${url}${path}`, {
      method,
      headers,
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    outputs.push(await response.text());
    return JSON.parse(outputs.at(-1) ?? '');
  };
  const create = async (at: string, header: string): Promise<{ id: string; code?: string; detail?: string }> =>
    (await callApi('/v1/tasks', 'POST', {
      schedule: NEVER_DUE,
      callback: { url: `${at}/${REFERENCE}?token=${REFERENCE}`, headers: { authorization: header } },
      retry: { attempts: 2, backoff: '1ms', backoff_max: '1ms' },
      on_failure: { url: `${target.url}/failed?token=${REFERENCE}` },
    })) as { id: string };
  const waitForRun = async (id: string, run: number): Promise<Execution> => {
    const path = `/v1/tasks/${id}/executions/${run}`;
    const isFinished = async () => ['succeeded', 'failed'].includes(((await callApi(path)) as Execution).state);
    await until(isFinished, () => outputs.at(-1) ?? '');
    return (await callApi(path)) as Execution;
  };
  const { id } = await create(target.url, `Bearer ${REFERENCE}`);
  await callApi(`/v1/tasks/${id}/run`, 'POST');
  assert.equal((await waitForRun(id, 1)).state, 'succeeded');
  const { method, path, headers } = target.received[0] ?? {};
  assert.deepEqual([method, path], ['POST', `/hook/${SECRET}?token=${SECRET}`]);
  assert.equal(headers?.authorization, `Bearer ${SECRET}`);

  const other = await create(target.url.replace('/hook', '/refusing'), `Bearer ${REFERENCE}`);
  await callApi(`/v1/tasks/${other.id}/run`, 'POST');
  const { excerpt } = (await waitForRun(other.id, 1)).attempts[0] ?? {};
  assert.match(excerpt ?? '', /"authorization":"Bearer \$\{secret:token\}"/);
  assert.match(excerpt ?? '', /^Redirects to http:\/\/[^/]+\/moved\/refusing\/\$\{secret:token\}$/m);
  const findNotification = () => target.received.find(({ path: at }) => at === `/hook/failed?token=${SECRET}`);
  await until(
    () => findNotification() !== undefined,
    () => 'no failure notification arrived',
  );

  const job = (await callApi('/v1/tasks', 'POST', {
    schedule: NEVER_DUE,
    callback: { url: target.url, headers: { authorization: `Bearer ${REFERENCE}` } },
    completion: 'report',
  })) as { id: string };
  await callApi(`/v1/tasks/${job.id}/run`, 'POST');
  const sent = () => target.received.find(({ headers }) => headers['xcron-task-id'] === job.id)?.headers;
  await until(
    () => sent() !== undefined,
    () => 'the job was not called',
  );
  const { 'webhook-id': executionId, 'xcron-report-token': token } = sent() ?? {};
  const reported = await fetch(`${url}/v1/executions/${executionId}/report`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${token}` },
    body: JSON.stringify({
      status: 'succeeded',
      message: `with ${SECRET}, ${SECRET.replaceAll('-', '%2d')}, ${SECRET.replaceAll('-', '&#45;')} and ${token}`,
    }),
  });
  assert.equal(reported.status, 200, await reported.text());
  assert.equal(
    (await waitForRun(job.id, 1)).attempts[0]?.excerpt,
    `with ${REFERENCE}, ${REFERENCE}, ${REFERENCE} and \${secret:xcron-report-token}`,
  );

  const unknown = await create(target.url, '$' + '{secret:tokne}');
  assert.equal(unknown.code, 'callback_headers_refused');
  assert.match(unknown.detail ?? '', /secret "tokne" does not exist/);
  assert.match((await create(target.url, '$' + '{secret:}')).detail ?? '', /reference a secret like this/);

  const marked = join(directory, 'secrets', 'marked');
  writeFileSync(marked, '"sesame"');
  for (let times = 0; times < 2; times += 1) await create(target.url, '$' + '{secret:marked}');
  assert.equal(node.err().match(/quotation marks around the secret \\"marked\\" count as part of it/g)?.length, 1);
  rmSync(marked);

  rmSync(file);
  // A secret stays cached for up to a second after it was read.
  await until(
    async () => (await create(target.url, REFERENCE)).code !== undefined,
    () => 'the secret is still there',
  );
  await callApi(`/v1/tasks/${id}/run`, 'POST');
  const failed = await waitForRun(id, 2);
  assert.deepEqual(
    [failed.state, failed.attempts.map(({ error }) => error)],
    ['failed', ['secret_missing', 'secret_missing']],
  );
  assert.match(failed.attempts[0]?.excerpt ?? '', /secret "token" does not exist/);

  for (const path of ['/v1/tasks', `/v1/tasks/${id}`, `/v1/tasks/${id}/events`, '/v1/dead-letters', '/v1/stats'])
    await callApi(path);
  for (const path of ['/metrics', '/v1/debug/trace']) outputs.push(await (await fetch(`${url}${path}`)).text());
  node.kill('SIGTERM');
  assert.equal((await node.exited).code, 0, node.err());
  writeFileSync(file, `${SECRET}\n`);
  for (const args of [
    ['store', 'backup', 'copy', '--data-dir', 'data'],
    ['serve', '--print-config', ...settings],
    ['doctor', '--http-port', '0', ...settings],
  ]) {
    const result = await runCliProcess(t, args, { directory });
    assert.equal(result.code, 0, result.err);
    outputs.push(result.out, result.err);
  }
  assert.match(outputs.at(-2) ?? '', /ok +secrets +token in /);
  const written = globSync('{copy,data/**}', { cwd: directory })
    .map((name) => join(directory, name))
    .filter((path) => statSync(path).isFile())
    .map((path) => readFileSync(path, 'latin1'));
  const allTexts = [...outputs, ...written, node.out(), node.err()];
  // Sanity check: the search does find text that is present.
  assert.ok(written.filter((text) => text.includes(REFERENCE)).length >= 3);
  assert.ok(outputs.some((text) => text.includes(REFERENCE)));
  for (const text of allTexts) assert.ok(!text.includes(SECRET), text.slice(0, 2_000));
});

test('xcron doctor reports each malformed secret, and an unusable signing secret', async (t) => {
  const directory = createTemporaryDirectory(t);
  const checkSecrets = async (files: Readonly<Record<string, string | Buffer>>, ...more: string[]): Promise<string> => {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    const settings = ['--http-port', '0', '--data-dir', join(directory, 'data'), '--secrets-dir', directory, ...more];
    const { out } = await runCliInProcess(['doctor', ...settings], { XCRON_SECRET_OUTSIDE: 'hunter2' });
    for (const name of Object.keys(files)) rmSync(join(directory, name));
    return /^.* secrets .*$/m.exec(out)?.[0] ?? out;
  };
  const key = Buffer.alloc(48, 7).toString('base64');
  assert.match(
    await checkSecrets({ plain: 'a', saved: Buffer.from('\uFEFFb\r\n', 'utf16le') }),
    /^ok .* plain, saved in /,
  );
  const wrong = await checkSecrets({
    broken: 'hunter\u200b2',
    empty: ' ',
    marked: '"hunter2"',
    wrapped: `${key}\n${key}`,
    fine: 'a',
  });
  assert.match(wrong, /^warning .*"broken" has an invisible character.*"empty" is empty.*around the secret "marked"/);
  assert.match(wrong, /lines of the secret "wrapped" may be one wrapped value/);
  assert.doesNotMatch(wrong, /hunter|BwcH|fine/);
  assert.match(
    await checkSecrets({ billing: `"${key}"` }, '--signature', 'billing'),
    /callbacks cannot be signed.*remove the quot/,
  );
  assert.match(await checkSecrets({}, '--signature', 'outside'), /callbacks cannot be signed.*must be base64/);
  assert.match(await checkSecrets({ billing: key }, '--signature', 'billing'), /^ok .* billing in /);
});

test('--print-config names the secrets that a node with data could not use', async (t) => {
  const directory = createTemporaryDirectory(t);
  const data = join(directory, 'data');
  const secrets = join(directory, 'secrets');
  const check = (...more: string[]) =>
    runCliInProcess(['serve', '--print-config', '--data-dir', data, '--secrets-dir', secrets, ...more]);
  const refused = await check();
  assert.equal(refused.code, 2);
  assert.equal(refused.err.match(/secrets_dir .* does not exist/g)?.length, 1, refused.err);

  const { log } = groupPaths(data);
  mkdirSync(dirname(log), { recursive: true });
  writeFileSync(log, '');
  assert.match((await check()).err, /warning: secrets_dir .* does not exist/);
  mkdirSync(secrets);
  writeFileSync(join(secrets, 'token'), SECRET);
  assert.equal((await check()).err, '');
  assert.match((await check('--signature', 'token')).err, /warning: callbacks cannot be signed/);
  writeFileSync(join(secrets, 'token'), Buffer.from(SECRET, 'utf16le'));
  const { code, err } = await check();
  assert.equal(code, 0);
  assert.match(err, /warning: .*the secret "token" has/);
  assert.doesNotMatch(err, /sesame/);
});
