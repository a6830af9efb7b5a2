import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess } from '../cli/cli-harness.ts';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

type Tasks = Readonly<Record<string, object>>;

const ENDS_AT = '2027-03-02T12:00:00Z';
const CHAIN = {
  dump: { schedule: NIGHTLY, ends_at: ENDS_AT },
  upload: { after: ['dump'] },
  prune: { after: ['upload'] },
  join: { after: ['upload', 'prune'] },
  report: { after: ['prune'], schedule: '0 8 * * *', ends_at: ENDS_AT },
};
const UNRELATED = { schedule: '@yearly' };

async function startNode(t: TestContext) {
  const linked = await startLinkedTasks(t);
  const file = join(createTemporaryDirectory(t), 'tasks.json');
  /** Returns the last line of the output, and the warnings without their places in the file. */
  async function apply(tasks: Tasks, ...flags: readonly string[]) {
    const entries = Object.entries(tasks).map(([key, fields]) => ({ key, ...linked.toTask(key, fields) }));
    writeFileSync(file, JSON.stringify({ tasks: entries }));
    const { code, out, err } = await runCliInProcess(['apply', file, '--server', linked.url(), ...flags]);
    assert.equal(code, 0, err);
    const warnings = [...err.matchAll(/^xcron: warning: (?:\S+json:\d+: )?(.*)/gm)].map(([, warning]) => warning);
    return { counts: out.split('\n').at(-1)?.replace(' (dry run: nothing was changed)', ''), warnings };
  }
  async function applyAfterDryRun(tasks: Tasks) {
    const predicted = await apply(tasks, '--dry-run');
    assert.deepEqual(await apply(tasks), predicted);
    return predicted;
  }
  return { ...linked, apply, applyAfterDryRun };
}

/** The CLI compares `ends_at` with the real clock, and names it instead of the upstream task if it has passed. */
const withoutReason = (warning: string): string => warning.replace(/, because .*/, '');

const notApplied = (key: string): string =>
  `${key} was not applied, because a task that it runs after has ended. Extend that task, or remove this one`;

test('a chain that has ended is unchanged, before and after retention deletes it', async (t) => {
  const { apply, applyAfterDryRun, advance, client, put } = await startNode(t);
  await apply(CHAIN);
  await advance('04T00:00');
  assert.deepEqual(await applyAfterDryRun(CHAIN), {
    counts: '0 created · 0 changed · 5 unchanged · 0 cancelled',
    warnings: [],
  });
  await advance('12T00:00');
  assert.equal(await client().get({ key: 'upload' }), null);
  assert.deepEqual(await applyAfterDryRun({ ...CHAIN, unrelated: UNRELATED }), {
    counts: '1 created · 0 changed · 5 unchanged (5 finished long ago) · 0 cancelled',
    warnings: [],
  });
  // This is how an SDK registers a schedule. It also covers an upstream task in another file.
  assert.equal((await put('prune', CHAIN.prune)).over, true);
  await assert.rejects(put('new', { after: ['typo'] }), /create it first/);
});

test('a new task behind one that has ended is reported, and the other tasks are applied', async (t) => {
  const { apply, applyAfterDryRun, advance } = await startNode(t);
  const roots = { dump: CHAIN.dump, twice: { schedule: NIGHTLY, max_runs: 2 }, unrelated: UNRELATED };
  const added = {
    upload: CHAIN.upload,
    prune: CHAIN.prune,
    own: { after: ['unrelated', 'twice'], schedule: '@yearly' },
  };
  await apply(roots);
  for (const time of ['04T00:00', '12T00:00']) {
    await advance(time);
    const { counts, warnings } = await applyAfterDryRun({
      ...roots,
      ...added,
      unrelated: { ...UNRELATED, name: time },
    });
    assert.match(counts, /^0 created · 1 changed · 2 unchanged .* 3 in the past$/);
    assert.deepEqual(warnings, Object.keys(added).map(notApplied));
  }
  await assert.rejects(apply({ ...roots, upload: { after: ['typo'] } }), /create it first/);
});

test('an edit of a chain that has ended does not block its file', async (t) => {
  const { apply, applyAfterDryRun, advance } = await startNode(t);
  await apply(CHAIN);
  await advance('04T00:00');
  const edited = Object.fromEntries(Object.entries(CHAIN).map(([key, fields]) => [key, { ...fields, name: 'new' }]));
  const { counts, warnings } = await applyAfterDryRun({ ...edited, unrelated: UNRELATED });
  assert.match(counts, /^1 created · 1 changed .* 4 in the past$/);
  assert.deepEqual(
    warnings.map(withoutReason),
    ['upload', 'prune', 'join', 'report'].map(notApplied).map(withoutReason),
  );
});

test('a chain that ended before the installation began is reported, also across requests', async (t) => {
  const { applyAfterDryRun } = await startNode(t);
  // A request has at most 1,000 links.
  const roots = Array.from({ length: 20 }, (_, at) => `root-${at}`);
  const { counts } = await applyAfterDryRun({
    ...Object.fromEntries(roots.map((key) => [key, { schedule: NIGHTLY, ends_at: '2020-01-01T00:00:00Z' }])),
    ...Object.fromEntries(Array.from({ length: 50 }, (_, at) => [`join-${at}`, { after: roots }])),
    last: { after: ['join-0'] },
    unrelated: UNRELATED,
  });
  assert.equal(counts, '1 created · 0 changed · 20 unchanged (20 finished long ago) · 0 cancelled · 51 in the past');
});

for (const [state, day] of [
  ['completed', '04'],
  ['cancelled', '04'],
  ['deleted', '12'],
] as const)
  test(`a ${state} task runs again if the schedule that it inherited has been extended`, async (t) => {
    const { apply, advance, client, takeCalls } = await startNode(t);
    const { dump, upload, prune } = CHAIN;
    await apply({ dump, upload, prune });
    if (state === 'cancelled') for (const key of ['prune', 'upload']) await client().cancel({ key });
    await advance(`${day}T00:00`);
    assert.match((await apply({ dump, upload, prune })).counts, /^0 created · 0 changed · 3 unchanged/);
    takeCalls();
    const { counts } = await apply({ dump: { schedule: NIGHTLY }, upload, prune: { ...prune, name: 'edited' } });
    assert.match(counts, /0 unchanged · 0 cancelled$/);
    await advance(`${day}T03:00`);
    assert.deepEqual(takeCalls(), [`dump ${day}T02:00`, `upload ${day}T02:00`, `prune ${day}T02:00`]);
  });

test('a PUT creates a cancelled task again if the schedule that it inherited has been extended', async (t) => {
  const { put, advance, client } = await startNode(t);
  await put('dump', CHAIN.dump);
  await put('upload', CHAIN.upload);
  await client().cancel({ key: 'upload' });
  await put('dump', { schedule: NIGHTLY });
  await advance('04T00:00');
  const { state, next_at } = await put('upload', CHAIN.upload);
  assert.deepEqual([state, Date.parse(next_at)], ['scheduled', Date.parse('2027-03-04T02:00:00Z')]);
});
