import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ROOT_TOKEN, startTenantNode } from '../../support/tenant-node.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';
import { startServedNode } from '../served-node.ts';

/** Every task has its own URL, so that none is taken for a renamed one. */
const task = (key: string, fields: object) => ({ key, callback: { url: `http://127.0.0.1:9000/${key}` }, ...fields });
const DUMP = task('dump', { schedule: '0 2 * * *' });
const UPLOAD = task('upload', { after: ['dump'] });

async function startNode(t: TestContext) {
  const node = await startServedNode(t, Date.UTC(2027, 0, 4, 8));
  const file = join(createTemporaryDirectory(t), 'tasks.json');
  function applyText(text: string, ...flags: readonly string[]) {
    writeFileSync(file, text);
    return node.run('apply', file, ...flags);
  }
  const apply = (tasks: readonly object[], ...flags: readonly string[]) =>
    applyText(JSON.stringify({ set: 's', tasks }, null, 1), ...flags);
  return { ...node, apply, applyText };
}

test('apply orders tasks across requests, and a dry run assumes only the keys that are not stored', async (t) => {
  const { apply, requests } = await startNode(t);
  // A request has at most 1,000 links, so that it can assume all their keys.
  const keys = Array.from({ length: 20 }, (_, index) => `root-${index}`);
  const roots = keys.map((key) => task(key, { schedule: '@yearly' }));
  const joins = Array.from({ length: 50 }, (_, index) => task(`join-${index}`, { after: keys }));
  const tasks = [UPLOAD, ...joins, task('mail', { after: ['upload'] }), DUMP, ...roots];
  const listAssumed = () =>
    requests
      .splice(0)
      .flatMap(({ url, body }) => (url.endsWith('/bulk') ? [JSON.parse(body).assume?.keys.sort()] : []));
  const dryRun = await apply(tasks, '--dry-run');
  assert.match(dryRun.out, /^73 created/m, dryRun.err);
  assert.deepEqual(listAssumed(), [undefined, [...keys, 'upload'].sort()]);
  assert.match((await apply(tasks)).out, /^73 created/m);
  listAssumed();
  assert.match((await apply(tasks)).out, /73 unchanged/);
  assert.deepEqual(listAssumed(), [undefined, undefined]);
});

test('apply names the tasks of a cycle, and sends nothing', async (t) => {
  const { apply, requests } = await startNode(t);
  const links = { outside: ['a'], a: ['dump', 'b'], b: ['c'], c: ['a'] };
  const { code, err } = await apply([DUMP, ...Object.entries(links).map(([key, after]) => task(key, { after }))]);
  assert.match(err, /tasks.json:\d+: after: the links form a cycle: c runs after a runs after b runs after c\n/);
  assert.deepEqual([code, requests], [1, []]);
  assert.match((await apply([task('a', { after: ['a'] })])).err, /cycle: a runs after a\n/);
});

test('a task of another namespace does not hide a cycle', async (t) => {
  const { apply } = await startNode(t);
  const { err } = await apply([UPLOAD, task('dump', { after: ['upload'] }), { ...DUMP, namespace: 'shop' }]);
  assert.match(err, /the links form a cycle: \w+ runs after \w+ runs after \w+\n/);
});

