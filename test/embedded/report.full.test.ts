import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Compile } from 'typebox/compile';
import { occurrenceReportRoute } from '../../src/api/http/routes/runs/occurrence-report.ts';
import { formatCsvRows } from '../../src/cli/report/report.ts';
import { connect, type ReportFilter, receive } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { startRestartableNode } from './restartable-node.ts';

async function startReportingNode(t: TestContext, startsAt: string) {
  const node = await startRestartableNode(t, startsAt);
  return {
    ...node,
    cli: (...args: readonly string[]) => runCliInProcess([...args, '--server', node.url()]),
    async report(filter: ReportFilter) {
      const [report] = await Array.fromAsync(node.client().taskReports(filter));
      assert.ok(report !== undefined);
      return report;
    },
  };
}

/** Runs two daily tasks from 1 to 7 March. The run of `export` fails on the 2nd, and both miss the 4th and the 5th. */
async function startEventfulWeek(t: TestContext) {
  const node = await startReportingNode(t, '2027-03-01T00:00:00Z');
  const { clock, target, client, put, stopUntil } = node;
  target.respond = ({ path, headers }) =>
    path === '/export' && headers['xcron-scheduled-at'] === '2027-03-02T09:00:00.000Z' ? 400 : 204;
  const daily = { schedule: '0 9 * * *', misfire: 'skip', retry: { attempts: 1 } } as const;
  await put('export', { ...daily, tags: ['billing'], on_failure: { url: `${target.url}/alerts` } });
  await put('other', daily);
  await clock.advance('2027-03-03T00:00:00Z');
  await client().skip({ key: 'export' });
  await clock.advance('2027-03-04T00:00:00Z');
  await stopUntil('2027-03-05T12:00:00Z');
  await clock.advance('2027-03-07T12:00:00Z');
  return node;
}

test('the report accounts for every occurrence, and names the exceptions', async (t) => {
  const { clock, client, url, cli, report } = await startEventfulWeek(t);
  const page = await (await fetch(`${url()}/v1/report`)).json();
  assert.ok(Compile(occurrenceReportRoute.success.schema).Check(page), JSON.stringify(page));
  const { total, days = [], exceptions, unknown_period } = await report({ key: 'export' });
  const { outcomes: _, ...counts } = total;
  assert.deepEqual(counts, { due: 7, succeeded: 3, failed: 1, skipped: 1, missed: 2, pending: 0, counts_only: false });
  assert.deepEqual(
    days.map(({ date, outcomes }) => `${date.slice(8)} ${Object.entries(outcomes)}`),
    [
      '01 succeeded,1',
      '02 failed,1',
      '03 manual,1',
      '04 no_sender,1',
      '05 no_sender,1',
      '06 succeeded,1',
      '07 succeeded,1',
    ],
  );
  assert.deepEqual(
    exceptions.map(({ outcome, from, through, count }) => [outcome, from, through, count]),
    [
      ['no_sender', '2027-03-04T09:00:00.000Z', '2027-03-05T09:00:00.000Z', 2],
      ['failed', '2027-03-02T09:00:00.000Z', '2027-03-02T09:00:00.000Z', 1],
    ],
  );
  assert.equal(unknown_period, null);

  const table = await cli('report');
  assert.equal(table.code, 5);
  assert.match(table.out, /^key:export +7 +3 +1 +1 +2 +0 +manual 1, no_sender 2$/m);
  assert.match(table.out, /^key:export +failed +1 +2027-03-02T09:00:00.000Z$/m);
  // The failure notification is a third task, which the report omits.
  assert.match(table.out, /^2 tasks: 14 due · 8 succeeded · 1 failed · 1 skipped · 4 missed · 0 pending$/m);
  assert.match(table.out, /Only retained tasks and jobs are covered/);
  assert.match((await cli('report', '--tag', 'xcron:notice')).out, /^1 task: 1 due · 1 succeeded/m);
  assert.match((await cli('report', '--tag', 'billing', '--days')).out, /^2027-03-03 +1 +0 +0 +1 +0 +0 +manual 1$/m);
  assert.equal((await cli('report', '--since', '2027-03-03', '--until', '2027-03-03')).code, 0);
  assert.equal((await cli('report', '--since', '2d', '--json')).code, 0);
  assert.equal((await cli('report', '--since', '3d', '--csv')).code, 5);

  await client().backfill({ key: 'other' }, { from: '2027-03-01T00:00:00Z' });
  await clock.advance('1m');
  const repaired = await cli('report', '--key', 'other');
  assert.deepEqual([repaired.code, /7 due · 7 succeeded/.test(repaired.out)], [0, true]);
});

