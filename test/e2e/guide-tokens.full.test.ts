// @needs python3

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, defineJob } from '../../src/client/client.ts';
import { startFakeNode } from '../cli/cli-harness.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { until, waitFor } from '../harness/wait.ts';
import { findBlock, METRICS_TOKEN, NODE_TOKEN, openGuideNode, quote } from './guide-tokens.ts';

const AUTHENTICATION = 'docs/security.md';
const JOBS = 'docs/jobs.md';
const WORKERS = 'docs/workers.md';

test('security.md: each token does what the page says', async (t) => {
  const { url, createNamedToken, mustRun, cli, runShell } = await openGuideNode(t);
  await runShell('', `XCRON_API_TOKEN=${NODE_TOKEN}\n${findBlock(AUTHENTICATION, 'authorization: Bearer')}`);
  const ci = await createNamedToken(AUTHENTICATION, 'ci');
  assert.match(await mustRun(ci, quote(AUTHENTICATION, /`(xcron token whoami)`/)), /token:ci/);
  await mustRun(NODE_TOKEN, quote(AUTHENTICATION, /`(xcron token revoke ci)`/));
  assert.match((await cli(ci, 'xcron task list')).err, /revoked/);

  const newsletter = connect({ url, token: await createNamedToken(AUTHENTICATION, 'newsletter') });
  const task = await newsletter.create({ schedule: NEVER_DUE, callback: { url: 'xcron://mail/send' } });
  assert.deepEqual(task.tags, ['mail']);

  const teamCommands = findBlock(AUTHENTICATION, 'create mail-app').replace(/^xcron token create.*/, '');
  assert.match(await runShell(await createNamedToken(AUTHENTICATION, 'mail-app'), teamCommands), /cleanup/);

  const jobs = { ping: defineJob('ping', { run: () => 'pong' }) };
  const shop = connect({ url, token: await createNamedToken(AUTHENTICATION, 'shop-cron') }).app('shop', jobs);
  const worker = await shop.work();
  assert.equal(await (await shop.ping.enqueue()).result(), 'pong');
  await worker.stop();
});

for (const [page, text, file, program] of [
  [WORKERS, 'receive(options', 'worker.mts', process.execPath],
  ['docs/python-sdk.md', 'xcron.Receiver(', 'worker.py', 'python3'],
] as const)
  test(`${page}: the worker receives a run with the token of workers.md`, async (t) => {
    const { admin, createNamedToken, write, start, waitForSuccess } = await openGuideNode(t);
    const { id } = await admin.create({ schedule: 'now', callback: { url: 'xcron://billing/invoices' } });
    write(file, findBlock(page, text));
    const { output } = start(await createNamedToken(WORKERS, 'billing-worker'), program, file);
    await waitForSuccess(id, output);
  });

test('worker-protocol.md: the example works with the roles that the page names', async (t) => {
  const page = 'docs/worker-protocol.md';
  const { createToken, runShell, waitForSuccess } = await openGuideNode(t);
  const [create = '', work = ''] = findBlock(page, 'poll()').split(/^(?=poll\(\))/m);
  const workerRoles = [/with a `(\w+)` token for the name/, /an `(\w+)` token that has the name/];
  for (const pattern of workerRoles) {
    const creator = await createToken(quote(page, /creates a task, which needs an `(\w+)` token/));
    const { id } = JSON.parse(await runShell(creator, create)) as { readonly id: string };
    await runShell(await createToken(quote(page, pattern), '--receive shell'), work);
    await waitForSuccess(id);
  }
});

test('jobs.md: the first example works with the token of the app', async (t) => {
  const { admin, createNamedToken, runModule } = await openGuideNode(t);
  const token = await createNamedToken(JOBS, 'clinic-app');
  const source = findBlock(JOBS, 'clinic.work(').replace('connect({', `connect({ token: '${token}',`);
  assert.match(await runModule(source), /Grace, your appointment is tomorrow/);
  assert.equal((await admin.get({ key: 'clinic:report' }))?.state, 'scheduled');
});

