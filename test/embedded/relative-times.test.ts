import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRestartableNode } from './restartable-node.ts';

test('repeating a put with the schedule "in 5 minutes" keeps the original due time, until a minute after the run ends', async (t) => {
  const { clock, target, client, url } = await startRestartableNode(t, '2027-03-01T12:00:00Z');
  const calls: string[] = [];
  target.respond = ({ path }) => {
    calls.push(`${path.slice(1)} ${clock.now().toISOString().slice(11, 19)}`);
    return 204;
  };
  const put = async (schedule: string, path = 'a') => {
    const { result, task } = await client().put('reminder', {
      schedule,
      callback: { url: `${target.url}/${path}` },
    });
    return [result, task.schedule.slice(11, 19)];
  };
  assert.deepEqual(await put('in 5 minutes'), ['created', '12:05:00']);
  await clock.advance('1m');
  assert.deepEqual(await put('In 5  minutes'), ['unchanged', '12:05:00']);
  // A changed callback keeps the original due time.
  assert.deepEqual(await put('in 5 minutes', 'b'), ['changed', '12:05:00']);
  assert.deepEqual(await put('in 10 minutes', 'b'), ['changed', '12:11:00']);
  await clock.advance('11m');
  assert.deepEqual(calls, ['b 12:11:00']);
  assert.deepEqual(await put('in 10 minutes', 'b'), ['unchanged', '12:11:00']);
  await clock.advance('1m');
  assert.deepEqual(await put('in 10 minutes', 'b'), ['changed', '12:23:00']);
  await clock.advance('1h');
  assert.deepEqual(calls.splice(0), ['b 12:11:00', 'b 12:23:00']);
  // A finished task runs again if any other field changes.
  assert.deepEqual(await put('now', 'c'), ['changed', '13:13:00']);
  await clock.advance('20s');
  assert.deepEqual(await put('now', 'c'), ['unchanged', '13:13:00']);
  assert.deepEqual(await put('now', 'd'), ['changed', '13:13:20']);
  await clock.advance('20s');
  assert.deepEqual(calls, ['c 13:13:00', 'd 13:13:20']);
  // "now" uses the node's clock, so it also works for a client whose clock is an hour behind.
  const { next_at: nextAt } = await client().create({ schedule: 'now', callback: { url: `${target.url}/now` } });
  assert.equal(nextAt, clock.now().toISOString());
  const preview = await (await fetch(`${url()}/v1/schedule/preview?format=in 2 hours`)).json();
  assert.equal(preview.next.length, 1);
});
