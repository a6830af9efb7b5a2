import assert from 'node:assert/strict';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { send } from './level-18-features.ts';
import {
  checkStateHashes,
  restartWithVersion,
  retryOperation,
  type UpgradeOptions,
  waitForCurrentLevel,
} from './rolling-upgrade.ts';

/** The last release without `chain`. */
export const LEVEL_18_RELEASE = '78d94d6d';

/** While a released member remains, no node accepts a trial, a repair or `variables`, under a leader of either version. */
export async function checkChainRequests({
  directory,
  released,
  current,
}: Omit<UpgradeOptions, 'entryVersion'>): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const sink = cleanup.adopt(await openSink(), (opened) => opened.close());
  await withScenarioFixture({ directory }, { program: released }, async ({ cluster }) => {
    const [old, upgraded, other] = cluster.voters;
    assert.ok(old !== undefined && upgraded !== undefined && other !== undefined);
    await Promise.all([upgraded, other].map((machine) => restartWithVersion(machine, current)));
    const put = (key: string, fields: object) =>
      send('PUT', `${upgraded.node.url}/v1/tasks/key:${key}`, { ...fields, callback: { url: `${sink.url}/${key}` } });
    assert.match(await put('dump', { schedule: DISTANT_CRON }), /^20[01]$/);
    assert.match(await put('upload', { after: ['dump'] }), /^20[01]$/);
    const requestBoth = (url: string) =>
      Promise.all([
        send('POST', `${url}/v1/tasks/key:dump/run`, { chain: true }),
        send('POST', `${url}/v1/tasks/key:dump/backfill`, { chain: true, from: '1s' }),
      ]);
    const callback = { url: `${sink.url}/report?day=\${run.date}` };
    const createWithVariables = (url: string) =>
      send('POST', `${url}/v1/tasks`, { schedule: 'in 1s', timezone: 'UTC', variables: 'url', callback });

    for (const { node } of [old, upgraded]) {
      await retryOperation(cluster, 'transfer', { node_id: node.nodeId });
      assert.deepEqual(await requestBoth(upgraded.node.url), Array(2).fill('409 feature_level_too_low'));
      assert.equal(await createWithVariables(upgraded.node.url), '409 feature_level_too_low');
      // The old member does not know the fields.
      assert.equal(await createWithVariables(old.node.url), '400 validation_failed');
      assert.deepEqual(await requestBoth(old.node.url), Array(2).fill('400 validation_failed'));
    }

    await restartWithVersion(old, current);
    await waitForCurrentLevel(cluster, directory);
    assert.deepEqual(await requestBoth(upgraded.node.url), ['202', '200']);
    const listPaths = (): readonly string[] => sink.received.map(({ path }) => path);
    await until(
      () => listPaths().includes('/upload'),
      () => 'the trial has not reached its last step',
    );
    assert.deepEqual(listPaths(), ['/dump', '/upload']);
    assert.deepEqual(await checkStateHashes(cluster), []);
  });
}