test('python-sdk.md: the worker of the app works with the token of jobs.md', async (t) => {
  const page = 'docs/python-sdk.md';
  const { admin, createNamedToken, write, start } = await openGuideNode(t);
  const token = await createNamedToken(JOBS, 'clinic-app');
  write('clinic.py', findBlock(page, 'class Reminder').replace('"clinic"', `"clinic", xcron.Client(token="${token}")`));
  const { output } = start('', 'python3', ...quote(page, /^python (-u -m xcron work .*)/m).split(' '));
  await admin
    .app('clinic', { remind: defineJob('remind', { run: (_: { data: object }) => {} }) })
    .remind.enqueue({ who: 'Ada' });
  await until(() => output().includes('reminding Ada'), output);
  assert.equal((await admin.get({ key: 'clinic:report' }))?.state, 'scheduled');
});

test('python-sdk.md: the job with retries prints the result that the page names', async (t) => {
  const page = 'docs/python-sdk.md';
  const { createNamedToken, write, start, runShell } = await openGuideNode(t);
  const token = await createNamedToken(JOBS, 'clinic-app');
  const app = findBlock(page, 'class Reminder').replace('"clinic"', `"clinic", xcron.Client(token="${token}")`);
  write('clinic.py', `${app}\n${findBlock(page, 'def send_invoice')}`);
  start('', 'python3', ...quote(page, /^python (-u -m xcron work .*)/m).split(' '));
  const printed = await runShell('', findBlock(page, 'send_invoice.enqueue').replace(/^python /, 'python3 '));
  assert.equal(printed.trim(), quote(page, /the command prints `(.+?)`/));
});

test('jobs.md: separate tokens register, run, count and pause jobs', async (t) => {
  const { url, createToken } = await openGuideNode(t);
  const report = defineJob('report', { schedule: NEVER_DUE, run: () => {} });
  const remind = defineJob('remind', { run: () => 'reminded' });
  const appWith = async (role: string, flags?: string) =>
    connect({ url, token: await createToken(role, flags) }).app('clinic', { remind, report });
  const receiver = await appWith(quote(JOBS, /A `(\w+)` token cannot register schedules/), '--receive clinic');
  const deployerRole = quote(JOBS, /from your deploy script with an `(\w+)` token/);
  const deployer = await appWith(deployerRole);
  await assert.rejects(receiver.work(), { status: 403 });
  await deployer.sync();
  const worker = await receiver.work({ sync: false });
  assert.equal(await (await deployer.remind.enqueue()).result(), 'reminded');
  await worker.stop();

  assert.equal((await deployer.report.counts()).scheduled, 1);
  await assert.rejects((await appWith(deployerRole, '--tag clinic')).report.counts(), { status: 403 });
  const operator = await appWith(quote(JOBS, /`resume\(\)` need an `(\w+)` token/));
  await operator.remind.pause();
  await operator.remind.resume();
  await assert.rejects(deployer.remind.pause(), { status: 403 });
});

test('jobs.md: each environment deploys and works with its token, and an operator rolls back', async (t) => {
  const page = 'docs/jobs.md';
  const { url, createNamedToken, createToken, mustRun, runModule } = await openGuideNode(t);
  let source = findBlock(page, "namespace: 'staging'");
  for (const namespace of ['production', 'staging']) {
    const token = await createNamedToken(page, `billing-${namespace}`);
    source = source.replace(`namespace: '${namespace}'`, `$&, token: '${token}'`);
    const app = connect({ url, token, namespace }).app('billing', {
      ping: defineJob('ping', { run: () => namespace }),
    });
    const worker = await app.work();
    assert.equal(await (await app.ping.enqueue()).result(), namespace);
    await worker.stop();
  }
  await runModule(source);
  const operator = await createToken(quote(page, /their type with an `(\w+)` token/));
  for (const command of findBlock(page, 'pause-jobs').trim().split('\n')) await mustRun(operator, command);
});

