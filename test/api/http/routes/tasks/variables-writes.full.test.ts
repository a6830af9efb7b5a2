import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCliInProcess } from '../../../../cli/cli-harness.ts';
import { NIGHTLY, startVariables } from './variables-fixture.ts';

const ONCE = '2027-03-04T23:30:00Z';
const NEEDS_UTC = /\/timezone must be \\"UTC\\"/;

for (const nodeZone of ['UTC', 'Europe/Berlin'])
  test(`a one-time task with a local date needs an explicit UTC, on a node in ${nodeZone}`, async (t) => {
    const { put, request, toTask, target } = await startVariables(t, undefined, nodeZone);
    for (const schedule of [ONCE, 'in 5m', '2027-03-05T00:30:00', 'at(2027-03-05T00:30:00)', '1804203000'])
      for (const timezone of [undefined, 'Europe/Berlin'])
        assert.match((await request('POST', '/v1/tasks', toTask('a', { schedule, timezone }))).text, NEEDS_UTC);
    const callback = { url: `${target.url}/\${run.time}` };
    assert.equal((await put('instant', { schedule: ONCE, callback })).timezone, null);
    await put('off', { schedule: ONCE, variables: 'off' });
    await put('recurring', { schedule: '0 6 * * *' });
    await put('utc', { schedule: ONCE, timezone: 'UTC' });
    for (const [key, change] of [
      ['instant', { callback: { url: `${target.url}/\${run.day}` } }],
      ['off', { variables: 'url' }],
      ['recurring', { schedule: ONCE }],
      ['utc', { timezone: 'Europe/Berlin' }],
      ['utc', { timezone: null }],
    ] as const) {
      const path = `/v1/tasks/key:${key}`;
      assert.match((await request('PATCH', path, change)).text, NEEDS_UTC, key);
      assert.equal((await request('PATCH', path, { ...change, timezone: 'UTC' })).json.timezone, 'UTC', key);
    }
  });

test('a one-time task keeps its UTC through updates, a read and a put, and export and apply', async (t) => {
  const { put, patch, succeed, url, directory, clock, takePaths } = await startVariables(t, undefined, 'Europe/Berlin');
  await put('once', { schedule: '2027-03-09T10:00:00Z', timezone: 'UTC' });
  await patch('once', { name: 'renamed' });
  await patch('once', { schedule: ONCE });
  const { schedule, timezone, variables, callback } = await succeed('GET', '/v1/tasks/key:once');
  await succeed('PUT', '/v1/tasks/key:once', { schedule, timezone, variables, callback });
  const exported = await runCliInProcess(['export', '--server', url]);
  assert.match(exported.out, /timezone: UTC/, exported.err);
  const file = join(directory, 'tasks.yaml');
  writeFileSync(file, exported.out);
  const applied = await runCliInProcess(['apply', file, '--server', url]);
  assert.equal(applied.code, 0, applied.err);
  await clock.advance('2027-03-05T01:00:00Z');
  assert.deepEqual(takePaths(), ['/once/2027-03-04']);
});

test('a write is checked as it leaves the task, with the longest values', async (t) => {
  const { put, patch, request, toTask, target } = await startVariables(t);
  const create = async (callback: object) =>
    (await request('POST', '/v1/tasks', toTask('a', { ...NIGHTLY, variables: 'all', callback }))).text;
  const ids = `\${run.id}`.repeat(90);
  assert.match(await create({ url: `${target.url}/?${ids}` }), /URL longer than 2048/);
  assert.match(await create({ url: target.url, headers: { a: ids + 'x'.repeat(3_000) } }), /headers too long/);
  await put('day', { ...NIGHTLY, callback: { url: target.url, body: `\${run.dat}` } });
  assert.match((await request('PATCH', '/v1/tasks/key:day', { variables: 'all' })).text, /did you mean/);
  const callback = { url: `${target.url}/\${run.dat}` };
  assert.match((await request('PATCH', '/v1/tasks/key:day', { callback })).text, /did you mean/);
  assert.equal((await patch('day', { callback, variables: 'off' })).variables, 'off');
});

test('a write with variables warns of text that they do not replace', async (t) => {
  const { succeed, target } = await startVariables(t);
  const { url } = target;
  const dated = `${url}/\${run.date}`;
  for (const [fields, warning] of [
    [{ callback: { url: dated, body: { at: `\${run.unix:number}` } }, variables: 'url' }, /--variables all/],
    [{ callback: { url: dated }, variables: 'url', on_success: { url: dated } }, /only to the callback/],
    [{ callback: { url }, variables: 'url' }, /nothing to replace/],
    [{ callback: { url: dated, body: { at: `\${unix-1d}` } }, variables: 'all' }, /write \$\{run\.unix\}/],
    [{ callback: { url: dated, body: `echo \${date}` }, variables: 'url' }, /^$/],
    [{ callback: { url: dated }, variables: 'url', alert_after: 2 }, /alert_after/],
    [{ callback: { url, body: `echo \${run:-1}` } }, /^$/],
    [{ callback: { url: dated }, variables: 'url' }, /^$/],
  ] as const) {
    const task = { ...NIGHTLY, on_failure: { url }, ...fields };
    assert.match(String((await succeed('POST', '/v1/tasks', task)).warnings ?? ''), warning);
    const { items } = await succeed('POST', '/v1/tasks/bulk', { tasks: [task] });
    assert.match(String(items[0].warnings ?? ''), warning);
  }
});

test('the preview of a new task has the next values, and reads the callback only with variables', async (t) => {
  const { request } = await startVariables(t);
  const preview = (fields: object) => request('POST', '/v1/schedule/preview?count=1', { ...NIGHTLY, ...fields });
  const callback = {
    url: `https://shop.example/\${run.date-1d}`,
    headers: { a: `\${run.hour}` },
    body: [`\${run.day}`],
  };
  const noteOf = async (fields: object) => (await preview(fields)).json.next[0].note;
  assert.equal(await noteOf({ callback, variables: 'url' }), `\${run.date-1d} = 2027-03-01`);
  assert.match(await noteOf({ callback, variables: 'all', jitter: '5m' }), /hour\} = 00; \$\{run\.day\} = 02/);
  assert.equal(await noteOf({ callback: 7 }), undefined);
  assert.match((await preview({ callback: { url: `\${run.dat}` }, variables: 'url' })).text, /did you mean/);
  assert.match((await preview({ callback: { url: 7 }, variables: 'url' })).text, /must have strings/);
  assert.match((await preview({ callback, variables: 'url', schedule: ONCE })).text, NEEDS_UTC);
});
