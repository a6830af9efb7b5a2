import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from '../../embedded/linked-tasks.ts';
import { runCliInProcess } from '../cli-harness.ts';

test('the incident and the health of a task name its missing upstream task, and not its target', async (t) => {
  const { put, client, advance, url, statuses } = await startLinkedTasks(t);
  const run = async (...args: string[]) => (await runCliInProcess([...args, '--server', url()])).out;
  for (const key of ['broken', 'dump', 'export']) await put(key, { schedule: NIGHTLY });
  await put('upload', { after: ['broken', 'dump'] });
  await put('index', { after: ['export'] });
  statuses.broken = 400;
  for (const key of ['dump', 'export']) await client().cancel({ key });
  await advance('01T09:00');

  const status = await run('status');
  assert.match(status, /Runs failing: upload \(upstream task dump was missing\)/);
  assert.match(status, /Runs failing: index \(upstream task export was missing\)/);
  assert.match(status, /Runs failing: \S*127\.0\.0\.1:\d+ \(HTTP 400\)/);
  assert.match(await run('task', 'show', 'key:upload'), /failing since \S+ \(upstream task dump was missing\)/);
  assert.match(await run('task', 'show', 'key:broken'), /failing since \S+ \(failed runs http:/);

  await client().update({ key: 'index' }, { after: ['broken'] });
  assert.match(await run('task', 'show', 'key:index'), /upstream task export was missing/);
});

test('an incident names a task without a name or key by its route', async (t) => {
  const { put, client, advance, url } = await startLinkedTasks(t);
  await put('dump', { schedule: NIGHTLY });
  await client().create({ after: ['dump'], callback: { url: 'http://127.0.0.1:9/upload' } });
  await client().cancel({ key: 'dump' });
  await advance('01T09:00');
  const { out } = await runCliInProcess(['status', '--server', url()]);
  assert.match(out, /Runs failing: \S*127\.0\.0\.1:9\S* \(upstream task dump was missing\)/);
});
