import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { getTracestate, parseTraceContext } from '../../src/tasks/callbacks/trace-context.ts';
import { startCallbackTarget } from './callback-target.ts';

const UNSAMPLED = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00';
const STATE = 'ot=th:fd7,tenant@vendor=a b';
const TRACED = { traceparent: UNSAMPLED, tracestate: STATE };

async function setUp(t: TestContext, settings: Readonly<Record<string, string | number>>) {
  const clock = movableClock('2027-03-01T12:00:00Z');
  const target = await startCallbackTarget();
  const dataDir = mkdtempSync(join(tmpdir(), 'xcron-trace-context-'));
  const node = await startNode({ clock, dataDir, settings });
  t.after(async () => {
    await node.stop();
    await target.close();
    removeOwn(dataDir);
  });
  const received: Record<string, readonly unknown[]> = {};
  target.respond = ({ path, headers }) => {
    received[path.slice(1)] = [headers.traceparent, headers.tracestate];
    return 204;
  };
  async function send(method: string, path: string, body: object, trace: object = TRACED) {
    const headers = { 'content-type': 'application/json', ...trace };
    const response = await fetch(`${node.url}/v1${path}`, { method, headers, body: JSON.stringify(body) });
    assert.ok(response.ok, await response.text());
  }
  const task = (name: string, schedule = 'in 5 minutes', headers = {}) => ({
    schedule,
    callback: { url: `${target.url}/${name}`, headers },
  });
  return { clock, node, received, send, task };
}

test('by default, only runs with a parent carry a trace context, and it is unchanged', async (t) => {
  const { clock, received, send, task } = await setUp(t, {});
  const other = UNSAMPLED.replace('4bf9', 'aaaa');
  await send('POST', '/tasks', task('created'));
  await send('PUT', '/tasks/key:put', task('put'));
  await send('POST', '/tasks/bulk', { tasks: [task('bulk1'), task('bulk2')] });
  await send('PUT', '/tasks/key:manual', task('manual', '@yearly'), {});
  await send('POST', '/tasks/key:manual/run', {});
  await send('PUT', '/tasks/key:moved', task('moved'));
  await send('PATCH', '/tasks/key:moved', { schedule: 'in 4 minutes' }, { traceparent: other });
  await send('POST', '/tasks', task('own', undefined, { traceparent: other }));
  await send('POST', '/tasks', task('recurring', '5 * * * *'));
  await send('POST', '/tasks', task('orphan'), { tracestate: STATE });
  await clock.advance('6m');
  const continued = [UNSAMPLED, STATE];
  const none = [undefined, undefined];
  assert.deepEqual(received, {
    ...Object.fromEntries(['created', 'put', 'bulk1', 'bulk2', 'manual'].map((name) => [name, continued])),
    moved: [other, undefined],
    own: [other, undefined],
    recurring: none,
    orphan: none,
  });
});

test('by default, a worker receives the tracestate', async (t) => {
  const { node, send } = await setUp(t, {});
  await send('PUT', '/tasks/key:job', { schedule: '@yearly', callback: { url: 'xcron://mail/send' } });
  await send('POST', '/tasks/key:job/run', {});
  const response = await fetch(`${node.url}/v1/receivers/mail/poll`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ id: 'poll-1', take: 1, wait_ms: 10_000 }),
  });
  const { jobs } = (await response.json()) as { jobs: { headers: Record<string, string> }[] };
  assert.deepEqual([jobs[0]?.headers.traceparent, jobs[0]?.headers.tracestate], [UNSAMPLED, STATE]);
});

test('an invalid tracestate is dropped, and a long one loses whole members, the large ones first', () => {
  const parse = (header: string) => getTracestate(parseTraceContext(UNSAMPLED, header) ?? assert.fail());
  const members = (count: number, chars: number) =>
    Array.from({ length: count }, (_, at) => `k${at}=`.padEnd(chars, 'v'));
  assert.equal(parse('a=1 ,,\tb= 2'), 'a=1,b= 2');
  assert.equal(parse(members(32, 6).join()), members(32, 6).join());
  for (const invalid of [
    'A=1',
    'a',
    'a=',
    'a=1=2',
    'a=é',
    'a=1\r\nb',
    'a=1,a=2',
    members(33, 6).join(),
    members(1, 260).join(),
  ])
    assert.equal(parseTraceContext(UNSAMPLED, invalid), UNSAMPLED, invalid);
  assert.equal(parse([`large=${'v'.repeat(200)}`, ...members(6, 100)].join()), members(5, 100).join());
});
