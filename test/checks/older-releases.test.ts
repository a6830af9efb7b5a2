/** Rolling upgrades and mixed clusters with the releases before the previous one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURE_LEVELS } from '../../src/tasks/log/entry-version.ts';
import { RELEASE } from '../bench/aging/fixture.ts';
import { RELEASED_VERSIONS } from './released/checkout.ts';
import { checkClusterConversion } from './released/cluster-conversion.ts';
import { checkJobsAcrossUpgrade, JOB_CLIENT_RELEASE } from './released/jobs.ts';
import { checkLargeRunsInSnapshots, WHOLE_RUNS_RELEASE } from './released/large-results.ts';
import { checkOccurrencesAcrossUpgrade, LEAD_TIMES_MS } from './released/occurrences.ts';
import { describeWithReleases, testRollingUpgrade } from './released/release-suite.ts';

describeWithReleases('upgrades from older releases', (workspace) => {
  const { createDirectory, checkoutOf, upgradeFrom } = workspace;

  test(`new job calls are refused until the last ${JOB_CLIENT_RELEASE} member is upgraded, and other jobs run`, () =>
    checkJobsAcrossUpgrade(upgradeFrom(JOB_CLIENT_RELEASE), checkoutOf(JOB_CLIENT_RELEASE)));

  test(`${WHOLE_RUNS_RELEASE} reads a snapshot with large runs until every member is upgraded`, () =>
    checkLargeRunsInSnapshots(createDirectory(), checkoutOf(WHOLE_RUNS_RELEASE)));

  test(`a ${RELEASE} cluster converts its runs only after the last upgrade, and despite a failover`, () =>
    checkClusterConversion(upgradeFrom(RELEASE), checkoutOf(RELEASE)));

  for (const release of RELEASED_VERSIONS.slice(0, -1)) testRollingUpgrade(workspace, release);

  for (const { commit, entryVersion } of RELEASED_VERSIONS.filter(
    (release) => release.entryVersion >= FEATURE_LEVELS.calendars && release.entryVersion < FEATURE_LEVELS.occurrences,
  )) {
    test(`pending runs and success deadlines of ${commit} survive a rolling upgrade`, async () => {
      for (const leadMs of LEAD_TIMES_MS)
        if (await checkOccurrencesAcrossUpgrade({ ...upgradeFrom(commit), entryVersion }, leadMs)) return;
      assert.fail('the upgrade did not finish before the pending run was due');
    });
  }
});
