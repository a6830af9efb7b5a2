import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PERIOD_MS, type Script, START_MS, ThresholdWorld } from '../../sim/thresholds/threshold-world.ts';

const REJECTS: Script = () => ({ status: 404 });
const FAILS: Script = () => ({ status: 500 });
const UNAVAILABLE: Script = () => ({ status: 503 });
const DISTANT_RETRY = { overlap: 'skip', retry: { backoff: '12h', backoff_max: '12h' } };

/** Starts a node with one task, whose due times are numbered from 0. */
async function start(t: TestContext, fields: object, script: Script) {
  const world = new ThresholdWorld(1, ['n1']);
  t.after(() => world.stop());
  await world.create('k', { alert_after: 3, ...fields }, script);
  const notifications = () => [...world.seen('k').notifications.values()];
  return {
    world,
    notifications,
    patch: (json: object) => world.request('PATCH', 'k', json),
    async countAt(periods: number) {
      await world.advanceTo(periods);
      return (await world.request('GET', 'k')).failed_runs;
    },
    /** Returns the task's label `health` in the gauge that pages, or null if it has no series. */
    async pagedAt(periods: number) {
      await world.advanceTo(periods);
      const metrics = await world.readMetrics();
      assert.match(metrics, /^xcron_schedule_health_known 1$/m);
      return /^xcron_schedule_unhealthy\{.*task="k".*health="(\w+)"/m.exec(metrics)?.[1] ?? null;
    },
    /** Returns the notifications so far, each with the last due time before it. */
    async sentBy(periods: number) {
      await world.advanceTo(periods);
      return notifications().map(
        ({ type, atMs }) => `${type.replace('execution.', '')} ${Math.floor((atMs - START_MS) / PERIOD_MS)}`,
      );
    },
  };
}

test('a success resets the count, and only an alert is followed by a recovery', async (t) => {
  const { countAt, sentBy, notifications } = await start(t, {}, (due) => ({
    status: due === 2 || due === 7 ? 200 : 404,
  }));
  const counts = [];
  for (let due = 0; due < 8; due += 1) counts.push(await countAt(due + 0.5));
  assert.deepEqual(counts, [1, 2, 0, 1, 2, 3, 3, 0]);
  assert.deepEqual(await sentBy(8), ['failed 5', 'recovered 7']);
  assert.match(notifications()[0]?.text ?? '', /failing since 2027-03-01 08:06 UTC: the target responded with 404/);
});

test('alert_after 1 sends the same text as no value', async (t) => {
  const texts = [];
  for (const threshold of [null, 1]) {
    const fields = { alert_after: threshold, retry: { attempts: 2, backoff: '1s' } };
    const { sentBy, notifications } = await start(t, fields, FAILS);
    assert.deepEqual(await sentBy(0.9), ['failed 0']);
    texts.push(notifications()[0]?.text);
  }
  assert.match(texts[0] ?? '', /has failed after 2 attempts: /);
  assert.equal(texts[1], texts[0]);
});

test('a task that is stuck behind a distant retry alerts at the last due time, also after a restart', async (t) => {
  for (const overlap of ['skip', 'queue']) {
    const { world, countAt, sentBy, notifications } = await start(t, { ...DISTANT_RETRY, overlap }, FAILS);
    assert.equal(await countAt(1.5), 2);
    await world.loseLeader();
    assert.deepEqual(await sentBy(5), ['failed 2'], overlap);
    assert.equal(notifications()[0]?.retrying, true);
  }
});

test('a run that may still succeed has one more period, and a hanging one then hides no earlier failure', async (t) => {
  for (const overlap of ['skip', 'queue']) {
    const script: Script = (due) => (due === 0 ? { status: 404 } : { status: 200, tookMs: 20 * PERIOD_MS });
    const fields = { alert_after: 2, overlap, timeout: '1h' };
    const { countAt, sentBy, notifications } = await start(t, fields, script);
    assert.equal(await countAt(1.9), 1);
    assert.deepEqual(await sentBy(4), ['failed 2'], overlap);
    assert.equal(notifications()[0]?.retrying, false);
    assert.match(
      notifications()[0]?.text ?? '',
      /has been failing since 2027-03-01 08:00 UTC: the target responded with 404/,
    );
  }
});

test('the threshold holds back the alert after an hour', async (t) => {
  const { sentBy } = await start(t, { schedule: '0 * * * *', overlap: 'skip', retry: { attempts: 50 } }, FAILS);
  assert.deepEqual(await sentBy(62), ['failed 60']);
});

test('a change of alert_after keeps the count, and its removal drops it', async (t) => {
  for (const [values, expected] of [
    [[2], 'failed 1'],
    [[5], 'failed 4'],
    [[null], 'failed 2'],
    [[null, 3], 'failed 4'],
  ] as const) {
    const { world, patch, sentBy } = await start(t, {}, REJECTS);
    await world.advanceTo(1.5);
    for (const value of values) await patch({ alert_after: value });
    assert.deepEqual(await sentBy(6), [expected], JSON.stringify(values));
  }
});

test('an update after each run resets nothing, and after an alert only a new failure alerts again', async (t) => {
  const { world, patch, sentBy } = await start(t, {}, REJECTS);
  for (let due = 0; due < 3; due += 1) {
    await world.advanceTo(due + 0.1);
    await patch({ description: `edit ${due}` });
  }
  assert.deepEqual(await sentBy(3.9), ['failed 2', 'failed 3']);
});

test('the due times of a pause do not count, but the failures before it do', async (t) => {
  const { world, countAt, sentBy } = await start(t, {}, REJECTS);
  await world.advanceTo(0.5);
  await world.request('POST', 'k/pause');
  assert.equal(await countAt(5.1), 1);
  await world.request('POST', 'k/resume');
  assert.deepEqual(await sentBy(8), ['failed 7']);
});

test('a new schedule has no due times in the past', async (t) => {
  const { world, patch, sentBy } = await start(t, { schedule: '0 8 * * *' }, REJECTS);
  await world.advanceTo(5.1);
  await patch({ schedule: '*/2 * * * *' });
  assert.deepEqual(await sentBy(8), ['failed 7']);
});

test('a task with too few runs left alerts at once', async (t) => {
  const endAfter = (due: number) => ({ ends_at: new Date(START_MS + (due + 0.5) * PERIOD_MS).toISOString() });
  for (const [fields, expected] of [
    [{ max_runs: 2 }, 'failed 0'],
    [{ max_runs: 3 }, 'failed 2'],
    [endAfter(1), 'failed 0'],
    [endAfter(2), 'failed 2'],
    [{ schedule: new Date(START_MS).toISOString() }, 'failed 0'],
  ] as const)
    assert.deepEqual(await (await start(t, fields, REJECTS)).sentBy(3), [expected], JSON.stringify(fields));
});

test('a 410 and a failed manual run alert at once', async (t) => {
  assert.deepEqual(await (await start(t, {}, () => ({ status: 410 }))).sentBy(1), ['failed 0']);
  const { world, countAt, sentBy } = await start(t, {}, (due) => ({ status: due === null ? 404 : 200 }));
  await world.advanceTo(0.5);
  await world.request('POST', 'k/run');
  assert.equal(await countAt(0.9), 0);
  assert.deepEqual(await sentBy(0.9), ['failed 0']);
});

test('the success of a manual run does not reset the count', async (t) => {
  const { world, sentBy } = await start(t, {}, (due) => ({ status: due === null ? 200 : 404 }));
  await world.advanceTo(1.5);
  await world.request('POST', 'k/run');
  assert.deepEqual(await sentBy(3), ['failed 2']);
});

test('a new leader alerts although the task has no run that waits for a retry', async (t) => {
  const fields = { overlap: 'queue', completion: 'report', deadline: '1h', timeout: '1h' };
  const { world, sentBy } = await start(t, fields, (due) => ({ status: due === 0 ? 404 : 202 }));
  await world.advanceTo(1.5);
  await world.loseLeader();
  assert.deepEqual(await sentBy(5), ['failed 3']);
});

test('the gauge that pages waits for the threshold, with or without an alert URL, but the task is failing', async (t) => {
  const cases: readonly (readonly [object, Script, number])[] = [
    [{}, REJECTS, 3],
    [{ on_failure: null }, REJECTS, 3],
    [{ alert_after: 2 }, REJECTS, 2],
    [{ alert_after: null }, REJECTS, 1],
    [DISTANT_RETRY, FAILS, 3],
    [{ retry: { attempts: 1 } }, UNAVAILABLE, 3],
    [{}, UNAVAILABLE, 3],
    [{ max_runs: 2 }, REJECTS, 1],
  ];
  for (const [fields, script, threshold] of cases) {
    const { world, pagedAt } = await start(t, fields, script);
    for (let count = 1; count <= 4; count += 1) {
      const what = `${JSON.stringify(fields)} after ${count} due times`;
      assert.equal(await pagedAt(count - 0.5), count < threshold ? null : 'failing', what);
      assert.equal((await world.request('GET', 'k')).health, 'failing', what);
    }
  }
});

test('the gauge lists a task beyond its threshold during the next run too, and after a change of leader', async (t) => {
  const { world, pagedAt } = await start(t, { timeout: '5m' }, () => ({ status: 404, tookMs: PERIOD_MS / 2 }));
  assert.deepEqual([await pagedAt(2.25), await pagedAt(2.75), await pagedAt(3.25)], [null, 'failing', 'failing']);
  await world.advanceTo(3.6);
  await world.loseLeader();
  assert.equal(await pagedAt(3.9), 'failing');
});

test('the threshold keeps no other problem out of the gauge', async (t) => {
  const manual = await start(t, {}, REJECTS);
  assert.equal(await manual.pagedAt(0.25), null);
  await manual.world.request('POST', 'k/run', {});
  assert.equal(await manual.pagedAt(0.75), 'failing');

  const gone = await start(t, {}, () => ({ status: 410 }));
  assert.equal(await gone.pagedAt(0.5), 'failing');

  const down = await start(t, { alert_after: 100 }, UNAVAILABLE);
  assert.deepEqual([await down.pagedAt(20), await down.pagedAt(40)], [null, 'failing']);

  const overdue = await start(t, { alert_after: 10, expect: { within: '1m' } }, REJECTS);
  assert.equal(await overdue.pagedAt(1.9), 'overdue');

  const blocked = await start(t, { alert_after: 10 }, REJECTS);
  await blocked.world.create('dump', { alert_after: 10 }, (due) => ({ status: due === 0 ? 200 : 404 }));
  assert.equal(await blocked.pagedAt(0.5), null);
  await blocked.patch({ after: ['dump'] });
  assert.equal(await blocked.pagedAt(3.5), 'blocked');
});

test('the gauge lists a task whose upstream task is missing as soon as it alerts', async (t) => {
  const { world, pagedAt, patch, sentBy } = await start(t, { alert_after: 100 }, () => ({ status: 200 }));
  await world.create('dump', {}, () => ({ status: 200 }));
  await patch({ after: ['dump'] });
  await world.request('DELETE', 'dump');
  assert.deepEqual([await pagedAt(0.5), await sentBy(0.5)], ['failing', ['failed 0']]);
});
