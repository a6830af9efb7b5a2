import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createTemporaryDirectory, problemResponse, runCliInProcess, startFakeNode } from './cli-harness.ts';
import { startInMemoryNode } from './in-memory-node.ts';

const MAIL = ['--namespace', 'mail'];
const TASK_OPTIONS = ['--schedule', '@daily', '--url', 'http://127.0.0.1:9000/'];

async function setUpCli(t: TestContext) {
  const { api, url } = await startInMemoryNode(t);
  const folder = createTemporaryDirectory(t);
  const run = (args: readonly string[], environment: Readonly<Record<string, string>> = {}) =>
    runCliInProcess([...args, '--server', url], environment);
  const file = (name: string, text: string): string => {
    const path = join(folder, name);
    writeFileSync(path, text);
    return path;
  };
  /** Lists each task with its namespace and state. */
  const tasks = () =>
    [...api.node.tasks.values()]
      .map(({ definition: { namespace = null, key, name }, state }) => `${namespace} ${key ?? name} ${state}`)
      .sort();
  return { run, file, tasks };
}

test('task commands operate in the namespace given by --namespace or XCRON_NAMESPACE', async (t) => {
  const { run, tasks } = await setUpCli(t);
  for (const args of [[], MAIL, ['--namespace', 'billing']])
    assert.equal((await run(['task', 'create', '--key', 'cleanup', ...TASK_OPTIONS, ...args])).code, 0);
  const duplicate = await run(['task', 'create', '--key', 'cleanup', ...TASK_OPTIONS, ...MAIL]);
  assert.match(duplicate.err, /"xcron task update key:cleanup --namespace mail …"/);
  assert.equal((await run(['task', 'pause', 'key:cleanup', ...MAIL])).code, 0);
  assert.equal((await run(['task', 'cancel', '--all'], { XCRON_NAMESPACE: 'billing' })).code, 0);
  assert.deepEqual(tasks(), ['billing cleanup cancelled', 'mail cleanup paused', 'null cleanup scheduled']);
  // The option overrides the variable, and an empty variable counts as unset.
  const shown = await run(['task', 'get', 'key:cleanup', ...MAIL], { XCRON_NAMESPACE: 'billing' });
  assert.match(shown.out, /^namespace +mail$/m);
  assert.doesNotMatch((await run(['task', 'get', 'key:cleanup'], { XCRON_NAMESPACE: '' })).out, /namespace/);
});

test('task list prefixes names with their namespace only when no namespace is selected', async (t) => {
  const { run } = await setUpCli(t);
  await run(['task', 'create', '--key', 'a', ...TASK_OPTIONS]);
  await run(['task', 'create', '--name', 'weekly report', ...TASK_OPTIONS, ...MAIL]);
  const all = await run(['task', 'list']);
  assert.match(all.out, / {2}a .*\n.* {2}mail\/weekly report /);
  assert.match((await run(['task', 'list', ...MAIL])).out, / {2}weekly report /);
});

test('task commands reject an invalid namespace before sending, and cluster-wide commands ignore it', async (t) => {
  const node = await startFakeNode(t, () => ({ status: 200, body: '{"items":[]}' }));
  const server = ['--server', node.url];
  for (const name of ['', '.', '..', 'a/b', 'bär', 'a'.repeat(65)]) {
    const { code, err } = await runCliInProcess(['task', 'cancel', '--all', '--namespace', name, ...server]);
    assert.deepEqual([code, /--namespace is ".*", but must have 1 to 64/.test(err)], [2, true], err);
  }
  const wrong = { XCRON_NAMESPACE: '../..' };
  assert.match((await runCliInProcess(['events', ...server], wrong)).err, /XCRON_NAMESPACE is "\.\.\/\.\.", but must/);
  assert.deepEqual(node.requests, []);
  assert.equal((await runCliInProcess(['target', 'list', ...server], wrong)).code, 0);
  assert.equal((await runCliInProcess(['target', 'list', ...server, ...MAIL])).code, 2);
  assert.deepEqual(
    node.requests.map(({ url }) => url),
    ['/v1/targets'],
  );
});

test('task list and events use namespaced paths', async (t) => {
  const node = await startFakeNode(t, () => problemResponse(404, 'route_not_found', 'this path does not exist'));
  for (const command of [['task', 'list'], ['events']]) {
    const { code, err } = await runCliInProcess([...command, ...MAIL, '--server', node.url]);
    assert.deepEqual([code, /this path does not exist/.test(err)], [1, true], err);
  }
  assert.match(
    node.requests.map(({ url }) => url).join(' '),
    /^\/v1\/namespaces\/mail\/tasks\?\S+ \/v1\/namespaces\/mail\/events$/,
  );
});

const FILE = `set: night
tasks:
  - key: cleanup
    schedule: "@daily"
    callback: {url: "http://127.0.0.1:9000/"}
  - key: report
    schedule: "@weekly"
    callback: {url: "http://127.0.0.1:9000/"}
`;
const [SHORTER = ''] = FILE.split('  - key: report');

