import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

const keysOf = (calls: readonly string[]): string[] => calls.map((call) => call.split(' ')[0]);

/** Reports the end of the newest request to a task with `completion: report`. */
function succeed({ target, client }, key: string) {
  const { headers } = target.received.findLast(({ path }) => path === `/${key}`);
  return client().report({ id: headers['webhook-id'], token: headers['xcron-report-token'] }, { status: 'succeeded' });
}

describe('a trial', () => {
  test('runs each step once and in order, although last night has succeeded', async (t) => {
    const fixture = await startLinkedTasks(t);
    const { put, client, advance, takeCalls, statuses } = fixture;
    await put('dump', { schedule: NIGHTLY });
    await put('upload', { after: ['dump'], completion: 'report' });
    await put('verify', { after: ['dump'] });
    await put('prune', { after: ['upload', 'verify'] });
    await put('summary', { schedule: '0 8 * * *', after: ['prune'] });
    statuses.upload = 202;
    await advance('01T02:00');
    await succeed(fixture, 'upload');
    await advance('01T12:00');
    assert.equal(takeCalls().length, 5);

    await client().run({ key: 'dump' }, { chain: true });
    await advance('01T12:01');
    assert.deepEqual(takeCalls().sort(), ['dump 01T12:00', 'upload 01T12:00', 'verify 01T12:00']);
    await assert.rejects(client().run({ key: 'dump' }, { chain: true }), { code: 'chain_busy' });
    await succeed(fixture, 'upload');
    await advance('01T12:02');
    assert.deepEqual(takeCalls(), ['prune 01T12:00', 'summary 01T12:00']);
  });

  test('cancels the steps after a failure, which are not blocked and do not alert', async (t) => {
    const { put, client, advance, statuses, states, alerts } = await startLinkedTasks(t);
    await put('a', { schedule: '0 23 * * *' });
    await put('b', { after: ['a'] });
    await put('c', { after: ['b'] });
    statuses.a = 400;
    await client().run({ key: 'a' }, { chain: true });
    await advance('01T03:00');
    assert.deepEqual([await states('b'), await states('c')], [['cancelled'], ['cancelled']]);
    assert.deepEqual(
      alerts.map(({ task }) => task.key),
      ['a'],
    );
    assert.notEqual((await client().get({ key: 'b' })).health, 'blocked');
  });

  test('releases no scheduled run of a night that has failed', async (t) => {
    const { put, client, advance, statuses, takeCalls } = await startLinkedTasks(t);
    await put('a', { schedule: NIGHTLY });
    await put('b', { schedule: '0 8 * * *', after: ['a'] });
    statuses.a = 400;
    await advance('01T03:00');
    statuses.a = 204;
    await client().run({ key: 'a' }, { chain: true });
    await advance('01T09:00');
    assert.deepEqual(takeCalls(), ['a 01T02:00', 'a 01T03:00', 'b 01T03:00']);
  });

  test('survives a restart and the rename of a step', async (t) => {
    const fixture = await startLinkedTasks(t);
    const { put, client, advance, stopUntil, statuses, takeCalls } = fixture;
    await put('a', { schedule: NIGHTLY, completion: 'report' });
    await put('b', { after: ['a'] });
    statuses.a = 202;
    await client().run({ key: 'a' }, { chain: true });
    await advance('01T00:01');
    await stopUntil('2027-03-01T00:02:00Z');
    await client().update({ key: 'a' }, { key: 'renamed' });
    await client().update({ key: 'b' }, { after: ['renamed'] });
    await succeed(fixture, 'a');
    await advance('01T00:03');
    assert.deepEqual(keysOf(takeCalls()), ['a', 'b']);
  });
});

describe('a due time during a trial', () => {
  for (const slow of ['first', 'second'])
    test(`waits for the trial's run of the ${slow} step, despite \`overlap: skip\` and \`start_within\``, async (t) => {
      const fixture = await startLinkedTasks(t);
      const { put, client, advance, statuses, takeCalls, alerts } = fixture;
      const fields = { overlap: 'skip', start_within: '5m', completion: 'report', deadline: '1h' } as const;
      await put('first', { schedule: NIGHTLY, ...(slow === 'first' && fields) });
      await put('second', { after: ['first'], ...(slow === 'second' && fields) });
      await advance('01T01:50');
      statuses[slow] = 202;
      await client().run({ key: 'first' }, { chain: true });
      await advance('01T02:20');
      assert.ok(!takeCalls().includes(`${slow} 01T02:00`));
      await succeed(fixture, slow);
      await advance('01T02:21');
      assert.ok(takeCalls().includes(`${slow} 01T02:00`));
      assert.deepEqual(alerts, []);
    });

  test('goes first if its task forbids overlap', async (t) => {
    const fixture = await startLinkedTasks(t);
    const { put, client, advance, statuses, takeCalls } = fixture;
    await put('a', { schedule: NIGHTLY });
    await put('b', { after: ['a'], overlap: 'queue', completion: 'report' });
    statuses.b = 202;
    await advance('01T02:01');
    await client().run({ key: 'a' }, { chain: true });
    await advance('01T02:02');
    assert.deepEqual(takeCalls(), ['a 01T02:00', 'b 01T02:00', 'a 01T02:01']);
    await succeed(fixture, 'b');
    await advance('01T02:03');
    assert.deepEqual(takeCalls(), ['b 01T02:01']);
  });
});

describe('a pause ends a trial', () => {
  for (const kind of ['task', 'job'])
    test(`at a ${kind} that still waits`, async (t) => {
      const fixture = await startLinkedTasks(t);
      const { put, putJob, work, pauseJobs, resumeJobs, client, advance, statuses, states, takeCalls } = fixture;
      await put('a', { schedule: '0 23 * * *', completion: 'report' });
      await putJob('b', { after: ['a'] });
      await put('c', { after: ['b'] });
      await work('b');
      statuses.a = 202;
      await client().run({ key: 'a' }, { chain: true });
      await advance('01T00:01');
      await (kind === 'job' ? pauseJobs('b') : client().pause({ key: 'b' }));
      await succeed(fixture, 'a');
      await advance('01T12:00');
      await (kind === 'job' ? resumeJobs('b') : client().resume({ key: 'b' }));
      await advance('01T12:01');
      assert.deepEqual(keysOf(takeCalls()), ['a']);
      assert.deepEqual([await states('b'), await states('c')], [['cancelled'], ['cancelled']]);
    });
});
