import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startServedNode } from '../served-node.ts';

const at = (day: number, hour: number, minute = 0): number => Date.UTC(2027, 0, day, hour, minute);

/** Creates the chain dump, upload, mail, which is due at 2:00. */
async function startChain(t: TestContext) {
  const node = await startServedNode(t, at(4, 1));
  const task = (...args: readonly string[]) => node.run('task', ...args);
  async function create(key: string, ...flags: readonly string[]): Promise<void> {
    const url = `http://127.0.0.1:9000/${key}`;
    const { code, err } = await task('create', '--key', key, '--url', url, '--retry-attempts', '1', ...flags);
    assert.equal(code, 0, err);
  }
  await create('dump', '--schedule', '0 2 * * *', '--tag', 'first');
  await create('upload', '--after', 'dump');
  await create('mail', '--after', 'upload');
  return { ...node, task, create };
}

test('--after takes keys with commas and repeatedly, and an empty value removes them', async (t) => {
  const { task, create, readTask } = await startChain(t);
  await create('join', '--after', 'dump, upload', '--after', 'mail');
  assert.deepEqual((await readTask('join')).after, ['dump', 'upload', 'mail']);
  assert.match((await task('update', 'key:join', '--after', '')).err, /give the task a schedule/);
  const removed = await task('update', 'key:join', '--after', '', '--schedule', '@daily');
  assert.match(removed.err, /warning: the task no longer runs after "dump"/);
  assert.equal((await readTask('join')).after, null);
});

test('task list --upstream and task show list the dependent tasks, and show omits those of other namespaces', async (t) => {
  const { task, create } = await startChain(t);
  assert.deepEqual((await task('list', '--upstream', 'dump')).out.match(/upload|mail/g), ['upload']);
  await create('dump', '--schedule', '@daily', '--namespace', 'shop');
  await create('other', '--after', 'dump', '--namespace', 'shop');
  await create('gone', '--after', 'dump');
  await task('cancel', 'key:gone');
  assert.match((await task('show', 'key:dump')).out, /^dependents +upload$/m);
  assert.match((await task('show', 'key:dump', '--namespace', 'shop')).out, /^dependents +other$/m);
  assert.match((await task('show', 'key:upload')).out, /^after +dump\ndependents +mail$/m);
});

test('a blocked task names its cause, and the suggested command continues the chain', async (t) => {
  const { served, task, readTask } = await startChain(t);
  served.cluster.setTargetStatus(400);
  await served.advanceTo(at(4, 2));
  const { out } = await task('show', 'key:upload');
  assert.match(out, /^health +blocked since \S+ \(upstream task dump\)$/m);
  assert.match(out, /^waiting +Run 1 waits for dump \(run 1\), which has failed$/m);
  const retry = new RegExp(`^next step +To retry it: xcron task retry ${(await readTask('dump')).id} 1 `, 'm');
  assert.match(out, retry);
  assert.match((await task('show', 'key:mail')).out, retry);
  assert.match((await task('history', 'key:upload')).err, /^Run 1 waits for dump \(run 1\), which has failed$/);

  served.cluster.setTargetStatus(200);
  await served.advanceTo(at(4, 2, 30));
  await task('retry', 'key:dump', '1');
  await served.advanceTo(at(4, 2, 31));
  assert.equal((await readTask('mail')).last_run.state, 'succeeded');
  assert.match((await task('history', 'key:upload')).err, /^Run 1 waited 30.* for its upstream tasks$/);
});

test('a paused upstream task is named by task show, and explained by task missed and the report', async (t) => {
  const { served, run, task } = await startChain(t);
  await task('pause', 'key:dump');
  await served.advanceTo(at(4, 2));
  assert.match(
    (await task('show', 'key:upload')).out,
    /^next step +To resume the paused step: xcron task resume (\d+) .*\n +To repair it: xcron task backfill \1 --chain/m,
  );
  await served.advanceTo(at(5, 2));
  const note = /^upstream: a task that it runs after had not succeeded/m;
  assert.match((await task('missed')).err, note);
  assert.match((await run('report', '--since', '2027-01-04')).out, note);
  assert.match((await task('history', 'key:upload')).err, /Run 1 ended while it waited for dump, which has not run/);
});

test('run, pause and cancel warn of the dependent tasks, singly and in bulk', async (t) => {
  const { task } = await startChain(t);
  assert.match(
    (await task('run', 'key:dump')).err,
    /warning: a manual run of "dump" does not start .*: upload\nTo run the chain, add --chain\. To repair it, see "xcron task chain"\.$/,
  );
  const bulkRun = await task('run', '--all');
  assert.equal(bulkRun.out, '1 task run manually');
  assert.equal(bulkRun.err.match(/a bulk run omits a task with "after"/g)?.length, 2);
  assert.match((await task('pause', '--tag', 'first', '--dry-run')).err, /warning: .* blocked .*: upload$/);
  assert.match((await task('pause', 'key:upload')).err, /warning: .* blocked .*: mail$/);
  assert.match((await task('cancel', 'key:upload')).err, /warning: .* will fail .*: mail$/m);
});