test('a dry run has the warnings of the real apply, for the tasks as the file defines them', async (t) => {
  const { apply, run } = await startNode(t);
  async function expectWarning(tasks: readonly object[], pattern: RegExp): Promise<void> {
    const { err } = await apply(tasks, '--dry-run');
    assert.match(err, pattern);
    assert.equal((await apply(tasks)).err, err.replaceAll('would drop', 'dropped'));
  }
  const upload = { ...UPLOAD, schedule: '30 1 * * *' };
  const dumpAt = (schedule: string) => [upload, { ...DUMP, schedule }];
  await expectWarning([upload, DUMP], /^xcron: warning: upload: "dump" is due 30m after this task/m);
  await expectWarning(dumpAt('45 3 * * *'), /upload: "dump" is due 135m after this task/);
  await expectWarning(dumpAt('30 1 * * *'), /^(?!.*warning)/s);
  await expectWarning(dumpAt('0 1 * * 0'), /"dump" has no successful run yet/);
  await run('task', 'pause', 'key:dump');
  await expectWarning(dumpAt('0 1 * * *'), /"dump" is paused/);
  await run('task', 'cancel', 'key:dump');
  await expectWarning(dumpAt('31 1 * * *'), /"dump" is due 1m after this task/);

  const others = (fields: object, root: object = {}) => [
    ...dumpAt('0 1 * * *'),
    task('root', { schedule: '0 4 * * *', ...root }),
    task('leaf', { after: ['root'], ...fields }),
  ];
  await expectWarning(others({ timezone: 'Asia/Tokyo' }), /leaf: "timezone" has no effect/);
  await expectWarning(others({ schedule: '0 5 * * *', after: [] }), /leaf: the task no longer runs after "root"/);
  const paused = task('paused', { schedule: '@daily', initial: { paused: true } });
  await expectWarning([...others({ after: ['paused'] }), paused], /leaf: "paused" is paused/);
});

test('a dry run warns of a task whose calendar is new in the file', async (t) => {
  const { applyText } = await startNode(t);
  const tasks = [DUMP, { ...UPLOAD, schedule: '40 1 * * *', except: ['office'] }];
  const text = JSON.stringify({ calendars: [{ name: 'office', days: ['2027-12-24'] }], tasks });
  const { err } = await applyText(text, '--dry-run');
  assert.match(err, /upload: "dump" is due 20m after this task/);
  assert.equal((await applyText(text)).err, err);
});

test('a dry run lists the run that the real apply drops', async (t) => {
  const { apply } = await startNode(t);
  await apply([DUMP]);
  const tasks = [{ ...DUMP, except: ['2027-01-05'] }];
  const { err } = await apply(tasks, '--dry-run');
  assert.match(err, /^xcron: the change would drop the run of key:dump for 2027-01-05T02:00/m);
  assert.equal((await apply(tasks)).err, err.replace('would drop', 'dropped'));
});

test('another form of after is refused with the right one', async (t) => {
  const { apply, readTask } = await startNode(t);
  await apply([DUMP]);
  const { id } = await readTask('dump');
  for (const [fields, message] of [
    [
      { after: 'dump' },
      /after: must be an array or null; write after: \[dump\] in YAML, after = \["dump"\] in TOML, or "after": \["dump"\] in JSON/,
    ],
    [{ after: 'key:dump' }, /write after: \[dump\] in YAML/],
    [{ needs: ['key: dump', 'key:load', 'dump'] }, /write after: \[dump, load\] in YAML/],
    [{ after: 'null, db:' }, /write after: \["null", "db:"\] in YAML/],
    [{ after: 'dump, db-2' }, /write after: \[dump, db-2\]/],
    [{ depends_on: ['dump'] }, /depends_on: is not a known field; write after: \[dump\]/],
    [{ dependsOn: 'dump' }, /dependsOn: is not a known field; write after: \[dump\]/],
    [{ needs: ['dump', 'load'] }, /needs: is not a known field; write after: \[dump, load\]/],
    [{ needs: 'https://user:secret@example.com' }, /write after: \[KEY\]/],
    [{ needs: [{ job: 'dump' }] }, /write after: \[KEY\]/],
    [{ after: ['key:dump'] }, /"key:dump": write "dump", without "key:"$/m],
    [{ after: [id] }, /write the key of the task, not its ID/],
    [{ after: [Number(id)] }, /after.0: must be a string: the key of a task \(not its ID\)/],
    [{ after: [' dump'] }, /after.0: must be the key of a task .* without spaces at the beginning or end/],
    [{ after: ['2027'] }, /"2027": .*create it first/],
    [{ after: ['dump+two'] }, /one key per item, not a name or an ID.*"xcron task show NAME".*--key KEY/],
  ] as const) {
    const { code, err } = await apply([DUMP, task('upload', fields)]);
    assert.match(err, message);
    assert.equal(code, 1);
  }
});

