import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobCounter } from '../../../../src/store/state/job-counter.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { draft, Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const job = (name) => ({ name: `app:${name}`, callback: { ...draft().callback, url: `xcron://app/${name}` } });

test('job counts stay exact while tasks change before, during and after the scan', async (t) => {
  const directory = temporaryDirectory();
  const projection = await openManualFlushProjection(directory);
  t.after(async () => {
    await projection.close();
    removeDirectory(directory);
  });
  const given = new Scenario();
  const ids = Array.from(
    { length: 4_000 },
    (_, at) => given.create({ ...(at % 5 > 0 && job(at % 3)), ...(at % 7 === 0 && { schedule: 'in 1 hour' }) }).taskId,
  );
  async function apply(): Promise<void> {
    for (let at = projection.appliedIndex; at < given.entries.length; at += 1)
      await applyToProjection(projection, at + 1, given.entries[at]);
  }
  async function change(round: number): Promise<void> {
    for (let at = round; at < ids.length; at += 499) {
      given.taskId = ids[at];
      const type = (['PauseTask', 'CancelTask', 'UpdateTask'] as const)[at % 3] ?? assert.fail();
      given.when(type === 'UpdateTask' ? { type, version: null, changes: job('renamed') } : { type, version: null });
      if (type === 'CancelTask' && at % 2 === 0)
        given.apply({
          requires: [{ type: 'task-finished', taskId: ids[at] }],
          events: [{ type: 'TaskRemoved', taskId: ids[at], runs: [] }],
          by: 'test',
        });
    }
    given.create(job('new'));
    await apply();
  }
  await apply();
  await projection.flush();
  await change(0);
  const counter = await projection.countJobs();
  for (let round = 1; round < 8; round += 1) {
    await change(round);
    await (round % 2 === 0 ? projection.flush() : projection.openClaims(null, 1));
  }
  await counter.scan;
  await change(8);
  const expected = new Map();
  for (const { definition, state } of given.state.tasks.values()) {
    const { url } = definition.callback;
    const counts = expected.get(url) ?? {
      scheduled: 0,
      paused: 0,
      completed: 0,
      cancelled: 0,
      withEndpoint: 0,
      oneTime: 0,
    };
    if (url.startsWith('xcron:'))
      expected.set(url, {
        ...counts,
        [state]: counts[state] + 1,
        oneTime: counts.oneTime + Number(definition.schedule.kind === 'once'),
      });
  }
  assert.equal(expected.size, 5);
  assert.deepEqual(counter.namespaces.get(undefined).types, expected);
});

test('a namespace with too many job types does not displace those of another', () => {
  const counter = new JobCounter();
  const schedule = { kind: 'once' };
  for (let name = 0; name <= 1_000; name += 1)
    counter.add({ ...job(name), schedule, namespace: 'noisy' }, 'scheduled', 1);
  counter.add({ ...job('mail'), schedule }, 'scheduled', 1);
  const summaries = [...counter.namespaces.values()].map(({ types, isTruncated }) => `${types.size} ${isTruncated}`);
  assert.deepEqual(summaries, ['1000 true', '1 false']);
});
