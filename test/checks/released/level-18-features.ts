import assert from 'node:assert/strict';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { type CallOptions, call } from '../../harness/call.ts';
import { YEARLY_TASK } from '../../harness/client.ts';
import { openSink } from '../../harness/sink.ts';
import { until, waitFor } from '../../harness/wait.ts';
import {
  checkStateHashes,
  restartWithVersion,
  retryOperation,
  type UpgradeOptions,
  waitForCurrentLevel,
} from './rolling-upgrade.ts';

/** The last release without `after`, and without `+` and `#L` in the day of the week. */
export const LEVEL_17_RELEASE = '4045decf';

/** While a released member remains, a leader of either version refuses them. After the upgrade, they are accepted. */
export async function checkLevel18Features({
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
    const tasksUrl = `${upgraded.node.url}/v1/tasks`;
    const create = (fields: object) => send('POST', tasksUrl, { ...YEARLY_TASK, ...fields });
    const useModifiers = () => Promise.all(['0 9 29 2 +MON', '0 9 * 2 FRI#L'].map((schedule) => create({ schedule })));
    const link = (url: string) =>
      Promise.all([
        send('POST', url, { after: ['dump'], callback: { url: `${sink.url}/upload` } }),
        send('PUT', `${url}/key:mail`, { ...YEARLY_TASK, after: ['dump'] }),
        send('PATCH', `${url}/key:prune`, { after: ['dump'] }),
      ]);
    assert.equal(await create({ key: 'dump', schedule: '* * * * * *', callback: { url: sink.url } }), '201');
    assert.equal(await create({ key: 'prune' }), '201');

    for (const { node } of [old, upgraded]) {
      await retryOperation(cluster, 'transfer', { node_id: node.nodeId });
      // The old leader cannot parse them.
      for (const result of await useModifiers()) assert.match(result, / (?:feature_level_too_low|schedule_refused)$/);
      assert.deepEqual(await link(tasksUrl), Array(3).fill('409 feature_level_too_low'));
      // The old member does not know the field.
      assert.deepEqual(await link(`${old.node.url}/v1/tasks`), Array(3).fill('400 validation_failed'));
    }

    await restartWithVersion(old, current);
    await waitForCurrentLevel(cluster, directory);
    assert.deepEqual(await useModifiers(), ['201', '201']);
    assert.deepEqual(await link(tasksUrl), ['201', '201', '200']);
    await until(
      () => sink.received.some(({ path }) => path === '/upload'),
      () => 'the dependent task has not run',
    );
    assert.deepEqual(await checkStateHashes(cluster), []);
  });
}

/** Resolves to the status, followed by the code of an error. Repeats the request while no leader responds. */
export async function send(method: CallOptions['method'], url: string, body: object): Promise<string> {
  const { status, value } = await waitFor(
    async () => {
      const response = await call({ method, url, body });
      return response.kind === 'answered' && response;
    },
    () => 'no leader responds',
  );
  return status < 300 ? String(status) : `${status} ${value.code}`;
}