test('invalid options and a filter without a match have other exit codes than missing runs', async (t) => {
  const { cli, url } = await startReportingNode(t, '2027-03-01T00:00:00Z');
  const cases = [
    [['--since', 'yesterday'], 2, /--since must be a duration/],
    [['--until', '2027-02-30'], 2, /--until must be a duration/],
    [['--since', '1d', '--until', '2d'], 2, /must be later than since/],
    [['--since', '2028-01-01'], 2, /must not be in the future/],
    [['--timezone', 'Mars/Olympus'], 2, /Unknown time zone/],
    [['--json', '--csv'], 2, /cannot be used with/],
    [['--key', 'typo'], 1, /no task matches/],
  ] as const;
  for (const [args, code, message] of cases) {
    const result = await cli('report', ...args);
    assert.equal(result.code, code, args.join(' '));
    assert.match(result.err, message);
  }
  for (const query of ['since=1y', 'cursor=x', 'days=1']) {
    const response = await fetch(`${url()}/v1/report?${query}`);
    assert.equal(response.status, 400, await response.text());
  }
  assert.equal((await cli('report', '--since', '999999999d')).code, 0);
});

test("days follow the task's time zone across a clock change, unless another zone is given", async (t) => {
  const { clock, put, report } = await startReportingNode(t, '2027-03-26T12:00:00Z');
  await put('hourly', { schedule: '@hourly', timezone: 'Europe/Berlin' });
  await clock.advance('2027-03-29T12:30:00Z');
  const dueByDay = async (filter: ReportFilter) =>
    (await report(filter)).days?.map(({ date, due }) => `${date} ${due}`);
  const weekend = { since: '2027-03-27', until: '2027-03-28' };
  assert.deepEqual(await dueByDay(weekend), ['2027-03-27 24', '2027-03-28 23']);
  assert.deepEqual(await dueByDay({ ...weekend, timezone: 'UTC' }), ['2027-03-27 24', '2027-03-28 24']);
  assert.deepEqual(await dueByDay({ since: '3h', until: '2h' }), ['2027-03-29 1']);
  assert.equal(await dueByDay({ days: false }), undefined);
});

test('a moved run is counted on its nominal day, and workers get its nominal time', async (t) => {
  const { clock, client, url, report } = await startReportingNode(t, '2027-01-30T12:00:00Z');
  const received: string[] = [];
  const worker = receive({ url: url(), name: 'books' }, ({ nominalAt }) => void received.push(nominalAt.toISOString()));
  t.after(() => worker.stop());
  await worker.ready;
  const callback = { url: 'xcron://books/close' };
  await client().put('close', { schedule: '0 17 L * *', otherwise: 'next_workday', callback });
  await clock.advance('2027-02-02T00:00:00Z');
  const run = await client().execution({ key: 'close' }, 1);
  assert.deepEqual([run?.nominal_at, run?.scheduled_at], ['2027-01-31T17:00:00.000Z', '2027-02-01T17:00:00.000Z']);
  assert.deepEqual(received, ['2027-01-31T17:00:00.000Z']);
  assert.deepEqual(
    (await report({})).days?.map(({ date, succeeded }) => [date, succeeded]),
    [['2027-01-31', 1]],
  );
  await worker.stop();
});

test('time older than 366 days is unknown, and exceptions beyond the limit are counted', async (t) => {
  const { clock, target, put, cli, report } = await startReportingNode(t, '2027-01-01T00:00:00Z');
  target.respond = () => (target.received.length % 2 === 0 ? 400 : 204);
  await put('weekly', { schedule: '0 9 * * 1', retry: { attempts: 1 } });
  await clock.advance('2028-01-20T00:00:00Z');
  const { total, unknown_period, exceptions, more_exceptions } = await report({ since: '500d' });
  assert.deepEqual(unknown_period, { from: '2027-01-01T00:00:00.000Z', to: '2027-01-19T00:00:00.000Z' });
  assert.deepEqual([total.due, total.failed, exceptions.length, more_exceptions], [52, 26, 20, 6]);
  const { out } = await cli('report', '--since', '500d');
  assert.match(out, /unknown from 2027-01-01T00:00:00.000Z to 2027-01-19.*and 6 more/s);
});

