import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCliInProcess } from '../../../../cli/cli-harness.ts';
import { NIGHTLY, startVariables } from './variables-fixture.ts';

const LATE = { schedule: '0 23 * * *' };

test('a manual run releases no step of another day, and a repair runs that day', async (t) => {
  const { put, act, clock, failing, takePaths } = await startVariables(t);
  await put('dump', LATE);
  await put('upload', { after: ['dump'] });
  failing.add('/dump/2027-03-01');
  await clock.advance('2027-03-02T08:00:00Z');
  assert.match(String((await act('dump', 'run')).warnings), /neither starts nor releases.*upload/);
  assert.deepEqual(takePaths(), ['/dump/2027-03-01', '/dump/2027-03-02']);
  failing.clear();
  await act('dump', 'backfill', { chain: true, failed: true, from: '2027-03-01' });
  assert.deepEqual(takePaths(), ['/dump/2027-03-01', '/upload/2027-03-01']);
});

for (const [variables, expected] of [
  ['url', { run: 1, state: 'failed' }],
  ['off', { run: 2, state: 'succeeded' }],
] as const)
  test(`with variables ${variables}, the chain shows run ${expected.run} for a failed night after a manual run`, async (t) => {
    const { put, act, succeed, clock, target } = await startVariables(t);
    await put('dump', { ...LATE, variables });
    await put('upload', { after: ['dump'] });
    target.respond = () => 400;
    await clock.advance('2027-03-02T08:00:00Z');
    target.respond = () => 204;
    await act('dump', 'run');
    const { steps } = await succeed('GET', '/v1/tasks/key:upload/chain');
    assert.partialDeepStrictEqual(steps[0].run, expected);
    assert.equal(steps[1].run.awaits_upstream, expected.state === 'failed');
  });

test('the chain shows the failed night after a manual run with its own body', async (t) => {
  const { put, act, succeed, clock, target } = await startVariables(t);
  await put('dump', { ...LATE, variables: 'off' });
  await put('upload', { after: ['dump'] });
  target.respond = () => 400;
  await clock.advance('2027-03-02T08:00:00Z');
  target.respond = () => 204;
  await act('dump', 'run', { body: { table: 'users' } });
  const { steps } = await succeed('GET', '/v1/tasks/key:upload/chain');
  assert.deepEqual([steps[0].run.state, steps[1].run.awaits_upstream], ['failed', true]);
});

test('a later scheduled success stands in for no failed run, and a retry releases the step', async (t) => {
  const { put, act, clock, failing, takePaths } = await startVariables(t, '2027-03-01T22:30:00Z');
  await put('import', { schedule: '0 * * * *' });
  await put('report', { ...LATE, after: ['import'] });
  failing.add('/import/2027-03-01');
  await clock.advance('2027-03-02T00:30:00Z');
  assert.deepEqual(takePaths(), ['/import/2027-03-01', '/import/2027-03-02']);
  failing.clear();
  await act('import', 'executions/1/retry');
  assert.deepEqual(takePaths(), ['/import/2027-03-01', '/report/2027-03-01']);
});

test('a trial starts behind no task with variables, and leaves out a join with one', async (t) => {
  const { put, act, request, clock, takePaths } = await startVariables(t);
  for (const key of ['dump', 'outside']) await put(key, LATE);
  await put('upload', { after: ['dump'] });
  await put('join', { after: ['upload', 'outside'] });
  await clock.advance('2027-03-02T00:30:00Z');
  assert.equal(takePaths().length, 4);
  const { json } = await request('POST', '/v1/tasks/key:upload/run', { chain: true });
  assert.equal(json.code, 'chain_blocked');
  assert.match(json.detail, /after dump, which has variables/);
  assert.match(String((await act('dump', 'run', { chain: true })).warnings), /join needs outside, which has variables/);
  assert.deepEqual(takePaths(), ['/dump/2027-03-02', '/upload/2027-03-02']);
});

test('the command that continues a failed trial is accepted', async (t) => {
  const { put, act, failing, url, clock, takePaths } = await startVariables(t);
  await put('dump', NIGHTLY);
  await put('upload', { after: ['dump'] });
  failing.add('/upload/2027-03-01');
  await act('dump', 'run', { chain: true });
  takePaths();
  const { out } = await runCliInProcess(['task', 'chain', 'key:upload', '--server', url]);
  const [, id = ''] = /To continue: .*run (\d+) --chain/.exec(out) ?? [];
  const { code, err } = await runCliInProcess(['task', 'run', id, '--chain', '--server', url]);
  assert.equal(code, 0, err);
  await clock.advance('5s');
  assert.deepEqual(takePaths(), ['/dump/2027-03-01', '/upload/2027-03-01']);
});

test('the advice for a new upstream task with variables releases the first run', async (t) => {
  const { put, act, clock, takePaths } = await startVariables(t);
  await put('dump', { schedule: '0 6 * * *' });
  await act('dump', 'run');
  const { warnings } = await put('upload', { ...LATE, after: ['dump'] });
  assert.match(String(warnings), /backfill the latest due time of "dump"/);
  takePaths();
  await act('dump', 'backfill', { from: '2027-03-01' });
  await clock.advance('2027-03-01T23:30:00Z');
  assert.deepEqual(takePaths(), ['/dump/2027-03-01', '/upload/2027-03-01']);
});

for (const timing of [NIGHTLY, { ...NIGHTLY, schedule: '@every 24h', starts_at: '2027-03-01T23:30:00Z' }])
  test(`a step that inherits ${timing.schedule} has the date in the zone of its upstream task`, async (t) => {
    const { put, clock, takePaths } = await startVariables(t);
    await put('dump', timing);
    await put('upload', { after: ['dump'] });
    await clock.advance('2027-03-02T01:00:00Z');
    assert.deepEqual(takePaths(), ['/dump/2027-03-02', '/upload/2027-03-02']);
  });
