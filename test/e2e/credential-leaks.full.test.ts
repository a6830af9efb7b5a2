/**
 * Plants a distinct marker in each place that takes a credential, lets tasks and their alerts fail at targets that
 * repeat the request, and searches everything that the node then shows (I11).
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, nkeys } from 'nats';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { ADMIN_OPERATIONS } from '../../src/api/admin/operations.ts';
import { anyNodeSubject, eventSubject } from '../../src/api/admin/subjects.ts';
import { ROUTE_DOWN_FAILURES } from '../../src/node/scheduler/limits.ts';
import { isSecretSetting, SETTING_NAMES, toCliFlag } from '../../src/server/config/settings.ts';
import { formatSecretReference } from '../../src/tasks/callbacks/redact-secrets.ts';
import { NOTIFICATION_FORMATS } from '../../src/tasks/notifications/format-names.ts';
import { NOTIFICATION_TAG } from '../../src/tasks/notifications/notification-tag.ts';
import { createTemporaryDirectory, type RecordedRequest, runCliInProcess, startFakeNode } from '../cli/cli-harness.ts';
import { sendJson } from '../harness/client.ts';
import { startMockRelay } from '../harness/mock-relay.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { waitFor } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { writeCertificateFile } from '../node/delivery/http/test-servers.ts';
import { LeakSearch } from './leak-search.ts';
import { readAsViewer } from './viewer-reads.ts';

const CLUSTER = 'xcron';
const NAMESPACE = 'shop';
const TAG = 'team';
const PREFIXES = ['/v1', `/v1/namespaces/${NAMESPACE}`];

interface TaskJson {
  readonly id: string;
  readonly key?: string | null;
  readonly namespace?: string | null;
  readonly tags: readonly string[];
  readonly last_run: { readonly id: string; readonly attempts: number } | null;
}

/** The credentials come first, because a stored excerpt is short. */
function echo({ url, headers }: Pick<RecordedRequest, 'url' | 'headers'>): string {
  const values = Object.entries(headers).filter(([name]) => /auth|cookie|key|token/.test(name));
  return `Cannot serve ${url} with ${values.map(([, value]) => value).join(' and ')}.`;
}

/** One server is the target, the chat, the token endpoint, the proxy and the bucket. The path selects its response. */
async function startTarget(t: TestContext, search: LeakSearch) {
  const token = JSON.stringify({ access_token: search.plant('node', 'OAuth access token'), token_type: 'Bearer' });
  const hanging = Promise.withResolvers<null>();
  t.after(() => hanging.resolve(null));
  return startFakeNode(t, (request) => {
    const [, kind] = request.url.split(/[/?]/);
    const reportToken = request.headers['xcron-report-token'];
    if (reportToken !== undefined) search.track('node', 'report token', String(reportToken));
    if (kind === 'hooks') search.add('the body of an alert', request.body);
    if (kind === 'hang') return hanging.promise;
    if (kind === 'token') return { status: 200, body: token };
    if (kind === 'report') return { status: 202 };
    const body = JSON.stringify({ error: echo(request) });
    if (kind === 'redirect') return { status: 302, headers: { location: `/login?next=${request.url}` }, body };
    return { status: kind === 'ok' ? 200 : 400, body };
  });
}

