import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { runCliInProcess } from '../cli-harness.ts';
import { startServedNode } from '../served-node.ts';

/** January 4 is a Monday. */
const at = (day: number, hour: number, minute = 0): number => Date.UTC(2027, 0, day, hour, minute);
const NIGHTLY = ['--schedule', '0 2 * * *'];
const STEPS = ['dump', 'upload', 'summary'];

/** Creates the chain dump, upload, summary. The summary has its own schedule, at 8:00. */
async function startChain(t: TestContext, dumpFlags: readonly string[] = NIGHTLY, flags: readonly string[] = []) {
  const node = await startServedNode(t, at(4, 1));
  const { cluster } = node.served;
  const task = (...args: readonly string[]) => node.run('task', ...args);
  async function create(key: string, ...own: readonly string[]): Promise<void> {
    const url = `http://127.0.0.1:9000/${key}`;
    const { code, err } = await task('create', '--key', key, '--url', url, '--retry-attempts', '1', ...own, ...flags);
    assert.equal(code, 0, err);
  }
  await create('dump', ...dumpFlags);
  await create('upload', '--after', 'dump');
  await create('summary', '--after', 'upload', '--schedule', '0 8 * * *');

  let nowMs = at(4, 1);
  /** Advances in steps of an hour, so that no run is missed. */
  async function advanceTo(endMs: number): Promise<void> {
    while (nowMs < endMs) {
      nowMs = Math.min(endMs, nowMs + 3_600_000);
      await node.served.advanceTo(nowMs);
    }
  }
  /** Returns the steps that are sent from the start of an action until ten minutes later. */
  async function listSentBy(action: () => Promise<unknown>): Promise<readonly string[]> {
    const before = cluster.sent.length;
    await action();
    await advanceTo(nowMs + 600_000);
    return cluster.sent.slice(before).map(({ request }) => new URL(request.url).pathname.slice(1));
  }
  /** Every request fails until then. */
  async function failUntil(endMs: number): Promise<void> {
    cluster.setTargetStatus(400);
    await advanceTo(endMs);
    cluster.setTargetStatus(200);
  }
  return { ...node, task, create, advanceTo, listSentBy, failUntil };
}

/** Runs each command that the output suggests, split into words by a shell. */
async function runSuggested(output: string): Promise<void> {
  const commands = [...output.matchAll(/To [^:]+: xcron (.*)$/gm)].map(([, command]) => command);
  assert.notEqual(commands.length, 0, output);
  for (const command of commands) {
    const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' });
    const { code, err } = await runCliInProcess(words.trimEnd().split('\n'));
    assert.equal(code, 0, err);
  }
}

test('task run --chain runs each step, and it and its dry run name the steps that are left out', async (t) => {
  const { task, create, listSentBy } = await startChain(t);
  await create('invoices', '--after', 'dump', '--schedule', '0 6 1 * *');
  assert.match((await task('chain', 'upload')).out, /^The chain has not run yet\n/);
  const preview = await task('run', 'dump', '--chain', '--dry-run');
  assert.equal(preview.out, '3 steps would run: dump, upload, summary');
  assert.match(preview.err, /^xcron: warning: .*invoices/);
  assert.equal(JSON.parse((await task('run', 'dump', '--chain', '--dry-run', '--json')).out).steps.length, 3);
  const sent = await listSentBy(async () => assert.equal((await task('run', 'dump', '--chain')).err, preview.err));
  assert.deepEqual(sent, STEPS);
  const { out } = await task('chain', 'summary');
  assert.match(out, /^Started manually at .*\nSTEP +AFTER +RUN +STATE\ndump +- +1 +succeeded$/m);
  assert.doesNotMatch(out, /xcron task/);
  assert.equal(JSON.parse((await task('chain', 'summary', '--json')).out).time.manual, true);
  assert.equal(JSON.parse((await task('run', 'dump', '--chain', '--json')).out).key, 'dump');
});

test('a dry run and a wrong combination of flags start nothing', async (t) => {
  const { task, listSentBy, failUntil } = await startChain(t);
  await failUntil(at(4, 3));
  const cases: readonly (readonly [string, RegExp])[] = [
    ['run dump --dry-run', /--dry-run needs --chain/],
    ['run --chain --all --dry-run', /exactly one task/],
    ['run dump upload --chain', /exactly one task/],
    ['run dump --chain --tag nightly', /no filter/],
    ['run dump --chain --body 1', /cannot be used with .*--body/],
    ['backfill dump --chain --stop', /cannot be used with .*--stop/],
    ['backfill dump --chain --failed --from 1d --dry-run', /^STEP +RUNS\ndump +1\n1 run would be requested/],
  ];
  const sent = await listSentBy(async () => {
    for (const [command, expected] of cases) {
      const { out, err } = await task(...command.split(' '));
      assert.match(out + err, expected);
    }
  });
  assert.deepEqual(sent, []);
});