test('apply --prune cancels only the tasks that are in both the file’s task set and its namespace', async (t) => {
  const { run, file, tasks } = await setUpCli(t);
  const plain = file('plain.yaml', FILE);
  const mail = file('mail.yaml', `namespace: mail\n${FILE}`);
  assert.match((await run(['apply', plain])).out, /^2 created · 0 changed · 0 unchanged/m);
  const applied = await run(['apply', mail]);
  assert.match(applied.out, /^2 created · 0 changed · 0 unchanged/m);
  assert.match(applied.err, /using node http\S+, namespace mail$/m);
  // The namespace in the file is equivalent to the option, and overrides the variable.
  for (const [args, environment] of [
    [[mail, ...MAIL], {}],
    [[mail], { XCRON_NAMESPACE: 'billing' }],
    [[plain], { XCRON_NAMESPACE: 'mail' }],
  ] as const)
    assert.equal((await run(['apply', ...args], environment)).out, '0 created · 0 changed · 2 unchanged · 0 cancelled');

  assert.match((await run(['apply', file('plain.yaml', SHORTER), '--prune'])).out, /1 cancelled/);
  assert.deepEqual(tasks(), [
    'mail cleanup scheduled',
    'mail report scheduled',
    'null cleanup scheduled',
    'null report cancelled',
  ]);
});

test('apply warns about tasks left in the old namespace when a task file moves to another namespace', async (t) => {
  const { run, file } = await setUpCli(t);
  const expected = /keep running: cleanup \(\d+\), report \(\d+\)\. If the tasks have moved/;
  const texts = [FILE, `namespace: mail\n${FILE}`, `namespace: post\n${FILE}`];
  for (const [at, text] of texts.entries()) {
    const path = file('tasks.yaml', text);
    for (const args of [['--dry-run'], []]) {
      const { err } = await run(['apply', path, ...args]);
      // The third file also reports the tasks of the first.
      assert.equal(err.includes('in another namespace or in none'), at > 0, err);
      if (at === 1) assert.match(err, expected);
    }
    assert.doesNotMatch((await run(['apply', path])).err, /another namespace/);
  }
  await run(['task', 'cancel', '--all', ...MAIL]);
  await run(['task', 'cancel', 'key:cleanup', 'key:report']);
  const movedBack = await run(['apply', file('tasks.yaml', FILE), '--json']);
  assert.equal(JSON.parse(movedBack.out).in_other_namespaces.length, 2);
});

test('apply rejects conflicting or invalid namespaces and changes nothing', async (t) => {
  const { run, file, tasks } = await setUpCli(t);
  const plain = file('plain.yaml', FILE);
  const mail = file('mail.yaml', `namespace: mail\n${FILE.replaceAll('key: ', 'key: m-')}`);
  for (const [args, expected] of [
    [[mail, '--namespace', 'billing'], /differ: --namespace: billing, \S+mail\.yaml: mail/],
    [[file('none.yaml', 'namespace: mail\ntasks: []\n')], /"xcron task cancel --tag set:NAME --namespace mail"/],
    [[plain, mail], /differ: \S+plain\.yaml: none, \S+mail\.yaml: mail/],
    [[file('wrong.yaml', `namespace: bär\n${FILE}`)], /wrong\.yaml: "namespace" must have 1 to 64/],
    [
      [file('both.yaml', `${FILE}---\nnamespace: mail\n${SHORTER}`)],
      /both\.yaml:10: the top-level fields other than "tasks" differ/,
    ],
  ] as const) {
    const { code, err } = await run(['apply', ...args]);
    assert.deepEqual([code, expected.test(err), /nothing was changed/.test(err)], [1, true, true], err);
  }
  assert.deepEqual(tasks(), []);
});

test('export covers only one namespace, and applying its output changes nothing', async (t) => {
  const { run, file } = await setUpCli(t);
  await run(['apply', file('plain.yaml', SHORTER)]);
  await run(['apply', file('mail.yaml', FILE), ...MAIL]);
  for (const format of ['yaml', 'json', 'toml'])
    for (const [args, count, expectedWarning] of [
      [MAIL, 2, ''],
      [[...MAIL, '--set', 'night'], 2, ''],
      [[], 1, 'tasks in these namespaces were skipped: mail. "xcron export --namespace NAME" exports one namespace'],
    ] as const) {
      const exported = await run(['export', '--format', format, ...args]);
      assert.equal(exported.err, expectedWarning);
      const again = await run(['apply', file(`again.${format}`, exported.out)]);
      assert.equal(again.out, `0 created · 0 changed · ${count} unchanged · 0 cancelled`, exported.out);
    }
});

test('task import creates a crontab’s tasks once per namespace, and --prune affects only that namespace', async (t) => {
  const { run, file, tasks } = await setUpCli(t);
  const both = file('crontab', '0 3 * * * one\n0 4 * * * two\n');
  const options = ['--url', 'http://127.0.0.1:9000/', '--timezone', 'UTC'];
  for (const args of [[], MAIL]) {
    assert.match((await run(['task', 'import', both, ...options, ...args])).out, /^2 created · 0 rejected$/m);
    assert.match((await run(['task', 'import', both, ...options, ...args])).out, /^0 created · 2 already created/m);
  }
  const shorter = await run(['task', 'import', file('crontab', '0 3 * * * one\n'), ...options, '--prune']);
  assert.match(shorter.out, /1 no longer in the file pruned/);
  assert.equal(tasks().filter((task) => /^null .*cancelled/.test(task)).length, 1);
  assert.equal(tasks().filter((task) => /^mail .*scheduled/.test(task)).length, 2);
});