/** Writes the node's files, and returns its environment. The guides pass credentials in variables. */
function configureNode(directory: string, origin: string, relayPort: number, search: LeakSearch) {
  const plant = (name: string): string => search.plant('node', name);
  const hook = (name: string): string => `${origin}/hooks/${plant(`${name}, path`)}?key=${plant(`${name}, query`)}`;
  mkdirSync(join(directory, 'secrets', NAMESPACE), { recursive: true });
  for (const name of ['header', 'path', 'query', 'hook', 'signing', 'rotated', `${NAMESPACE}/header`])
    writeFileSync(join(directory, 'secrets', name), plant(`secret file "${name}"`));
  const clients = Object.entries({ accepted: 'token', refused: 'fail' }).map(([name, path]) => {
    writeFileSync(join(directory, name), plant(`secret of the ${name} OAuth client`));
    const fields = { origins: [origin], token_url: `${origin}/${path}`, client_id: 'id', client_secret_file: name };
    return [`[oauth2.${name}]`, ...Object.entries(fields).map(([key, value]) => `${key} = ${JSON.stringify(value)}`)];
  });
  const { cert, key } = createSelfSigned('client');
  search.track('node', 'key of a client certificate', key.split('\n')[2] ?? '');
  writeFileSync(join(directory, 'tls.crt'), cert);
  writeFileSync(join(directory, 'tls.key'), key);
  clients.push([
    '[certificate.shop]',
    'origins = ["https://shop.invalid"]',
    'cert_file = "tls.crt"',
    'key_file = "tls.key"',
  ]);
  writeFileSync(join(directory, 'credentials.toml'), clients.flat().join('\n'));
  return {
    XCRON_API_TOKEN: plant('XCRON_API_TOKEN'),
    XCRON_METRICS_TOKEN: plant('XCRON_METRICS_TOKEN'),
    XCRON_CLUSTER_SECRET: plant('XCRON_CLUSTER_SECRET'),
    XCRON_ON_FAILURE_URL: hook('XCRON_ON_FAILURE_URL'),
    XCRON_ON_TARGET_URL: hook('XCRON_ON_TARGET_URL'),
    XCRON_ON_PROBLEM_URL: hook('XCRON_ON_PROBLEM_URL'),
    XCRON_HEARTBEAT_URL: hook('XCRON_HEARTBEAT_URL'),
    XCRON_SECRETS_DIR: join(directory, 'secrets'),
    XCRON_SECRET_VARIABLE: plant('XCRON_SECRET_VARIABLE'),
    XCRON_CALLBACK_CREDENTIALS: join(directory, 'credentials.toml'),
    XCRON_CALLBACK_PROXY: origin,
    XCRON_CALLBACK_PROXY_LOGIN: `user:${plant('XCRON_CALLBACK_PROXY_LOGIN')}`,
    XCRON_SMTP_URL: `smtp://localhost:${relayPort}`,
    XCRON_SMTP_LOGIN: `user:${plant('XCRON_SMTP_LOGIN')}`,
    XCRON_MAIL_FROM: 'xcron@example.com',
    XCRON_MAIL_ALLOW: 'example.com',
    XCRON_BACKUP_TO: 's3://bucket',
    XCRON_BACKUP_S3_ENDPOINT: origin,
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: plant('AWS_SECRET_ACCESS_KEY'),
    AWS_SESSION_TOKEN: plant('AWS_SESSION_TOKEN'),
    AWS_EC2_METADATA_DISABLED: 'true',
    XCRON_LOG_LEVEL: 'debug',
  };
}

/** Returns the tasks by key. Each has its own notification URL, because alerts to one URL are summarized. */
function defineTasks(origin: string, search: LeakSearch) {
  const plant = (name: string): string => search.plant('task', name);
  const secret = formatSecretReference;
  const request = (path: string, name = 'callback') => ({
    url: `${origin}/${path}?key=${plant(`${name}, query`)}`,
    headers: {
      authorization: `Bearer ${plant(`${name}, authorization`)}`,
      'x-api-key': plant(`${name}, x-api-key`),
      cookie: `session=${plant(`${name}, cookie`)}`,
    },
  });
  const hook = (key: string, name = 'on_failure') => request(`hooks/${key}/${plant(`${name}, path`)}`, name);
  const bearer = (name: string) => ({ authorization: `Bearer ${secret(name)}` });
  const basic = { authorization: `Basic ${btoa(`user:${plant('callback, Basic password')}`)}` };
  const failing = {
    basic: { callback: { url: `${origin}/fail`, headers: basic } },
    edited: { callback: request('fail', 'former callback') },
    redirected: { callback: request('redirect') },
    rejected: { callback: request('ok'), success_if: { contains: ['done'] } },
    referenced: {
      callback: {
        url: `${origin}/fail/${secret('path')}?key=${secret('query')}`,
        headers: { ...bearer('header'), 'x-api-key': secret('variable') },
      },
      signature: 'signing',
      on_failure: { url: `${origin}/hooks/${secret('hook')}` },
    },
    oauth: { callback: { url: `${origin}/fail`, headers: bearer('accepted') } },
    'oauth-refused': { callback: { url: `${origin}/fail`, headers: bearer('refused') } },
    // Only the proxy gets this request, and it resolves no name.
    proxied: { callback: { url: 'http://shop.invalid/fail' } },
    reported: { callback: { url: `${origin}/report`, headers: bearer('rotated') }, completion: 'report' },
    job: { callback: { url: 'xcron://app/mail', headers: { ...request('').headers, ...bearer('rotated') } } },
    mailed: { callback: request('fail'), on_failure: { url: 'mailto:ops@example.com' } },
    'node-alert': { callback: request('fail'), on_failure: undefined },
    ...Object.fromEntries(
      NOTIFICATION_FORMATS.map((format) => [
        format,
        { callback: request('fail'), on_failure: { ...hook(format), format } },
      ]),
    ),
    succeeded: { callback: request('ok'), on_success: hook('succeeded', 'on_success') },
    hanging: { callback: request('hang') },
  };
  const common = { schedule: DISTANT_CRON, tags: [TAG], retry: { attempts: 1 } };
  return Object.entries(failing).map(([key, task]) => ({ key, ...common, on_failure: hook(key), ...task }));
}

