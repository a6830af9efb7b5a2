import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { startRestartableNode } from './restartable-node.ts';

const formatShortTime = (instant: string): string => instant.slice(5, 16).replace('T', ' ');

describe('success deadlines (expect)', () => {
  test('expect.succeeded_by sends a notification if a task fails, hangs or is paused past its deadline, even across downtime', async (t) => {
    const fixture = await startRestartableNode(t, '2027-03-01T12:00:00Z');
    const { clock, target, client, put } = fixture;
    const notifications: string[] = [];
    let statusByTask: Readonly<Record<string, number>> = { fails: 500 };
    target.respond = async ({ path, body }) => {
      const name = path.slice(1);
      if (name !== 'notify') return statusByTask[name] ?? 204;
      const { type, task, execution, reason } = JSON.parse(body);
      const [, kind = ''] = type.split('.');
      const run = `${formatShortTime(execution.scheduled_at)}, ${execution.attempts} attempts`;
      notifications.push(`${formatShortTime(clock.now().toISOString())} ${task.key} ${kind}: ${reason} (${run})`);
      return 204;
    };
    const nightly = {
      schedule: '0 3 * * *',
      expect: { succeeded_by: '07:00' },
      on_failure: { url: `${target.url}/notify`, recovered: true },
    };
    await put('works', nightly);
    await put('fails', { ...nightly, retry: { attempts: 1 } });
    await put('hangs', { ...nightly, completion: 'report', deadline: '24h' });
    await put('paused', nightly);
    await put('skipped', nightly);
    await put('holiday', { ...nightly, except: ['2027-03-02'] });
    await put('weekly', { ...nightly, schedule: '0 3 * * 0' });
    await client().pause({ key: 'paused' });
    await client().skip({ key: 'skipped' });
    await clock.advance('2027-03-02T02:00:00Z');
    await fixture.stopUntil('2027-03-02T06:55:00Z');
    // The missed runs are sent now.
    await clock.advance('2027-03-02T12:00:00Z');
    assert.deepEqual(notifications.splice(0).sort(), [
      '03-02 06:55 fails failed: the target responded with 500 (03-02 03:00, 1 attempts)',
      '03-02 07:00 hangs failed: not_in_time (03-02 03:00, 1 attempts)',
      '03-02 07:00 paused failed: not_in_time (03-02 03:00, 0 attempts)',
    ]);
    // On the next night, the cluster restarts only after the 7:00 deadline.
    statusByTask = {};
    await fixture.stopUntil('2027-03-03T08:00:00Z');
    await clock.advance('1h');
    assert.deepEqual(notifications.splice(0).sort(), [
      '03-03 08:00 fails recovered: null (03-03 03:00, 1 attempts)',
      '03-03 08:00 holiday failed: not_in_time (03-03 03:00, 0 attempts)',
      '03-03 08:00 holiday recovered: null (03-03 03:00, 1 attempts)',
      '03-03 08:00 skipped failed: not_in_time (03-03 03:00, 0 attempts)',
      '03-03 08:00 skipped recovered: null (03-03 03:00, 1 attempts)',
      '03-03 08:00 works failed: not_in_time (03-03 03:00, 0 attempts)',
      '03-03 08:00 works recovered: null (03-03 03:00, 1 attempts)',
    ]);
  });

  test('expect.within applies to each run, but only the first of consecutive missed deadlines sends a notification', async (t) => {
    const { clock, target, client, put } = await startRestartableNode(t, '2027-03-01T12:00:00Z');
    const notifications: string[] = [];
    let status = 204;
    target.respond = ({ path, body }) => {
      if (path !== '/notify') return status;
      const { reason, execution } = JSON.parse(body);
      notifications.push(
        `${formatShortTime(clock.now().toISOString())} ${reason} for ${formatShortTime(execution.scheduled_at)}`,
      );
      return 204;
    };
    const deadlineFields = { expect: { within: '20m' }, on_failure: { url: `${target.url}/notify` } };
    await put('often', { ...deadlineFields, schedule: '*/5 * * * *' });
    await put('once', { ...deadlineFields, schedule: '2027-03-01T13:00:00Z' });
    await clock.advance('2027-03-01T14:01:00Z');
    assert.deepEqual(notifications, []);
    status = 503;
    await clock.advance('2027-03-01T16:00:00Z');
    assert.deepEqual(notifications.splice(0), ['03-01 14:25 not_in_time for 03-01 14:05']);
    status = 204;
    await clock.advance('1h');
    await client().pause({ key: 'often' });
    await clock.advance('1h');
    assert.equal(notifications.length, 1);
    assert.deepEqual((await client().get({ key: 'often' }))?.expect, { within: '20m' });
  });

  test('a success deadline survives schedule changes, and ends when its task is cancelled', async (t) => {
    const { clock, target, client, put } = await startRestartableNode(t, '2027-03-02T05:00:00Z');
    const notifications: string[] = [];
    let failing = ['/deleted'];
    target.respond = ({ path, body }) => {
      if (path !== '/notify') return failing.includes(path) ? 500 : 204;
      notifications.push(`${formatShortTime(clock.now().toISOString())} ${JSON.parse(body).task.key}`);
      return 204;
    };
    const more = {
      on_failure: { url: `${target.url}/notify` },
      retry: { attempts: 50, backoff: '10h', backoff_max: '10h' },
    };
    const within = { ...more, schedule: '0 9 * * *', expect: { within: '1h' } };
    await put('minutely', { ...more, schedule: '* * * * *', expect: { succeeded_by: '07:00' } });
    await put('once-more', { ...within, max_runs: 1 });
    await put('deleted', within);
    // An hour of failures before the deadline would cause an alert of its own.
    await clock.advance('2027-03-02T06:15:00Z');
    failing = ['/minutely', '/deleted'];
    // One success before the deadline is enough, although many runs have failed since.
    await clock.advance('2027-03-02T07:01:00Z');
    assert.deepEqual(notifications, []);
    await client().cancel({ key: 'minutely' });
    await clock.advance('2027-03-02T09:30:00Z');
    await client().cancel({ key: 'deleted' });
    failing = ['/once-more'];
    assert.equal((await client().update({ key: 'once-more' }, { max_runs: 5 })).state, 'scheduled');
    await clock.advance('2027-03-03T12:00:00Z');
    assert.deepEqual(notifications, ['03-03 10:00 once-more']);
  });

  test('notifications for a missed success deadline and the later recovery are sent even while another target is down', async (t) => {
    const { clock, target, client, put } = await startRestartableNode(t, '2027-03-02T05:00:00Z');
    const notifications: string[] = [];
    target.respond = ({ path, body }) => {
      if (path !== '/notify') return path === '/down' ? 503 : 204;
      notifications.push(JSON.parse(body).text?.replace(/\n<http:[^#]+#\/tasks\/\d+/, ' <') ?? JSON.parse(body).type);
      return 204;
    };
    const notifyFields = { on_failure: { url: `${target.url}/notify`, recovered: true, format: 'chat' } } as const;
    await put('away', { schedule: '0 */6 * * *' });
    await put('paused', { ...notifyFields, schedule: '0 6 * * *', expect: { succeeded_by: '07:00' } });
    await client().pause({ key: 'paused' });
    await clock.advance('2027-03-02T08:00:00Z');
    const route = `${new URL(target.url).host}/paused`;
    assert.deepEqual(notifications.splice(0), [
      `Task paused (${route}) has not succeeded by 07:00: it is paused\nTime: 2027-03-02 07:00:00.000 UTC <|Show the task>`,
    ]);
    await client().update({ key: 'paused' }, { name: 'repaired' });
    await client().resume({ key: 'paused' });
    await clock.advance('2027-03-03T08:00:00Z');
    assert.deepEqual(notifications, [
      `Task repaired (${route}) has recovered\nTime: 2027-03-03 06:00:00.000 UTC </runs/1|Show the run>`,
    ]);
  });

  test('after weeks of downtime, a missed success deadline is notified and recorded only once', async (t) => {
    const { clock, target, put, stopUntil, url } = await startRestartableNode(t, '2027-03-01T12:00:00Z');
    const notifications: string[] = [];
    target.respond = ({ path, body }) => {
      if (path === '/notify') notifications.push(JSON.parse(body).type);
      return 204;
    };
    const notifyFields = { on_failure: { url: `${target.url}/notify`, recovered: true } };
    await put('daily', { ...notifyFields, schedule: '0 3 * * *', expect: { succeeded_by: '07:00' } });
    await stopUntil('2027-04-30T12:00:00Z');
    await clock.advance('1h');
    assert.deepEqual(notifications, ['execution.failed', 'execution.recovered']);
    const response = await fetch(`${url()}/v1/tasks/key:daily/events`);
    assert.equal((await response.text()).split('SuccessMissed').length, 2);
  });

  test('expect.succeeded_by requires a schedule with a time zone, and cannot be combined with expect.within', async (t) => {
    const { put } = await startRestartableNode(t, '2027-03-01T12:00:00Z');
    const expect = { succeeded_by: '07:00' };
    await assert.rejects(put('plain', { schedule: '@every 90m', expect }), /use "within"/);
    await assert.rejects(put('both', { schedule: '0 3 * * *', expect: { ...expect, within: '2h' } }), /expect/);
    await put('daily', { schedule: '@every 1d', expect });
  });
});