test('a day with counts only is marked', async (t) => {
  const { clock, target, put, cli } = await startReportingNode(t, '2027-03-01T00:00:30Z');
  // Irregular failures, so that they do not form evenly spaced spans.
  target.respond = () => (Math.floor(target.received.length * Math.SQRT2) % 3 === 0 ? 400 : 204);
  await put('flaky', { schedule: '* * * * *', retry: { attempts: 1 } });
  await clock.advance('5h');
  assert.match((await cli('report', '--days')).out, /^2027-03-01 +300 .* counts only$/m);
});

test('pages cover the same period, and tokens only see their own tasks', async (t) => {
  const clock = movableClock('2027-03-01T00:30:00Z');
  const token = 'administrator-token-for-the-report';
  const node = await startNode({ clock, token, receivers: { jobs: () => {} } });
  t.after(() => node.stop());
  const task = { schedule: '@yearly', callback: { url: 'xcron://jobs/run' } };
  await node.client.putAll(Array.from({ length: 120 }, (_, at) => ({ ...task, key: `task-${at}` })));
  await node.client.put('tagged', { ...task, tags: ['billing'] });
  await connect({ url: node.url, token, namespace: 'team' }).put('of-team', task);
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const periods = new Set<string>();
  let count = 0;
  for await (const { from, to } of node.client.taskReports()) {
    periods.add(`${from} ${to}`);
    count += 1;
    if (count === 1) await clock.advance('1h');
  }
  assert.deepEqual([count, periods.size], [122, 1]);
  async function listKeys(scope: { readonly name: string; readonly tags?: string[]; readonly namespace?: string }) {
    const body = JSON.stringify({ role: 'viewer', ...scope });
    const created = await fetch(`${node.url}/v1/tokens`, { method: 'POST', headers, body });
    const { token: restricted } = (await created.json()) as { readonly token: string };
    const client = connect({ url: node.url, token: restricted, namespace: scope.namespace });
    return (await Array.fromAsync(client.taskReports())).map((report) => report.task.key);
  }
  assert.deepEqual(await listKeys({ name: 'by-tag', tags: ['billing'] }), ['tagged']);
  assert.deepEqual(await listKeys({ name: 'by-namespace', namespace: 'team' }), ['of-team']);
});

test('text stays text in the CSV', async (t) => {
  const { clock, put, cli, report } = await startReportingNode(t, '2027-03-01T00:00:00Z');
  const cells = [
    ['=HYPERLINK("x")', `"'=HYPERLINK(""x"")"`],
    ['@SUM(A1)', `"'@SUM(A1)"`],
    ['-1+2', `"'-1+2"`],
    ['007', `"'007"`],
    ['mar-1', `"'mar-1"`],
    ['TRUE', `"'TRUE"`],
    ['Zürich, "east"', '"Zürich, ""east"""'],
  ] as const;
  const rows = [
    '\uFEFFtask_id,namespace,key,name,timezone,date,due,succeeded,failed,skipped,missed,pending,outcomes,note',
  ];
  for (const [at, [name, cell]] of cells.entries()) {
    const { task } = await put(`k${at}`, { schedule: '0 9 * * *', name });
    rows.push(`"'${task.id}",,"k${at}",${cell},"UTC",2027-03-01,1,1,0,0,0,0,,`);
  }
  await clock.advance('12h');
  assert.deepEqual(await cli('report', '--csv'), {
    code: 0,
    out: rows.join('\n'),
    err: 'Only retained tasks and jobs are covered.',
  });
  // The API rejects control characters in names, but the CLI does not rely on that.
  const first = await report({});
  const [row] = formatCsvRows({ ...first, task: { ...first.task, name: 'a\r\n=b\u0007' } });
  assert.ok(row?.includes(',"a\r\n=b\\u{7}",'), row);
});

