import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { defineJob } from '../../src/client/client.ts';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

/** A task with `after` follows the same policies as one without it. Most cases run the two side by side. */

const HOURLY = '0 * * * *';
const callsOf = (calls: readonly string[], key: string): string[] =>
  calls.filter((call) => call.startsWith(`${key} `)).map((call) => call.slice(key.length + 1));
const describeAlerts = (alerts): string[] => alerts.map(({ task, at }) => `${task.key} ${at}`).sort();

describe('`start_within` of a dependent task', () => {
  const morning = { schedule: '0 9 * * *', start_within: '5m' };

  test('fails the run after downtime, and a retry sends it', async (t) => {
    const { put, advance, stopUntil, takeCalls, alerts, runs, client } = await startLinkedTasks(t);
    await put('a', { schedule: NIGHTLY });
    await put('plain', morning);
    await put('linked', { ...morning, after: ['a'] });
    await advance('01T08:00');
    await stopUntil('2027-03-01T20:00:00Z');
    await advance('01T20:01');
    assert.deepEqual(takeCalls(), ['a 01T02:00']);
    assert.deepEqual(describeAlerts(alerts), ['linked 01T20:00', 'plain 01T20:00']);
    const [failed] = await runs('linked');
    assert.match(failed.attempts[0].excerpt, /could not start within 5m/);
    await client().retry(failed);
    await advance('01T20:02');
    assert.deepEqual(takeCalls(), ['linked 01T09:00']);
  });

  test('also fails the run if retention has deleted the upstream run', async (t) => {
    const { put, advance, stopUntil, takeCalls, alerts, runs } = await startLinkedTasks(t);
    await put('a', { schedule: NIGHTLY, history: { age: '1h' } });
    await put('linked', { ...morning, after: ['a'] });
    await advance('01T08:00');
    assert.deepEqual(await runs('a'), []);
    await stopUntil('2027-03-01T20:00:00Z');
    await advance('01T20:01');
    assert.deepEqual([takeCalls(), describeAlerts(alerts)], [['a 01T02:00'], ['linked 01T20:00']]);
  });

  test('does not count the time until the upstream task has caught up', async (t) => {
    const { put, advance, stopUntil, takeCalls, alerts } = await startLinkedTasks(t);
    await put('a', { schedule: NIGHTLY, misfire: 'all' });
    await put('latest', { ...morning, after: ['a'] });
    await put('all', { ...morning, after: ['a'], misfire: 'all' });
    await stopUntil('2027-03-02T20:00:00Z');
    await advance('02T20:01');
    const calls = takeCalls().sort();
    assert.deepEqual([callsOf(calls, 'latest'), callsOf(calls, 'all')], [['02T09:00'], ['01T09:00', '02T09:00']]);
    assert.deepEqual(alerts, []);
  });

  test('keeps counting from the due time while the released run waits, and marks a run as late', async (t) => {
    const { put, putJob, advance, stopUntil, alerts, runs } = await startLinkedTasks(t);
    await put('a', { schedule: NIGHTLY });
    await put('late', { ...morning, after: ['a'] });
    await putJob('without-worker', { ...morning, after: ['a'] });
    await advance('01T08:00');
    await stopUntil('2027-03-01T09:04:00Z');
    await advance('01T09:20');
    assert.deepEqual(describeAlerts(alerts), ['without-worker 01T09:05']);
    const [{ late, released_at }] = await runs('late');
    assert.deepEqual([late, released_at], [true, '2027-03-01T09:04:00.000Z']);
  });
});