test('--after trims a key, and accepts one that only looks like a reference', async (t) => {
  const { apply, run, readTask } = await startNode(t);
  const id = '289057701458138645';
  await apply([DUMP, task('key:load', { schedule: '0 2 * * *' }), task(id, { schedule: '0 2 * * *' })]);
  const create = (after: string) => run('task', 'create', '--key', 'b', '--url', DUMP.callback.url, '--after', after);
  assert.match((await create('key:dump')).err, /write "dump", without "key:"/);
  await create(` dump,key:load,${id}`);
  assert.deepEqual((await readTask('b')).after, ['dump', 'key:load', id]);
});

test('a synonym of --after gets a suggestion, unless --after is a cursor', async (t) => {
  const { run } = await startNode(t);
  for (const flag of ['--depends-on', '--needs', '--dependsOn=dump'])
    assert.match((await run('task', 'create', '--url', DUMP.callback.url, flag, 'dump')).err, /Did you mean --after\?/);
  assert.doesNotMatch((await run('events', '--needs', 'dump')).err, /--after/);
});

test('the warning for a late upstream task says whose run is matched', async (t) => {
  const { apply } = await startNode(t);
  const { err } = await apply([task('dump', { schedule: '5 2 * * *' }), { ...UPLOAD, schedule: '0 2 * * *' }]);
  assert.match(err, /"dump" is due 5m after this task, so each run matches the previous run of "dump":/);
});

test('a dry run shows an omitted schedule as inherited', async (t) => {
  const { apply } = await startNode(t);
  await apply([DUMP, { ...UPLOAD, schedule: '@daily' }]);
  assert.match((await apply([DUMP, UPLOAD], '--dry-run')).out, /schedule +@daily +→ +@after/);
});

test('apply --prune refuses to remove a key that remaining tasks run after', async (t) => {
  const { apply, run } = await startNode(t);
  const relinked = task('relinked', { schedule: '@daily' });
  await apply([DUMP, UPLOAD, task('pruned', { after: ['dump'] }), { ...relinked, after: ['dump'] }]);
  await run('task', 'create', '--key', 'foreign', '--after', 'dump', '--url', 'http://127.0.0.1:9000/');
  assert.equal((await apply([UPLOAD, relinked], '--dry-run')).code, 0);
  for (const renamed of [[], [{ ...DUMP, key: 'backup' }]]) {
    const { code, err } = await apply([UPLOAD, relinked, ...renamed], '--prune');
    assert.match(err, /^--prune would remove the key "dump", .*: upload, foreign\. /m);
    assert.equal(code, 1);
  }
  await run('task', 'cancel', 'key:foreign');
  const { out } = await apply([{ ...UPLOAD, after: ['backup'] }, relinked, { ...DUMP, key: 'backup' }], '--prune');
  assert.match(out, /key \(was dump\)/);
});

test('apply --prune replaces a chain at the quota', async (t) => {
  const { served, apply } = await startNode(t);
  await served.request('POST', '/v1/cluster/set-quota', { json: { namespace: 'shop', tasks: 2 } });
  await apply([task('a', { schedule: '@daily' }), task('b', { schedule: '@daily' })], '--namespace', 'shop');
  const { out, err } = await apply([UPLOAD, DUMP], '--namespace', 'shop', '--prune');
  assert.match(out, /^2 created .* 2 cancelled/m, err);
});

test('an export has nothing that a task only inherits, and round-trips', async (t) => {
  const { apply, applyText, run, readTask } = await startNode(t);
  const hashed = { schedule: 'H 2 * * *', timezone: 'Asia/Tokyo', dst: 'skip', jitter: '5m', except: ['2027-12-24'] };
  const roots = [task('z-cron', hashed), task('z-interval', { schedule: '@every 7h' })];
  await apply([...roots, task('a', { after: ['z-cron'] }), task('b', { after: ['z-interval'] })]);
  await run('task', 'pause', 'key:b');
  for (const flags of [[], ['--all']]) {
    const { out } = await run('export', '--format', 'json', ...flags);
    const [a, b] = ['a', 'b'].map((key) => JSON.parse(out).tasks.find((one) => one.key === key));
    assert.deepEqual(a, task('a', { schedule: '@after', after: ['z-cron'], tags: ['set:s'] }));
    assert.deepEqual(b.initial, flags.length === 0 ? undefined : { paused: true });
    assert.match((await applyText(out)).out, /0 created · 0 changed · 4 unchanged/);
    const other = await startNode(t);
    assert.match((await other.applyText(out)).out, /4 created/);
    const original = flags.length === 0 ? await other.readTask('z-cron') : await readTask('a');
    assert.equal((await other.readTask('a')).next_at, original.next_at);
  }
});