test('xcron task missed lists and filters missed due times', async (t) => {
  const { cli } = await startEventfulWeek(t);
  const listKeys = async (...args: readonly string[]) => (await cli('task', 'missed', ...args)).out.match(/key:\w+/g);
  assert.match(
    (await cli('task', 'missed')).out,
    /^2027-03-04T09:00:00.000Z +2027-03-05T\S+ +- +no_sender +key:export$/m,
  );
  assert.deepEqual(await listKeys('--all'), ['key:other', 'key:export']);
  assert.deepEqual(await listKeys('--key', 'other'), ['key:other']);
  assert.deepEqual(await listKeys('--tag', 'billing', '--reason', 'no_sender', '--since', '3d'), ['key:export']);
  assert.equal(await listKeys('--reason', 'overlap'), null);
  assert.match((await cli('task', 'missed', '--reason', 'downtime')).err, /the known reasons are no_sender, /);
  assert.match((await cli('task', 'missed', '--key', 'key:export')).err, /without the prefix "key:"/);
  assert.match((await cli('task', 'missed', '--key', 'exprot')).err, /or no task matches the filter/);
  assert.deepEqual(await cli('task', 'missed', '--since', '2027-03-06'), { code: 0, out: '', err: 'no missed runs' });
  assert.match((await cli('task', 'missed', '--limit', '1')).err, /showing the newest 1;/);
  assert.equal(JSON.parse((await cli('task', 'missed', '--json')).out).items.length, 2);
  assert.equal((await cli('task', 'missed', '--since', 'soon')).code, 2);
});

test('a backfill finds a pause beyond the retained runs, and needs --again across a change of the expression', async (t) => {
  const { clock, client, put, cli } = await startReportingNode(t, '2027-03-01T00:30:00Z');
  const key = { key: 'hourly' };
  await put(key.key, { schedule: '0 * * * *' });
  await client().pause(key);
  await clock.advance('3h');
  await client().resume(key);
  for (let edit = 0; edit < 60; edit += 1) await client().update(key, { name: `edit ${edit}` });
  await clock.advance('120h');
  const backfill = (from: string, ...args: readonly string[]) =>
    cli('task', 'backfill', 'key:hourly', '--dry-run', '--from', from, ...args);
  assert.match((await backfill('2027-03-01T00:30:00Z')).out, /^3 runs would be requested; 120 had run already/);
  await client().update(key, { schedule: '15 * * * *' });
  await clock.advance('1h');
  const refused = await backfill('2027-03-06T00:00:00Z');
  assert.equal(refused.code, 1);
  assert.match(refused.err, /changed at 2027-03-06T03:30:00.000Z.*--again/);
  assert.match((await backfill('2027-03-06T00:00:00Z', '--again')).out, /^5 runs would be requested/);
  assert.match((await backfill('2027-03-06T03:30:00Z')).out, /^0 runs would be requested; 1 had run already/);
});

test('replaced runs that failed are reported as failed, and only backfilled on request', async (t) => {
  const { clock, target, client, put, cli, stopUntil } = await startReportingNode(t, '2027-03-01T00:00:30Z');
  target.respond = ({ headers }) => (String(headers['xcron-scheduled-at']) < '2027-03-01T00:04' ? 500 : 204);
  await put('sync', { schedule: '* * * * *', overlap: 'replace' });
  await clock.advance('4m');
  await stopUntil('2027-03-01T00:04:40Z');
  const failing = await cli('report');
  assert.equal(failing.code, 5);
  assert.match(failing.out, /4 due · 1 succeeded · 3 failed · 0 skipped/);
  const cancelled = await Array.fromAsync(client().allExecutions({ state: ['cancelled'] }));
  assert.deepEqual(
    cancelled.map(({ counts_as }) => counts_as),
    ['failed', 'failed', 'failed'],
  );

  target.respond = () => 204;
  const from = '2027-03-01T00:01:00Z';
  const backfill = async (...args: readonly string[]) =>
    (await cli('task', 'backfill', 'key:sync', '--from', from, ...args)).out;
  assert.deepEqual(await client().backfill({ key: 'sync' }, { from }), { runs: 0, ran_already: 4, failed: 3 });
  assert.match(await backfill(), /^0 runs requested; 1 had run already.*\n3 left out that failed/);
  assert.match(await backfill('--failed'), /^3 runs requested/);
  await clock.advance('10s');
  assert.match((await cli('report')).out, /4 due · 4 succeeded/);
  assert.match(await backfill('--failed'), /^0 runs requested; 4 had run already/);
});