describe('a paused job with `after`', () => {
  for (const [misfire, hours] of [
    ['latest', ['08']],
    ['skip', ['08']],
    ['all', ['01', '02', '03', '04', '05', '06', '07', '08']],
  ] as const)
    test(`with misfire ${misfire}, runs ${hours.length} of the times of its pause`, async (t) => {
      const { put, putJob, work, pauseJobs, resumeJobs, advance, takeCalls } = await startLinkedTasks(t);
      await put('a', { schedule: HOURLY });
      await putJob('plain', { schedule: HOURLY, misfire });
      await putJob('linked', { after: ['a'], misfire });
      await putJob('next', { after: ['linked'] });
      await work('plain', 'linked', 'next');
      await pauseJobs('plain', 'linked');
      await advance('01T08:30');
      await resumeJobs('plain', 'linked');
      await advance('01T08:31');
      const calls = takeCalls().sort();
      for (const key of ['plain', 'linked', 'next'])
        assert.deepEqual([key, callsOf(calls, key)], [key, hours.map((hour) => `01T${hour}:00`)]);
    });

  test('runs once, also if another job is resumed before the scheduler continues', async (t) => {
    const { put, putJob, work, pauseJobs, resumeJobs, advance, takeCalls, url } = await startLinkedTasks(t);
    const operate = (name: string) => fetch(`${url()}/v1/cluster/${name}`, { method: 'POST' });
    await put('a', { schedule: HOURLY });
    for (const key of ['x', 'y']) await putJob(key, { after: ['a'] });
    await work('x', 'y');
    await pauseJobs('x', 'y');
    await advance('01T08:30');
    takeCalls();
    assert.ok((await operate('pause')).ok);
    for (const key of ['x', 'y']) await resumeJobs(key);
    await operate('resume');
    await advance('01T08:31');
    assert.deepEqual(takeCalls().sort(), ['x 01T08:00', 'y 01T08:00']);
  });

  test('keeps the times of a catch-up that were due before the pause', async (t) => {
    const { putJob, work, pauseJobs, resumeJobs, advance, stopUntil, takeCalls } = await startLinkedTasks(t);
    await putJob('a', { schedule: HOURLY, misfire: 'all' });
    await putJob('b', { after: ['a'] });
    await stopUntil('2027-03-01T08:30:00Z');
    await advance('01T08:31');
    await pauseJobs('b');
    await resumeJobs('b');
    await work('a', 'b');
    await advance('01T08:35');
    assert.equal(callsOf(takeCalls(), 'b').length, 8);
  });

  for (const limit of [{ give_up_after: '2h' }, { start_within: '2h' }])
    test(`fails and alerts at its ${Object.keys(limit)}`, async (t) => {
      const { put, putJob, work, pauseJobs, advance, alerts, states } = await startLinkedTasks(t);
      await put('a', { schedule: NIGHTLY });
      await putJob('plain', { schedule: NIGHTLY, ...limit });
      await putJob('linked', { after: ['a'], ...limit });
      await work('plain', 'linked');
      await pauseJobs('plain', 'linked');
      await advance('03T12:00');
      assert.deepEqual(describeAlerts(alerts), ['linked 01T04:00', 'plain 01T04:00']);
      assert.deepEqual(await states('linked'), ['failed', 'failed', 'failed']);
    });

  test('waits for its upstream task when a run that expired in the pause is retried', async (t) => {
    const { put, putJob, work, pauseJobs, resumeJobs, advance, statuses, client, runs, takeCalls } =
      await startLinkedTasks(t);
    statuses.a = 400;
    await put('a', { schedule: NIGHTLY });
    await putJob('linked', { after: ['a'], give_up_after: '2h' });
    await work('linked');
    await pauseJobs('linked');
    await advance('01T05:00');
    await resumeJobs('linked');
    await client().retry((await runs('linked'))[0]);
    await advance('01T05:01');
    assert.deepEqual([takeCalls(), (await runs('linked'))[0].state], [['a 01T02:00'], 'waiting']);
  });
});

test('a job with `overlap: skip` keeps its missed run, which supersedes a retry from before the downtime', async (t) => {
  const { putJob, work, advance, stopUntil, takeCalls, client } = await startLinkedTasks(t);
  await putJob('job', { schedule: NIGHTLY, overlap: 'skip', retry: { attempts: 50 } });
  const job = defineJob('job', { run: () => Promise.reject(new Error('broken')) });
  await client()
    .app('shop', { job })
    .work({ sync: false, onError() {} });
  await advance('01T02:00');
  await stopUntil('2027-03-02T05:00:00Z');
  await advance('02T05:01');
  await work('job');
  await advance('02T09:00');
  assert.deepEqual(takeCalls(), ['job 02T02:00']);
});

