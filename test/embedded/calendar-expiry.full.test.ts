import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '../../src/client/client.ts';
import { startNode } from '../../src/embedded/embedded.ts';
import { CALENDAR_EXPIRY_WARNING_DAYS } from '../../src/schedule/limits.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli/cli-harness.ts';
import { until } from '../harness/wait.ts';
import { readProjectFile } from '../support/project-files.ts';
import { startRestartableNode } from './restartable-node.ts';

const DAY_MS = 86_400_000;
const NOW_MS = Date.now();
const inDays = (days: number): string => new Date(NOW_MS + days * DAY_MS).toISOString().slice(0, 10);

const waitForProblems = (url: string, count: number, headers = {}) =>
  until(
    async () => (await (await fetch(`${url}/v1/cluster`, { headers })).json()).problems.length === count,
    () => `there are not ${count} problems`,
  );

test('the metric and doctor report the calendars that unfinished tasks use, with shadowing', async (t) => {
  // The node's clock is a week behind, so that it accepts a calendar that has expired for doctor.
  const { client, url, target } = await startRestartableNode(t, `${inDays(-7)}T12:00:00Z`);
  const mail = connect({ url: url(), namespace: 'mail' });
  const task = (...except: string[]) => ({ schedule: '0 9 * * *', except, callback: { url: target.url } });
  const scrape = async () => {
    const text = await (await fetch(`${url()}/metrics`)).text();
    const samples = text.matchAll(/^xcron_calendar_last_day\w+\{calendar="(.*)",task_namespace="(.*)"\} (\d+)$/gm);
    return [...samples].map(([, name, namespace, seconds]) => [namespace, name, Number(seconds) * 1_000]);
  };
  const lastDays = { far: 62, near: CALENDAR_EXPIRY_WARNING_DAYS, office: 5, unused: 5 };
  for (const [name, days] of Object.entries(lastDays)) await client().setCalendar(name, [inDays(days)]);
  await mail.setCalendar('office', [inDays(-1)]);
  await mail.put('report', task('office', 'near'));
  await client().put('paused', task('far'));
  await client().pause({ key: 'paused' });
  assert.deepEqual(await scrape(), [
    ['', 'far', Date.parse(inDays(62))],
    ['mail', 'office', Date.parse(inDays(-1))],
    ['', 'near', Date.parse(inDays(60))],
  ]);

  const port = new URL(url()).port;
  const { out } = await runCliInProcess(['doctor', '--data-dir', createTemporaryDirectory(t), '--http-port', port]);
  assert.deepEqual(out.match(/(?<=^warning +calendars +)\S.*/gm), [
    `office expired on ${inDays(-1)}, so its tasks now run on holidays: update it with "xcron calendar set office FILE --namespace mail"`,
    `near expires on ${inDays(60)}, after which its tasks will run on holidays: update it with "xcron calendar set near FILE"`,
  ]);

  await mail.cancel({ key: 'report' });
  assert.deepEqual(await scrape(), [['', 'far', Date.parse(inDays(62))]]);
});

test('doctor reads the calendars with the API token, and says so if it has none', async (t) => {
  const token = 'a-token-that-is-long-enough-for-a-node';
  const node = await startNode({ dataDir: null, token });
  t.after(() => node.stop());
  await node.client.setCalendar('office', [inDays(5)]);
  const callback = { url: 'https://api.example/report' };
  await node.client.put('report', { schedule: '0 0 29 2 *', except: ['office'], callback });
  await waitForProblems(node.url, 1, { authorization: `Bearer ${token}` });
  const args = ['doctor', '--data-dir', createTemporaryDirectory(t), '--http-port', new URL(node.url).port];
  const withToken = await runCliInProcess(args, { XCRON_API_TOKEN: token });
  assert.match(withToken.out, /calendars +office expires on/);
  assert.doesNotMatch(withToken.out, /^warning +cluster /m);
  const withoutToken = await runCliInProcess(args);
  assert.match(withoutToken.out, /calendars +not checked.*401: set XCRON_API_TOKEN/);
  assert.match(withoutToken.out, /cluster +not checked.*401: set XCRON_API_TOKEN/);

  const run = (secret: string, ...command: string[]) =>
    runCliInProcess([...command, '--server', node.url], { XCRON_API_TOKEN: secret });
  const created = await run(token, 'token', 'create', 'tenant', '--role', 'viewer', '--namespace', 'mail', '--json');
  for (const command of [['status'], ['cluster', 'status']]) {
    assert.match((await run(token, ...command)).out, /^problem since \S+: Calendar office expires/m);
    assert.equal(JSON.parse((await run(JSON.parse(created.out).token, ...command, '--json')).out).problems, undefined);
  }
  assert.equal((await run(token, 'status')).code, 5);
});

test('the shipped alert has the threshold of doctor and the dashboard', () => {
  const rule = new RegExp(`xcron_calendar_last_day.* <= ${CALENDAR_EXPIRY_WARNING_DAYS} \\* 86400`);
  assert.match(readProjectFile('ops/prometheus/alerts.yaml'), rule);
});