/** A node takes only one kind of NATS credentials, so the others are planted only here. */
async function printConfigurations(environments: readonly Record<string, string>[], search: LeakSearch): Promise<void> {
  for (const name of SETTING_NAMES.filter(isSecretSetting)) {
    const variable = `XCRON${toCliFlag(name).slice(1).replaceAll('-', '_').toUpperCase()}`;
    assert.ok(
      environments.some((environment) => variable in environment),
      `plant a marker in ${variable}`,
    );
  }
  for (const environment of environments) {
    const { code, out, err } = await runCliInProcess(['serve', '--print-config'], environment);
    assert.equal(code, 0, err);
    search.add('serve --print-config', out + err);
  }
}

async function runCommands(environment: Record<string, string>, file: string, tasks: TaskJson[], search: LeakSearch) {
  const run = async (words: string, ...rest: string[]) => {
    const { code, out, err } = await runCliInProcess([...words.split(' '), ...rest], environment);
    search.add(`xcron ${words}`, out + err);
    return { code, output: out + err };
  };
  for (const { id } of tasks)
    for (const command of ['task show', 'task history']) assert.equal((await run(command, id)).code, 0, command);
  assert.match((await run('apply --dry-run', file)).output, /referenced/);
  // A viewer's export may refuse, so its exit code is not checked.
  await run('export --all');
}

