import assert from 'node:assert/strict';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { call } from '../../harness/call.ts';
import { waitFor } from '../../harness/wait.ts';
import {
  checkStateHashes,
  restartWithVersion,
  retryOperation,
  type UpgradeOptions,
  waitForCurrentLevel,
} from './rolling-upgrade.ts';

/** The last release without `+` and `#L` in the day of the week. */
export const LEVEL_17_RELEASE = '4045decf';

/** While a released member remains, a leader of either version refuses both. After the upgrade, they are accepted. */
export async function checkWeekdayModifiers({
  directory,
  released,
  current,
}: Omit<UpgradeOptions, 'entryVersion'>): Promise<void> {
  await withScenarioFixture({ directory }, { program: released }, async ({ cluster }) => {
    const [old, upgraded, other] = cluster.voters;
    assert.ok(old !== undefined && upgraded !== undefined && other !== undefined);
    await Promise.all([upgraded, other].map((machine) => restartWithVersion(machine, current)));
    const createBoth = () =>
      Promise.all(['0 9 29 2 +MON', '0 9 * 2 FRI#L'].map((one) => create(upgraded.node.url, one)));

    for (const { node } of [old, upgraded]) {
      await retryOperation(cluster, 'transfer', { node_id: node.nodeId });
      // The old leader cannot parse them.
      for (const result of await createBoth()) assert.match(result, /^(?:feature_level_too_low|schedule_refused)$/);
    }

    await restartWithVersion(old, current);
    await waitForCurrentLevel(cluster, directory);
    assert.deepEqual(await createBoth(), ['created', 'created']);
    assert.deepEqual(await checkStateHashes(cluster), []);
  });
}

/** Resolves to `created` or the error code. Repeats the request while no leader responds. */
async function create(nodeUrl: string, schedule: string): Promise<string> {
  const body = { schedule, callback: { url: 'http://127.0.0.1:9/' } };
  const { status, value } = await waitFor(
    async () => {
      const response = await call({ method: 'POST', url: `${nodeUrl}/v1/tasks`, body });
      return response.kind === 'answered' && response;
    },
    () => 'no leader responds',
  );
  return status < 300 ? 'created' : String(value.code);
}
