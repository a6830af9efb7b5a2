import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { test } from 'node:test';
import { NIGHTLY, SIGNING_KEY, startVariables } from './variables-fixture.ts';

for (const [start, end, dates] of [
  ['03-26', '03-29', ['03-27', '03-28', '03-29']],
  ['10-29', '11-01', ['10-30', '10-31', '11-01']],
] as const)
  test(`runs, their preview and a backfill have each date once, from ${start} to ${end}`, async (t) => {
    const { put, act, succeed, clock, takePaths } = await startVariables(t, `2027-${start}T12:00:00Z`);
    await put('day', NIGHTLY);
    const { next } = await succeed('GET', '/v1/tasks/key:day/preview?count=3');
    assert.deepEqual(
      next.map(({ note }) => /\$\{run\.date\} = 2027-(.*)$/.exec(note)?.[1]),
      dates,
    );
    await clock.advance(`2027-${end}T12:00:00Z`);
    const paths = dates.map((date) => `/day/2027-${date}`);
    assert.deepEqual(takePaths(), paths);
    await act('day', 'backfill', { from: `2027-${start}T12:00:00Z`, again: true });
    assert.deepEqual(takePaths(), paths);
  });

test('a run that jitter or a holiday moves to another day has its nominal date', async (t) => {
  const { put, act, succeed, clock, takePaths, target } = await startVariables(t);
  await put('jitter', { schedule: '59 59 23 1 3 *', jitter: '12h' });
  await put('holiday', { schedule: '0 6 3 * *', except: ['2027-03-03'], otherwise: 'next_workday' });
  assert.match((await succeed('GET', '/v1/tasks/key:holiday/preview')).next[0].note, /= 2027-03-03$/);
  await clock.advance('2027-03-05T00:00:00Z');
  assert.deepEqual(takePaths(), ['/jitter/2027-03-01', '/holiday/2027-03-03']);
  assert.match(String(target.received[1]?.headers['xcron-scheduled-at']), /^2027-03-04/);
  await act('holiday', 'backfill', { from: '2027-03-01T12:00:00Z', again: true });
  assert.deepEqual(takePaths(), ['/holiday/2027-03-03']);
});

for (const variables of ['url', 'off'])
  test(`a change of the zone changes no retry of a run that began with variables ${variables}`, async (t) => {
    const { put, patch, act, clock, failing, takePaths } = await startVariables(t);
    failing.add('/day/2027-03-02').add('/day/$%7Brun.date%7D');
    await put('day', { ...NIGHTLY, variables });
    await clock.advance('2027-03-02T01:00:00Z');
    takePaths();
    await patch('day', { variables: 'url' });
    await act('day', 'executions/1/retry');
    await patch('day', { schedule: '30 23 * * *', timezone: 'UTC' });
    await act('day', 'executions/1/retry');
    assert.deepEqual(takePaths(), ['/day/2027-03-02', '/day/2027-03-02']);
  });

test('a signed request has its values, and the run shows it after any edit', async (t) => {
  const { put, patch, act, succeed, clock, target } = await startVariables(t);
  const body = { day: `\${run.date-1d}`, at: `\${run.unix:number}` };
  const callback = { url: `${target.url}/r?id=\${run.id}`, headers: { 'x-month': `\${run.month}` }, body };
  await put('day', { ...NIGHTLY, variables: 'all', signature: 'signing', callback });
  await clock.advance('2027-03-02T01:00:00Z');
  const [received] = target.received;
  assert.ok(received !== undefined);
  const { path, headers } = received;
  assert.deepEqual([path, headers['x-month']], [`/r?id=${headers['webhook-id']}`, '03']);
  assert.deepEqual(JSON.parse(received.body), { day: '2027-03-01', at: Date.UTC(2027, 2, 1, 23, 30) / 1_000 });
  const signed = `${headers['webhook-id']}.${headers['webhook-timestamp']}.${received.body}`;
  assert.equal(headers['webhook-signature'], `v1,${createHmac('sha256', SIGNING_KEY).update(signed).digest('base64')}`);

  await act('day', 'run', { body });
  assert.deepEqual(JSON.parse(target.received[1]?.body ?? ''), body);
  for (const change of [{ name: 'a' }, { timezone: 'America/Denver' }, { variables: 'off' }]) {
    await patch('day', change);
    const { sent } = await succeed('GET', '/v1/tasks/key:day/executions/1');
    assert.deepEqual(
      [sent.url, sent.headers, sent.body],
      [target.url + path, { 'x-month': '03' }, JSON.parse(received.body)],
    );
  }
});

test('with variables off, a request and its record keep their text', async (t) => {
  const { put, patch, succeed, clock, target } = await startVariables(t);
  const body = { day: `\${run.date}`, at: `\${run.unix:number}` };
  await put('day', { ...NIGHTLY, variables: 'off', callback: { url: `${target.url}/r?d=\${run.date}`, body } });
  await clock.advance('2027-03-02T01:00:00Z');
  assert.deepEqual([target.received[0]?.path, target.received[0]?.body], [`/r?d=\${run.date}`, JSON.stringify(body)]);
  await patch('day', { variables: 'all' });
  assert.deepEqual((await succeed('GET', '/v1/tasks/key:day/executions/1')).sent.body, body);
});

test('a daily URL makes no new route, breaker or metric series', async (t) => {
  const { put, request, clock, url, target } = await startVariables(t);
  target.respond = ({ path }) => (path.includes('broken') ? 503 : 204);
  await put('day', { schedule: '0 12 * * *' });
  await put('broken', { schedule: '0 12 * * *', retry: { attempts: 1 } });
  async function listSeries(): Promise<string[]> {
    const metrics = await (await fetch(`${url}/metrics`)).text();
    return metrics.match(/^xcron_(?!http_|api_)[^ ]+/gm) ?? [];
  }
  await clock.advance('2027-03-03T12:01:00Z');
  const series = await listSeries();
  await clock.advance('2027-03-06T12:01:00Z');
  assert.equal(new Set(target.received.map(({ path }) => path)).size, 10);
  assert.deepEqual(await listSeries(), series);
  const { text } = await request('GET', '/v1/targets/stats?window=day');
  assert.match(text, /\/day\//);
  assert.doesNotMatch(text + (await request('GET', '/v1/targets')).text, /\/2027-/);
});