test('no credential appears in what a viewer can read, in logs, metrics, alerts or arguments', async (t) => {
  const search = new LeakSearch();
  const directory = createTemporaryDirectory(t);
  const target = await startTarget(t, search);
  let isLoginRefused = false;
  const certificate = createSelfSigned('localhost');
  const relay = await startMockRelay(t, {
    certificate,
    reply: (command) => (isLoginRefused && command.startsWith('AUTH') ? `535 ${command}` : undefined),
  });
  const login = { user: 'xcron', pass: search.plant('node', 'XCRON_NATS_PASSWORD') };
  const broker = await startNatsServer({ flags: ['--user', login.user, '--pass', login.pass] });
  const nats = await connect({ servers: broker.url, ...login });
  const published: string[] = [];
  nats.subscribe(eventSubject(CLUSTER, '>'), { callback: (_, message) => void published.push(message.string()) });

  const settings = {
    ...configureNode(directory, target.url, relay.port, search),
    SSL_CERT_FILE: writeCertificateFile(t, certificate.cert),
    ...{ XCRON_NATS_URL: broker.url, XCRON_NODE_ID: 'n1', XCRON_PEERS: 'n1', XCRON_NATS_EVENTS: 'true' },
  };
  const environment = { ...settings, XCRON_NATS_USER: login.user, XCRON_NATS_PASSWORD: login.pass };
  const starting = startNodeProcess(join(directory, 'data'), { environment });
  t.after(async () => {
    await Promise.allSettled([starting.then((started) => started.kill('SIGKILL')), nats.close()]);
    await broker.kill('SIGKILL');
  });
  const node = await starting;
  const asAdmin = { authorization: `Bearer ${environment.XCRON_API_TOKEN}` };
  const send = <T>(method: string, path: string, body?: object) => sendJson<T>(method, node.url + path, body, asAdmin);
  const listTasks = async (query: string) =>
    (await send<{ items: TaskJson[] }>('GET', `/v1/tasks?limit=200&${query}`)).items;
  const findRequest = (start: string) => target.requests.find(({ url }) => url.startsWith(start));

  const tokens: string[] = [];
  for (const [name, scope] of Object.entries({ all: {}, tag: { tags: [TAG] }, namespace: { namespace: NAMESPACE } })) {
    const { token } = await send<{ token: string }>('POST', '/v1/tokens', { name, role: 'viewer', ...scope });
    tokens.push(search.track('node', 'a created API token', token));
  }
  await send('POST', '/v1/cluster/trace', { on: true });
  await send('GET', '/v1/debug/trace');
  const healthCheck = `/ok?key=${search.plant('task', 'health check, query')}`;
  await send('POST', '/v1/cluster/set-target', { url: `${target.url}/ok`, health_check: healthCheck });

  const definitions = defineTasks(target.url, search);
  const inNamespace = definitions.filter(({ key }) => ['json', 'referenced', 'node-alert'].includes(key));
  for (const [at, prefix] of PREFIXES.entries()) {
    await send('PUT', `${prefix}/calendars/holidays`, { days: ['2040-01-01'] });
    for (const definition of at === 0 ? definitions : inNamespace) {
      const { id } = await send<TaskJson>('POST', `${prefix}/tasks`, definition);
      await send('POST', `/v1/tasks/${id}/run`, {});
    }
    await send('POST', `${prefix}/notifications/test`, {});
  }
  const testUrl = `${target.url}/hooks/${search.plant('task', 'URL of a test notification')}`;
  await send('POST', '/v1/notifications/test', { url: testUrl });
  // A route that is down is listed by name. It needs its own origin, because any response would end its outage.
  const down = await startFakeNode(t, (request) => ({ status: 503, body: echo(request) }));
  const topic = search.track('task', 'a topic of plain words', 'plain-words-topic');
  for (let count = 0; count < ROUTE_DOWN_FAILURES; count += 1)
    await send('POST', '/v1/notifications/test', { url: `${down.url}/${topic}` });
  await waitFor(async () => {
    const { items } = await send<{ items: { state: string; reason: string }[] }>('GET', '/v1/targets');
    return items.some(({ state, reason }) => state === 'down' && reason === '503');
  }, node.output);
  const enqueued = { app: 'app', job: 'queued', url: definitions.find(({ key }) => key === 'json')?.callback.url };
  for (const prefix of PREFIXES)
    await send('POST', `${prefix}/jobs`, { jobs: [{ ...enqueued, options: { retry: { attempts: 1 } } }] });

  // A target and a worker report with the value that they got, after the node has read its replacement.
  const poll = (fields: object) =>
    send<{ jobs: { lease: string; headers: RecordedRequest['headers'] }[] }>('POST', '/v1/receivers/app/poll', {
      id: crypto.randomUUID(),
      ...fields,
    });
  const job = await waitFor(async () => (await poll({ take: 1, wait_ms: 1_000, jobs: ['mail'] })).jobs[0], node.output);
  const reported = await waitFor(() => findRequest('/report'), node.output);
  const replacement = search.plant('node', 'secret file "rotated", new value');
  writeFileSync(join(directory, 'secrets', 'rotated'), replacement);
  await waitFor(async () => {
    const callback = { url: `${target.url}/ok/probe?key=${formatSecretReference('rotated')}` };
    await send('POST', '/v1/tasks', { schedule: 'now', name: 'probe', callback });
    return findRequest(`/ok/probe?key=${replacement}`);
  }, node.output);
  const text = echo({ url: '/', headers: job.headers });
  await poll({ results: [{ lease: job.lease, status: 400, text, error: { type: 'Error', stack: text } }] });
  await sendJson(
    'POST',
    String(reported.headers['xcron-report-url']),
    { status: 'failed', message: echo(reported) },
    { authorization: `Bearer ${reported.headers['xcron-report-token']}` },
  );

  await waitFor(() => relay.messages.length > 0, node.output);
  search.add('the body of an alert by mail', relay.messages.join().replaceAll('=\r\n', ''));
  isLoginRefused = true;
  await send('POST', '/v1/notifications/test', { url: 'mailto:ops@example.com' });
  const ownAlerts = definitions.filter(({ key }) => !['hanging', 'mailed', 'node-alert', 'referenced'].includes(key));
  const awaited = [...ownAlerts.map(({ key }) => `/hooks/${key}/`), '/hang', '/bucket'];
  await waitFor(
    () => awaited.every(findRequest),
    () => `no request to ${awaited.filter((start) => !findRequest(start))}\n${node.output()}`,
  );
  await send('PATCH', '/v1/tasks/key:edited', { callback: { url: `${target.url}/fail`, headers: {} } });
  await waitFor(async () => {
    const runs = await send<{ items: unknown[] }>('GET', '/v1/running?notifications=true');
    return runs.items.length <= 1;
  }, node.output);
  const last = await send<TaskJson>('POST', `${PREFIXES[1]}/tasks`, { ...inNamespace[0], key: 'last' });

  const listed = [...(await listTasks('')), ...(await listTasks(`tag=${NOTIFICATION_TAG}`))];
  const probes = new Set((await listTasks('name=probe')).slice(1).map(({ id }) => id));
  const tasks = [...new Map(listed.filter(({ id }) => !probes.has(id)).map((task) => [task.id, task])).values()];
  const changed = definitions.map(({ key }) => ({ key, schedule: '@daily', callback: { url: `${target.url}/new` } }));
  const unsearched = await readAsViewer(
    {
      url: node.url,
      tokens,
      subjects: tasks.map(({ id, namespace, last_run }) => ({
        ...{ id, task_id: id, run: '1', name: 'holidays' },
        ...(namespace && { namespace }),
        ...(last_run && { execution_id: last_run.id }),
      })),
      queries: {
        ...{ task_id: tasks.map(({ id }) => id), tag: [TAG, NOTIFICATION_TAG], target: [target.url] },
        ...{ namespace: [NAMESPACE], app: ['app'], runs: ['3'], limit: ['200'], format: ['@daily'] },
      },
      bodies: {
        '/v1/tasks/bulk': [{ dry_run: true, tasks: changed }],
        '/v1/jobs/results': [{ jobs: tasks.map(({ id }) => ({ id, run: 1 })) }],
        '/v1/schedule/preview': changed,
        '/v1/receivers/{name}/poll': [{ id: 'poll', take: 1 }],
        '/v1/calendars/{name}': [{ days: ['2040-01-02'] }],
      },
      markedUrls: [...new Set([target, down].flatMap((one) => one.requests.map(({ url }) => one.url + url)))],
      endOfStream: last.id,
    },
    search,
  );

  for (const operation of ADMIN_OPERATIONS.filter(({ access }) => access === 'read')) {
    const reply = await nats.request(anyNodeSubject(CLUSTER, operation), '{}', { timeout: 60_000 });
    assert.ok(reply.json<{ ok: boolean }>().ok, `${operation.name}: ${reply.string()}`);
    search.add(`NATS ${operation.name}`, reply.string());
  }
  await waitFor(() => published.some((event) => event.includes(last.id)), node.output);
  search.add('NATS events', published.join('\n'));

  const file = join(directory, 'tasks.json');
  writeFileSync(file, JSON.stringify({ tasks: changed }));
  await runCommands({ XCRON_SERVER: node.url, XCRON_API_TOKEN: tokens[0] ?? '' }, file, tasks, search);
  const seed = search.track('node', 'XCRON_NATS_SEED', Buffer.from(nkeys.createUser().getSeed()).toString());
  const otherLogins = [{ XCRON_NATS_TOKEN: search.plant('node', 'XCRON_NATS_TOKEN') }, { XCRON_NATS_SEED: seed }];
  await printConfigurations([environment, ...otherLogins.map((other) => ({ ...settings, ...other }))], search);

  const download = async (path: string): Promise<string> => {
    const response = await fetch(node.url + path, { headers: asAdmin });
    assert.equal(response.status, 200, path);
    return Buffer.from(await response.arrayBuffer()).toString('latin1');
  };
  for (const path of ['/metrics', '/openapi.json']) search.add(`GET ${path}`, await download(path));
  const backup = await download('/v1/backup');
  assert.ok(backup.includes(search.plant('task', 'callback, query')), 'the search cannot read the backup');
  search.search('a backup', backup, 'node');
  search.add('the arguments of the process', readFileSync(`/proc/${node.pid}/cmdline`, 'utf8'));
  search.add('the log', node.output());

  const findings = [
    ...search.listLeaks().map((leak) => `leaked: ${leak}`),
    ...unsearched.map((route) => `not searched: ${route}`),
  ];
  assert.ok(findings.length === 0, `\n${findings.join('\n')}`);
});
