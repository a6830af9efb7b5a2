import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRestartableNode } from './restartable-node.ts';

const TRACE = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';

test('a callback carries the time of the last success, and a traceparent header', async (t) => {
  const { clock, target, client, put, url } = await startRestartableNode(t, '2027-03-01T12:00:00Z', {
    trace_context: 'always',
  });
  const calls: (readonly unknown[])[] = [];
  let status = 204;
  target.respond = ({ path, headers }) => {
    calls.push([path.slice(1), headers['xcron-last-success-at']?.slice(11, 16), headers.traceparent]);
    return status;
  };
  await put('hourly', { schedule: '0 * * * *', retry: { attempts: 2, backoff: '1s' } });
  await clock.advance('2h');
  status = 500;
  await clock.advance('1h');
  status = 204;
  await clock.advance('1h');
  assert.deepEqual(
    calls.map(([, since]) => since),
    [undefined, '13:00', '14:00', '14:00', '15:00'],
  );
  const traces = calls.map(([, , trace]) => String(trace));
  for (const trace of traces) assert.match(trace, /^00-[0-9a-f]{32}-[0-9a-f]{16}-01$/);
  // Both attempts of the third run share one traceparent.
  assert.equal(new Set(traces).size, 4);
  assert.equal(traces[2], traces[3]);

  const send = async (method: string, path: string, body: object = {}, traceparent = TRACE) => {
    const headers = { 'content-type': 'application/json', traceparent };
    const response = await fetch(`${url()}/v1/tasks${path}`, { method, headers, body: JSON.stringify(body) });
    assert.ok(response.ok, await response.text());
  };
  calls.length = 0;
  const once = { schedule: 'in 5 minutes', callback: { url: `${target.url}/once` } };
  await send('PUT', '/key:once', once);
  // The traceparent is not part of the task definition, so the version stays the same.
  const again = TRACE.replace('4bf9', 'aaaa');
  await send('PUT', '/key:once', once, again);
  assert.equal((await client().get({ key: 'once' }))?.version, 1);
  await send('POST', '/key:hourly/run');
  const own = { ...once.callback, url: `${target.url}/own`, headers: { traceparent: again } };
  await send('POST', '', { ...once, callback: own });
  await send('POST', '', { ...once, callback: { url: `${target.url}/wrong` } }, '00-zz-zz-01');
  await clock.advance('6m');
  const traced = new Map(calls.map(([path, , trace]) => [path, trace]));
  assert.deepEqual([traced.get('once'), traced.get('hourly'), traced.get('own')], [TRACE, TRACE, again]);
  assert.match(String(traced.get('wrong')), /^00-[0-9a-f]{32}-/);
});
