import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startNode } from '../../../src/embedded/embedded.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { runCliInProcess, startFakeNode } from '../cli-harness.ts';

async function start(t: TestContext) {
  const { url, stop } = await startNode({ dataDir: null, settings: { insecure_open: true }, log() {} });
  t.after(() => stop());
  const cli = (...args: string[]) => runCliInProcess([...args, '--server', url]);
  const task = (...args: string[]) => cli('task', ...args);
  async function create(...args: string[]): Promise<string> {
    const schedule = args.includes('--schedule') ? [] : ['--schedule', NEVER_DUE];
    return JSON.parse((await task('create', ...schedule, '--url', 'xcron://shop/mail', '--json', ...args)).out).id;
  }
  return { url, cli, task, create };
}

test('commands take an exact name or a bare key, and cancel only suggests the id', async (t) => {
  const { cli, task, create } = await start(t);
  const id = await create('--name', 'Send invoices / März', '--key', 'invoices');
  const commands = [
    'get',
    'history',
    'pause',
    'resume',
    'skip',
    'update --tag a',
    'backfill --stop',
    'retry',
    'discard',
    'run',
    'stop',
  ];
  for (const text of ['Send invoices / März', 'invoices']) {
    assert.match((await task('cancel', text)).err, new RegExp(`give the id ${id}`));
    for (const command of commands) {
      const { code, err } = await task(...command.split(' '), text);
      assert.equal(code, 0, `${command} ${text}: ${err}`);
    }
  }
  assert.equal((await cli('cluster', 'run-task', 'invoices')).code, 0);
  assert.match((await cli('events', '--task', 'Send')).err, /no tasks have the name/);
});

test('a name that is the key of another task is ambiguous, except in task get', async (t) => {
  const { task, create } = await start(t);
  const ids = [await create('--key', 'rates'), await create('--name', 'rates')];
  const { code, err } = await task('pause', 'rates');
  assert.deepEqual([code, err.match(/^\d+/gm)], [1, ids]);
  assert.equal(JSON.parse((await task('get', 'rates', '--json')).out).id, ids[1]);
});

test('a change ignores other namespaces, the names of one-time jobs, and names of digits', async (t) => {
  const { task, create } = await start(t);
  await create('--name', 'report', '--namespace', 'shop');
  await create('--name', 'shop:mail', '--key', 'welcome', '--schedule', '4000000000');
  await create('--name', '2027', '--key', '2027');
  for (const name of ['report', 'shop:mail', '2027']) assert.equal((await task('pause', name)).code, 1, name);
  for (const name of ['report', 'shop:mail']) assert.equal((await task('history', name)).code, 0, name);
  assert.equal((await task('pause', 'report', '--namespace', 'shop')).code, 0);
  assert.equal((await task('pause', 'welcome')).code, 0);
});

test('the only match of an incomplete search is refused', async (t) => {
  const match = { id: '7', name: 'a', key: 'a' };
  const node = await startFakeNode(t, ({ url }) => {
    const page = { items: url.includes('cursor') ? [] : [match], next_cursor: 'more' };
    return { status: 200, body: JSON.stringify(url.includes('?') ? page : match) };
  });
  const { code, err } = await runCliInProcess(['task', 'pause', 'a', '--server', node.url]);
  assert.equal(code, 1);
  assert.match(err, /too many tasks match.*\n7 /);
});

test('a schedule in Unix time is listed as a date, except in a pipe', async (t) => {
  const { url, task, create } = await start(t);
  await create('--schedule', '4000000000');
  const { out } = await runCliInProcess(['task', 'list', '--all', '--server', url], {}, 300);
  assert.equal(out.match(/2096-10-02/g)?.length, 2);
  assert.match((await task('list')).out, / 4000000000 /);
});