test('an export keeps the tasks behind one that it cannot have, and a new installation skips them', async (t) => {
  const { apply, applyText, run } = await startNode(t);
  const daily = { schedule: '@daily' };
  const kept = [task('root', daily), task('next', { after: ['root'] })];
  const join = task('join', { ...daily, after: ['root', 'upload'] });
  await apply([join, DUMP, UPLOAD, ...kept, task('once', daily), task('late', { ...daily, after: ['once'] })]);
  await run('task', 'cancel', 'key:dump');
  await run('task', 'update', 'key:once', '--schedule', '2099-01-01T00:00:00Z');
  // Its key is not that of the cancelled task.
  await apply([DUMP], '--namespace', 'shop');
  for (const flags of [[], ['--set', 's'], ['--all']]) {
    const { out } = await run('export', '--format', 'json', ...flags);
    assert.match((await applyText(out, '--set', 's', '--prune')).out, /0 changed · 6 unchanged · 0 cancelled/);
    const { code, err } = await (await startNode(t)).applyText(out);
    const skipped = [...err.matchAll(/(\w+) was not applied, because a task that it runs after/g)];
    assert.deepEqual([code, skipped.map(([, key]) => key).sort()], [0, ['join', 'late', 'upload']], err);
  }
});

test('an export with a token that cannot read an upstream task cancels nothing', async (t) => {
  const node = await startTenantNode(t);
  const token = await node.createToken('team', { tags: ['team'] });
  const file = join(createTemporaryDirectory(t), 'tasks.yaml');
  const run = (...args: string[]) => runCliInProcess([...args, '--server', node.url], { XCRON_API_TOKEN: token });
  const tags = ['team', 'set:s'];
  for (const one of [DUMP, { ...UPLOAD, tags }, task('other', { schedule: '@daily', tags })])
    await node.call(ROOT_TOKEN, 'POST', '/v1/tasks', one);
  const { out } = await run('export', '--set', 's');
  writeFileSync(file, out);
  assert.equal((await run('apply', file, '--prune')).out, '0 created · 0 changed · 2 unchanged · 0 cancelled');
  // The token cannot edit that task, and the edit must not pass as skipped.
  writeFileSync(file, out.replace('9000/upload', '9000/edited'));
  assert.equal((await run('apply', file, '--prune')).code, 1);
});

test('a new installation skips a task without a due time before its future end', async (t) => {
  const { apply } = await startNode(t);
  const ending = task('dump', {
    schedule: '@yearly',
    starts_at: '2099-02-01T00:00:00Z',
    ends_at: '2099-03-01T00:00:00Z',
  });
  const { code, err } = await apply([ending, UPLOAD]);
  assert.match(err, /dump was not applied, because it has no due time left/);
  assert.equal(code, 0);
});

test('a filtered export keeps a link to a task outside its filter, and names that task', async (t) => {
  const { apply, applyText, run } = await startNode(t);
  await run('task', 'create', '--key', 'dump', '--schedule', '@daily', '--url', 'http://127.0.0.1:9000/');
  await apply([UPLOAD, task('mail', { after: ['upload'] })]);
  const { out, err } = await run('export', '--format', 'json', '--set', 's');
  assert.match(err, /^xcron: warning: the file needs these upstream tasks, which .*: dump$/m);
  assert.match((await applyText(out, '--prune')).out, /2 unchanged · 0 cancelled/);
});