test('a refused trial and its dry run lead to task chain, in a command that is quoted for a shell', async (t) => {
  const { task, create, failUntil } = await startChain(t);
  await task('update', 'key:dump', '--name', "Bob's $(dump)");
  await create('late', '--after', 'dump', '--schedule', '0 9 * * *');
  await failUntil(at(4, 3));
  for (const flags of [[], ['--dry-run']])
    for (const [id, cause] of [
      ["Bob's $(dump)", /upload has an unfinished run/],
      ['late', /dump, whose latest run has not succeeded/],
    ] as const) {
      const { code, err } = await task('run', id, '--chain', ...flags);
      assert.notEqual(code, 0);
      assert.match(err, cause);
      await runSuggested(err);
    }
});

test('task chain prints the command that continues a failed trial', async (t) => {
  const { served, task, listSentBy } = await startChain(t);
  served.cluster.setTargetStatus(({ url }) => (url.endsWith('upload') ? 400 : 200));
  await listSentBy(() => task('run', 'dump', '--chain'));
  served.cluster.setTargetStatus(200);
  const { out } = await task('chain', 'dump');
  assert.deepEqual(await listSentBy(() => runSuggested(out)), ['upload', 'summary']);
});

for (const [name, dumpFlags] of [
  ['a plain schedule', NIGHTLY],
  ['jitter', [...NIGHTLY, '--jitter', '50m']],
] as const)
  test(`with ${name}, task chain and task retry print a command that repairs an earlier night`, async (t) => {
    const { task, advanceTo, listSentBy, failUntil } = await startChain(t, dumpFlags);
    await failUntil(at(4, 9));
    await advanceTo(at(5, 9));
    assert.doesNotMatch((await task('chain', 'upload')).out, /To repair/);
    const { out } = await task('chain', 'upload', '--at', '2027-01-04T02:00:00Z');
    assert.match(out, /^dump +- +1 +failed\nupload +dump +1 +skipped$/m);
    assert.equal((await task('chain', 'upload', '--at', '2027-01-04T09:00:00+01:00')).out, out);
    const command = /xcron task backfill .*$/.exec(out)?.[0];
    for (const step of ['upload', 'summary'])
      assert.deepEqual((await task('retry', step, '1')).err.split('\n').slice(1), [
        'Run 1 was skipped.',
        `To repair it: ${command}`,
      ]);
    assert.deepEqual(await listSentBy(() => runSuggested(out)), STEPS);
    const history = await task('history', 'dump');
    assert.match(history.err, /^Run 1 failed, replaced by a backfill$/m);
    assert.doesNotMatch(history.err, /next run was due/);
  });

for (const [direction, nominalDay, dueDay] of [
  ['next', 9, 11],
  ['previous', 10, 8],
] as const)
  test(`the printed command repairs a run that was moved to the ${direction} workday`, async (t) => {
    const flags = [
      '--schedule',
      `0 2 ${nominalDay} * *`,
      '--except',
      '2027-12-25',
      '--otherwise',
      `${direction}_workday`,
    ];
    const { task, listSentBy, failUntil } = await startChain(t, flags);
    await task('cancel', 'key:summary');
    await failUntil(at(dueDay, 3));
    const { out } = await task('chain', 'upload');
    assert.match(out, new RegExp(`^Due at ${new Date(at(dueDay, 2)).toISOString()}, for `));
    assert.deepEqual(await listSentBy(() => runSuggested(out)), ['dump', 'upload']);
  });

test('the printed commands resume a paused first step, and repair the night that it has missed', async (t) => {
  const { task, advanceTo, listSentBy } = await startChain(t);
  await task('pause', 'dump');
  await advanceTo(at(4, 9));
  assert.match((await task('retry', 'upload')).err, /blocks this task.*: xcron task chain upload/);
  const { out } = await task('chain', 'summary');
  assert.deepEqual(await listSentBy(() => runSuggested(out)), STEPS);
});

for (const [missed, expected] of [
  ['dump', STEPS],
  ['upload', ['upload', 'summary']],
] as const)
  test(`if each step has its own schedule, task chain repairs a night that ${missed} has skipped`, async (t) => {
    const { task, advanceTo, listSentBy } = await startChain(t);
    await task('update', 'key:upload', '--schedule', '0 3 * * *');
    await advanceTo(at(4, 9));
    await task('skip', missed);
    await advanceTo(at(5, 9));
    assert.match((await task('show', expected[1])).out, /^next step +To repair it: xcron task backfill/m);
    const { out } = await task('chain', missed);
    assert.match(out, /^Due at 2027-01-05T02:00/);
    assert.deepEqual(await listSentBy(() => runSuggested(out)), expected);
  });