describe('downtime that ends on a day off', () => {
  const daily = { schedule: '0 9 * * *', except: ['2027-03-03'] };

  test('postpones the missed run of a job, like that of a callback', async (t) => {
    const { put, putJob, work, advance, stopUntil, takeCalls } = await startLinkedTasks(t);
    await put('a', { schedule: NIGHTLY, misfire: 'all' });
    await put('callback', daily);
    await putJob('job', daily);
    await putJob('linked', { ...daily, after: ['a'] });
    await putJob('ended', { ...daily, ends_at: '2027-03-02T12:00:00Z' });
    await stopUntil('2027-03-03T12:00:00Z');
    await advance('03T12:01');
    await work('job', 'linked', 'ended');
    await advance('03T23:59');
    assert.deepEqual(takeCalls().sort(), ['a 01T02:00', 'a 02T02:00', 'a 03T02:00']);
    await advance('04T00:01');
    assert.deepEqual(takeCalls().sort(), ['callback 02T09:00', 'job 02T09:00', 'linked 02T09:00']);
  });

  for (const limit of [{ give_up_after: '2h' }, { give_up_after: '30h' }, { start_within: '2h' }])
    test(`does not delay the failure for ${JSON.stringify(limit)}`, async (t) => {
      const { put, advance, stopUntil, alerts } = await startLinkedTasks(t);
      await put('a', { schedule: NIGHTLY });
      await put('plain', { ...daily, ...limit });
      await put('linked', { ...daily, ...limit, after: ['a'] });
      await advance('02T08:00');
      await stopUntil('2027-03-03T12:00:00Z');
      await advance('03T12:01');
      assert.deepEqual(describeAlerts(alerts), ['linked 03T12:00', 'plain 03T12:00']);
    });

  test('postpones a run that was released before the downtime, or skips it with `misfire: skip`', async (t) => {
    const { put, client, statuses, advance, stopUntil, takeCalls, states } = await startLinkedTasks(t);
    await client().setLimit('one', { concurrency: 1 });
    statuses.blocker = 202;
    await put('blocker', { schedule: '0 8 2 * *', limit: 'one', completion: 'report', deadline: '7d' });
    await put('a', { schedule: '0 2 1,2 * *' });
    await advance('02T08:30');
    await put('latest', { ...daily, after: ['a'], limit: 'one' });
    await put('skip', { ...daily, after: ['a'], limit: 'one', misfire: 'skip' });
    await advance('02T09:30');
    await stopUntil('2027-03-03T12:00:00Z');
    await client().cancel({ key: 'blocker' });
    takeCalls();
    await advance('03T23:59');
    assert.deepEqual(takeCalls(), []);
    await advance('04T00:01');
    assert.deepEqual([takeCalls(), await states('skip')], [['latest 02T09:00'], ['skipped']]);
  });
});

describe('a dependent task under a rate limit', () => {
  test('gives the last of its `max_runs` to the latest time after downtime', async (t) => {
    const { put, advance, stopUntil, client, takeCalls } = await startLinkedTasks(t);
    await client().setLimit('slow', { rate: '1/h' });
    await put('a', { schedule: '1 0 * * *' });
    await put('b', { schedule: '*/5 * * * *', after: ['a'], limit: 'slow', max_runs: 2 });
    await advance('01T00:12');
    await stopUntil('2027-03-01T02:02:00Z');
    await advance('01T02:04');
    assert.deepEqual(callsOf(takeCalls(), 'b'), ['01T00:05', '01T02:00']);
  });

  test('records none of the waits of an earlier run whose queue position it takes', async (t) => {
    const { put, advance, client, runs, url } = await startLinkedTasks(t);
    const operate = (name: string) => fetch(`${url()}/v1/cluster/${name}`, { method: 'POST' });
    await client().setLimit('slow', { rate: '1/53m' });
    await put('a', { schedule: '7,14,21,50 * * * *' });
    await put('b', { after: ['a'], limit: 'slow', overlap: 'queue' });
    await advance('01T00:15');
    await operate('pause');
    await advance('01T00:20');
    await operate('resume');
    await advance('01T01:30');
    // This run has the position of the one of 00:14, but became due long after the pause.
    const sent = (await runs('b')).findLast(({ state }) => state === 'succeeded');
    assert.deepEqual(
      sent.waits.map(({ reason }) => reason),
      ['rate_limit'],
    );
  });

  for (const overlap of ['skip', 'queue', 'replace', 'allow'] as const)
    test(`with overlap ${overlap}, sends its newest run, and keeps its turn`, async (t) => {
      const { put, advance, client, callAges } = await startLinkedTasks(t);
      // A rate limit also advances with real time, so its tokens must not coincide with due times.
      await client().setLimit('shared', { rate: '1/1837s' });
      const fields = { schedule: '*/5 * * * *', limit: 'shared', overlap };
      await put('a', { schedule: '*/5 * * * *' });
      await put('plain', fields);
      await put('linked', { ...fields, after: ['a'] });
      await advance('01T04:10');
      const limited = callAges.filter(({ key }) => key !== 'a');
      assert.deepEqual(
        limited.filter(({ ageMs }) => ageMs > 6 * 60_000),
        [],
      );
      assert.deepEqual(
        limited.slice(0, 8).map(({ key }) => key),
        Array(4).fill(['plain', 'linked']).flat(),
      );
    });
});

