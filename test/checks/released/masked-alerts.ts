import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { createTask, sendJson } from '../../harness/client.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { checkStateHashes, restartWithVersion, retryOperation, type UpgradeOptions } from './rolling-upgrade.ts';

/** The last release whose notifications do not record whose URL they have. */
export const UNMARKED_NOTIFICATIONS_RELEASE = '89c485ea';

const SECRET = 'privatetopic';
const NOTIFICATIONS = '/v1/tasks?tag=xcron:notice';

/** The node's URL stays masked on every member. A task's own URL appears once all members can store the mark. */
export async function checkMaskedAlerts(
  t: TestContext,
  { directory, released, current }: Omit<UpgradeOptions, 'entryVersion'>,
): Promise<void> {
  const sink = await openSink(() => ({ status: 400, delayMs: 0 }));
  t.after(() => sink.close());
  const flags = ['--on-failure-url', `${sink.url}/${SECRET}`];
  const ownUrl = `${sink.url}/own`;

  await withScenarioFixture({ directory }, { program: released, flags }, async ({ cluster }) => {
    const [first, ...others] = cluster.voters;
    assert.ok(first !== undefined);
    const viewer = { name: 'viewer', role: 'viewer' };
    const { token } = await sendJson<{ token: string }>('POST', `${first.node.url}/v1/tokens`, viewer);
    const read = async (url: string) =>
      JSON.stringify(await sendJson('GET', url, undefined, { authorization: `Bearer ${token}` }));

    /** Causes both kinds of notification, and resolves to whether the viewer sees a task's URL in one. */
    const alertAndRead = async (): Promise<boolean> => {
      const { url } = first.node;
      const failing = { schedule: 'now', callback: { url: sink.url } };
      for (const task of [failing, { ...failing, on_failure: { url: ownUrl } }]) {
        const { taskId } = await createTask(url, task);
        await until(
          () => sink.received.some(({ path, body }) => path !== '/' && body.includes(taskId)),
          () => `no alert for task ${taskId}`,
        );
        await sendJson('POST', `${url}/v1/notifications/test`, { task: taskId });
      }
      assert.ok(JSON.stringify(await sendJson('GET', url + NOTIFICATIONS)).includes(SECRET));
      for (const { node } of cluster.voters) {
        for (const path of [NOTIFICATIONS, '/v1/dead-letters'])
          assert.ok(!(await read(node.url + path)).includes(SECRET), `${node.nodeId} shows the URL in ${path}`);
        assert.deepEqual(JSON.parse(await read(`${node.url}/v1/tasks?search=${SECRET}`)).items, []);
      }
      return (await read(url + NOTIFICATIONS)).includes(ownUrl);
    };

    assert.equal(await alertAndRead(), false);
    await restartWithVersion(first, current);
    for (const { node } of [...others.slice(0, 1), first]) {
      await retryOperation(cluster, 'transfer', { node_id: node.nodeId });
      assert.equal(await alertAndRead(), false);
    }
    for (const machine of others) await restartWithVersion(machine, current);
    await until(alertAndRead, () => "a task's own URL is still masked");
    assert.deepEqual(await checkStateHashes(cluster), []);
  });
}