test('after a stopped repair, the dead letter that it has not reached is retried', async (t) => {
  const { task, listSentBy, failUntil, run } = await startChain(t);
  await failUntil(at(5, 3));
  await run('cluster', 'pause');
  await task('backfill', 'dump', '--chain', '--failed', '--from', '2027-01-04');
  await task('backfill', 'dump', '--stop');
  assert.deepEqual(await listSentBy(() => run('cluster', 'resume')), []);
  assert.match((await task('show', 'upload')).out, /^next step +To retry it: xcron task retry \d+ 2 /m);
  const { out } = await task('chain', 'upload');
  assert.match(out, /^dump +- +2 +failed$/m);
  assert.deepEqual(await listSentBy(() => runSuggested(out)), ['dump', 'upload']);
});

test('the printed command repairs the chain of another namespace, if its task was given by id', async (t) => {
  const { task, listSentBy, failUntil } = await startChain(t, NIGHTLY, ['--namespace', 'shop']);
  await failUntil(at(4, 9));
  const { id } = JSON.parse((await task('show', 'key:upload', '--namespace', 'shop', '--json')).out);
  const { out } = await task('chain', id);
  assert.deepEqual(await listSentBy(() => runSuggested(out)), STEPS);
});

test('outside a chain, task retry of a skipped run prints a plain backfill', async (t) => {
  const { task, listSentBy, failUntil } = await startChain(t);
  await failUntil(at(4, 9));
  await task('update', 'key:summary', '--after', '');
  assert.match((await task('chain', 'summary')).out, /^task summary is not part of a chain\nTo repair it/);
  const { err } = await task('retry', 'summary', '1');
  assert.deepEqual(await listSentBy(() => runSuggested(err)), ['summary']);
});

test('task backfill --chain --again repeats each step of a night, in order', async (t) => {
  const { task, advanceTo, listSentBy } = await startChain(t);
  await advanceTo(at(4, 9));
  assert.deepEqual(
    await listSentBy(() => task('backfill', 'dump', '--chain', '--again', '--from', '2027-01-04')),
    STEPS,
  );
});

test('task show prints the retry of a run in backoff, and --again after a caution once it is stopped', async (t) => {
  const { served, task, advanceTo, listSentBy } = await startChain(t);
  const retry = { attempts: 5, backoff: '6h', backoff_max: '6h' };
  assert.equal((await served.request('PATCH', '/v1/tasks/key:dump', { json: { retry } })).status, 200);
  for (const day of [4, 5]) {
    served.cluster.setTargetStatus(500);
    await advanceTo(at(day, 2, 10));
    served.cluster.setTargetStatus(200);
    if (day === 5) await task('stop', 'dump', '2');
    const { out } = await task('show', 'key:dump');
    assert.match(
      out,
      day === 4 ? /^next step +To retry it/m : /check the target of dump.*\n.*backfill \d+ --again --from/,
    );
    assert.deepEqual(await listSentBy(() => runSuggested(out)), ['dump', 'upload']);
    await advanceTo(at(day, 9));
  }
});

test('task run warns of the dead letter that it does not replace', async (t) => {
  const { task, failUntil } = await startChain(t);
  await failUntil(at(4, 9));
  assert.match((await task('run', 'dump')).err, /^xcron: warning: run 1, .* is a dead letter.*"retry".*"discard".*$/);
});

test('a repair says that the waiting runs follow, and how to follow it', async (t) => {
  const { task, failUntil } = await startChain(t);
  await failUntil(at(4, 9));
  const repair = ['backfill', 'dump', '--chain', '--failed', '--from', '1d'];
  assert.doesNotMatch((await task(...repair, '--dry-run')).out, /To follow/);
  const { out } = await task(...repair);
  assert.match(out, /waiting runs follow.*\nTo follow it: xcron task chain dump --at 2027-01-04T02:00/);
  await runSuggested(out);
});

test('task chain prints the command that resumes a step that was paused while its run waits', async (t) => {
  const { task, listSentBy, failUntil } = await startChain(t);
  await failUntil(at(4, 9));
  await task('pause', 'upload');
  assert.deepEqual(await listSentBy(() => task('retry', 'dump', '1')), ['dump']);
  const { out } = await task('chain', 'dump');
  assert.deepEqual(await listSentBy(() => runSuggested(out)), ['upload', 'summary']);
});

for (const run of [['1'], []])
  test(`${['task retry dump', ...run].join(' ')} prints the repair of the steps that were skipped`, async (t) => {
    const { task, advanceTo, listSentBy, failUntil } = await startChain(t);
    await failUntil(at(4, 9));
    await advanceTo(at(5, 9));
    const sent = await listSentBy(async () => runSuggested((await task('retry', 'dump', ...run)).err));
    assert.deepEqual(sent, STEPS);
  });