test('tasks.md: the role that the page names applies and exports an installation', async (t) => {
  const page = 'docs/tasks.md';
  const { folder, createToken, cli, mustRun, runShell } = await openGuideNode(t);
  const token = await createToken(quote(page, /changing settings needs the `(\w+)` role/));
  assert.match(await runShell(token, findBlock(page, 'cat > installation.yaml')), /key: newsletter/);
  // Without a change of settings, the page asks only for a token without a scope.
  await mustRun(await createToken('viewer'), 'xcron export --all');
  await mustRun(await createToken('editor'), `xcron apply ${join(folder, 'installation.yaml')}`);
  for (const scope of ['--tag shop', '--namespace shop'])
    assert.equal((await cli(await createToken('editor', scope), 'xcron export --all')).code, 1);
});

test('backups.md: the role that the page names downloads a backup', async (t) => {
  const page = 'docs/backups.md';
  const { folder, createToken, runShell } = await openGuideNode(t);
  const token = await createToken(quote(page, /from a running node, use an `(\w+)` token/));
  await runShell(token, findBlock(page, 'download.backup').replaceAll('/var/backups/xcron', join(folder, 'backups')));
  assert.ok(existsSync(join(folder, 'backups', 'download.backup')));
});

test('backups.md: the role that the page names changes the retention', async (t) => {
  const page = 'docs/backups.md';
  const { createToken, mustRun } = await openGuideNode(t);
  const token = await createToken(quote(page, /The operation needs the `(\w+)` role/));
  for (const command of findBlock(page, 'set-retention --runs 200').trim().split('\n')) await mustRun(token, command);
});

test('limits.md: an operator sets a quota, which a token of the namespace can only read', async (t) => {
  const page = 'docs/limits.md';
  const { createToken, createNamedToken, cli, mustRun, runShell } = await openGuideNode(t);
  const [set = '', read = ''] = findBlock(page, 'set-quota mail').split('\n');
  await mustRun(await createToken(quote(page, /no quotas until an (\w+) sets them/)), set);
  const team = await createNamedToken(AUTHENTICATION, 'mail-app');
  assert.match(await runShell(team, read), /10000/);
  assert.match((await cli(team, set)).err, /requires the role operator/);
});

test('monitoring.md: the metrics token reads the metrics and nothing else', async (t) => {
  const page = 'docs/monitoring.md';
  const { cli, runShell } = await openGuideNode(t);
  quote(page, /set `XCRON_METRICS_TOKEN` and give Prometheus that token/);
  assert.match(await runShell(METRICS_TOKEN, findBlock(page, '8000/metrics')), /^xcron_/m);
  assert.equal((await cli(METRICS_TOKEN, 'xcron task list')).code, 1);
});

test('http-callbacks.md: a target reports with its report token alone', async (t) => {
  const { admin, runShell, waitForSuccess } = await openGuideNode(t);
  const { url, requests } = await startFakeNode(t, () => ({ status: 202 }));
  const { id } = await admin.create({ schedule: 'now', completion: 'report', callback: { url } });
  const { headers } = await waitFor(
    () => requests[0],
    () => 'no callback has arrived',
  );
  const variables = `url='${headers['xcron-report-url']}' token='${headers['xcron-report-token']}'`;
  await runShell('', `${variables}\n${quote('docs/http-callbacks.md', /^curl --retry .*/m)}`);
  await waitForSuccess(id);
});

test('the runbook revokes a leaked token', async (t) => {
  const { createNamedToken, cli, mustRun } = await openGuideNode(t);
  const leaked = await createNamedToken(AUTHENTICATION, 'ci');
  await mustRun(NODE_TOKEN, quote('ops/runbook.md', /Leaked .*`(xcron token revoke NAME)`/).replace('NAME', 'ci'));
  assert.match((await cli(leaked, 'xcron task list')).err, /revoked/);
});
