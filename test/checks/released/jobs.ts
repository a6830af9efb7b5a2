import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as currentClient from '../../../src/client/client.ts';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { cleanEnvironment } from '../clean-environment.ts';
import {
  assertLevelTooLow,
  restartWithVersion,
  retryOperation,
  type UpgradeOptions,
  waitForCurrentLevel,
} from './rolling-upgrade.ts';

/** The release whose client builds jobs from task calls. */
export const JOB_CLIENT_RELEASE = '887c302e';

const JOB_TESTS = ['test/embedded/jobs.test.ts', 'test/embedded/job-handler.test.ts'];
const HOOKS = new URL('current-node-hooks.ts', import.meta.url).href;
/** This timeout only ends a test that hangs. */
const TIMEOUT_MS = 180_000;

/** Runs the unchanged job tests of a released checkout against current nodes. Returns how many have passed. */
export function runReleasedJobTests(checkout: string): number {
  let passed = 0;
  for (const file of JOB_TESTS) {
    const options = { cwd: checkout, env: cleanEnvironment(), encoding: 'utf8', timeout: TIMEOUT_MS } as const;
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ['--import', HOOKS, '--test-reporter=tap', file],
      options,
    );
    assert.equal(status, 0, stdout + stderr);
    passed += Number(/^# pass (\d+)$/m.exec(stdout)?.[1]);
  }
  return passed;
}

function connectApp({ connect, defineJob }: typeof currentClient, url: string) {
  const echo = defineJob('echo', { run: ({ data }: currentClient.JobRun<string>) => data });
  return connect({ url }).app('shop', { echo });
}

async function assertJobRuns({ echo }: ReturnType<typeof connectApp>, key?: string): Promise<void> {
  const data = crypto.randomUUID();
  const job = await echo.enqueue(data, { key });
  assert.equal(await job.result({ timeoutMs: TIMEOUT_MS }), data);
}

/**
 * While a released member remains, the new calls are refused under a leader of either version, and workers of both
 * versions run the other jobs. After the upgrade, the current client takes over a key of the released one.
 */
export async function checkJobsAcrossUpgrade(
  { directory, released, current }: Omit<UpgradeOptions, 'entryVersion'>,
  checkout: string,
): Promise<void> {
  const releasedClient: typeof currentClient = await import(pathToFileURL(join(checkout, 'src/client/client.ts')).href);
  await withScenarioFixture({ directory }, { program: released }, async ({ cluster }) => {
    const [old, upgraded, last] = cluster.voters;
    assert.ok(old !== undefined && upgraded !== undefined && last !== undefined);
    await restartWithVersion(upgraded, current);
    const releasedApp = connectApp(releasedClient, upgraded.node.url);
    const currentApp = connectApp(currentClient, upgraded.node.url);
    const workerApps = [releasedApp, currentApp, connectApp(currentClient, old.node.url)];
    const withEachWorker = async (check: () => Promise<void>): Promise<void> => {
      for (const app of workerApps) {
        const worker = await app.work();
        await check().finally(() => worker.stop());
      }
    };
    for (const { node } of [old, upgraded]) {
      await retryOperation(cluster, 'transfer', { node_id: node.nodeId });
      await withEachWorker(async () => {
        await assertJobRuns(releasedApp, 'shared');
        await assertJobRuns(currentApp);
      });
      const tooLow = { code: 'feature_level_too_low' };
      await assert.rejects(currentApp.echo.enqueue('refused', { key: 'shared' }), tooLow);
      await assert.rejects(currentApp.echo.schedule('refused', { key: 'shared', debounce: '1s' }), tooLow);
      for (const operation of ['pause-jobs', 'resume-jobs'])
        await assertLevelTooLow(upgraded, operation, { app: 'shop' });
    }
    const pending = await releasedApp.echo.schedule('released', { key: 'shared', delay: '1 day' });
    for (const machine of [old, last]) await restartWithVersion(machine, current);
    await waitForCurrentLevel(cluster, directory);
    assert.equal((await currentApp.echo.schedule('current', { key: 'shared', delay: '2 days' })).id, pending.id);
    await withEachWorker(async () => {
      await assertJobRuns(currentApp, 'shared');
      await assertJobRuns(releasedApp, 'shared');
    });
  });
}