test('a dependent task under a rate limit keeps up with an upstream task that takes longer than its period', async (t) => {
  const { put, clock, client, callAges, statuses, target } = await startLinkedTasks(t);
  await client().setLimit('slow', { rate: '2/h' });
  statuses.a = 202;
  await put('a', { schedule: '*/5 * * * *', completion: 'report' });
  await put('b', { after: ['a'], limit: 'slow' });
  await clock.advance('6m');
  for (let run = 0; run < 15; run += 1) {
    await clock.advance('5m');
    const { headers } = target.received.filter(({ path }) => path === '/a')[run];
    await client().report({ id: headers['webhook-id'], token: headers['xcron-report-token'] }, { status: 'succeeded' });
  }
  const agesMs = callAges.filter(({ key }) => key === 'b').map(({ ageMs }) => ageMs);
  assert.deepEqual([agesMs.length, agesMs.filter((ageMs) => ageMs > 11 * 60_000)], [3, []]);
});

describe('a task with an inherited schedule', () => {
  test('keeps the runs of a catch-up under a limit, while later runs are released', async (t) => {
    const { put, advance, stopUntil, takeCalls, client } = await startLinkedTasks(t);
    await client().setLimit('slow', { rate: '4/h' });
    await put('a', { schedule: HOURLY, misfire: 'all' });
    await put('b', { after: ['a'], limit: 'slow' });
    await stopUntil('2027-03-01T06:30:00Z');
    await advance('01T08:55');
    assert.deepEqual(
      callsOf(takeCalls(), 'b').sort().slice(0, 6),
      [1, 2, 3, 4, 5, 6].map((hour) => `01T0${hour}:00`),
    );
  });

  test('is blocked while its missed times wait for a paused upstream job', async (t) => {
    const { put, putJob, pauseJobs, advance, stopUntil, client } = await startLinkedTasks(t);
    await putJob('a', { schedule: HOURLY });
    await put('b', { after: ['a'] });
    await pauseJobs('a');
    await stopUntil('2027-03-01T06:30:00Z');
    await advance('01T06:31');
    const { health, health_cause } = await client().get({ key: 'b' });
    assert.deepEqual([health, health_cause.upstream], ['blocked', 'a']);
  });

  test('records the times that its upstream task has skipped as one span', async (t) => {
    const { put, advance, stopUntil, takeCalls, client, states } = await startLinkedTasks(t);
    await put('a', { schedule: '* * * * *' });
    await put('b', { after: ['a'] });
    await put('c', { after: ['b'], max_runs: 1 });
    await stopUntil('2027-03-02T00:00:30Z');
    await advance('02T00:01');
    assert.deepEqual(takeCalls().slice(0, 3), ['a 02T00:00', 'b 02T00:00', 'c 02T00:00']);
    assert.deepEqual(await states('b'), ['skipped', 'succeeded', 'succeeded']);
    assert.deepEqual(await states('c'), ['skipped', 'succeeded']);
    const missed = await Array.fromAsync(client().missed());
    assert.deepEqual(missed.map(({ task, reason, from, through }) => [task.key, reason, from, through]).sort(), [
      ['a', 'no_sender', '2027-03-01T00:01:00.000Z', '2027-03-01T23:59:59.999Z'],
      ['b', 'upstream', '2027-03-01T00:01:00.000Z', '2027-03-01T23:59:59.999Z'],
      ['c', 'upstream', '2027-03-01T00:01:00.000Z', '2027-03-01T23:59:59.999Z'],
    ]);
  });

  test('runs a whole catch-up as a job whose worker connects after the restart', async (t) => {
    const { put, putJob, work, advance, stopUntil, takeCalls } = await startLinkedTasks(t);
    await put('a', { schedule: HOURLY, misfire: 'all', misfire_max: 3 });
    await putJob('b', { after: ['a'] });
    await stopUntil('2027-03-01T08:30:00Z');
    await advance('01T08:31');
    await work('b');
    await advance('01T08:32');
    assert.deepEqual(callsOf(takeCalls().sort(), 'b'), ['01T06:00', '01T07:00', '01T08:00']);
  });

  test('runs all the times that its upstream job catches up after a pause', async (t) => {
    const { putJob, work, pauseJobs, resumeJobs, advance, takeCalls } = await startLinkedTasks(t);
    await putJob('a', { schedule: '* * * * *', misfire: 'all', misfire_max: 1_000 });
    await putJob('b', { after: ['a'] });
    await work('a', 'b');
    await pauseJobs('a');
    await advance('01T03:30');
    await resumeJobs('a');
    await advance('01T03:31');
    assert.equal(new Set(callsOf(takeCalls(), 'b')).size, 211);
  });
});
