/** The data and clients of released versions, and a rolling upgrade from the previous one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import { RELEASE } from '../bench/aging/fixture.ts';
import { checkChainRequests, LEVEL_18_RELEASE } from './released/chains.ts';
import { RELEASED_VERSIONS } from './released/checkout.ts';
import { checkCronTimeouts, UNMARKED_TIMEOUTS_RELEASE } from './released/cron-timeouts.ts';
import { checkClientsWithDependentTasks } from './released/dependent-tasks.ts';
import { assertDowngradeRejected, assertRestoreRejected } from './released/downgrade.ts';
import { checkFeatureGates, LEVEL_15_RELEASE } from './released/feature-gates.ts';
import { JOB_CLIENT_RELEASE, runReleasedJobTests } from './released/jobs.ts';
import { checkKilledConversion } from './released/killed-conversion.ts';
import { checkLargeResults, WHOLE_RUNS_RELEASE } from './released/large-results.ts';
import { checkLevel18Features, LEVEL_17_RELEASE } from './released/level-18-features.ts';
import { findBrokenLinks } from './released/links.ts';
import { checkMaskedAlerts, UNMARKED_NOTIFICATIONS_RELEASE } from './released/masked-alerts.ts';
import { describeWithReleases, testRollingUpgrade } from './released/release-suite.ts';
import { checkUpgradeInTokenOutage, UNTYPED_CAUSES_RELEASE } from './released/token-outage.ts';

describeWithReleases('compatibility with released versions', (workspace) => {
  const { createDirectory, checkoutOf, upgradeFrom } = workspace;
  const programsOfOlderFormats = (): readonly string[] =>
    RELEASED_VERSIONS.filter(({ entryVersion }) => entryVersion < ENTRY_VERSION).map(({ commit }) =>
      commandLine(checkoutOf(commit)),
    );

  for (const [stopped, signal] of [
    ['shut down gracefully', 'SIGTERM'],
    ['killed', 'SIGKILL'],
  ] as const) {
    test(`released versions reject, and leave unchanged, the data of a current node that was ${stopped}`, (t) =>
      assertDowngradeRejected(t, createDirectory(), signal, programsOfOlderFormats()));
  }
  test('released versions refuse to restore a backup of the current version', (t) =>
    assertRestoreRejected(t, createDirectory(), programsOfOlderFormats()));

  test(`the client of ${JOB_CLIENT_RELEASE} passes its own job tests against current nodes`, () =>
    assert.equal(runReleasedJobTests(checkoutOf(JOB_CLIENT_RELEASE)), 20));

  test(`a directory and a backup of ${WHOLE_RUNS_RELEASE} keep their large results, which are split`, (t) =>
    checkLargeResults(t, createDirectory(), checkoutOf(WHOLE_RUNS_RELEASE)));

  test(`aged tasks of ${RELEASE} keep every run when the node is killed during their conversion`, (t) =>
    checkKilledConversion(t, createDirectory(), checkoutOf(RELEASE)));

  test(`recurring tasks from createTask of ${UNMARKED_TIMEOUTS_RELEASE} still run, and keep their timeouts`, (t) =>
    checkCronTimeouts(t, upgradeFrom(UNMARKED_TIMEOUTS_RELEASE)));

  test(`new features are refused until the last ${LEVEL_15_RELEASE} member is upgraded, and alerts are sent or logged`, (t) =>
    checkFeatureGates(t, upgradeFrom(LEVEL_15_RELEASE)));

  test(`a viewer cannot read the node's alert URL at any stage of an upgrade from ${UNMARKED_NOTIFICATIONS_RELEASE}`, (t) =>
    checkMaskedAlerts(t, upgradeFrom(UNMARKED_NOTIFICATIONS_RELEASE)));

  test(`an upgrade from ${UNTYPED_CAUSES_RELEASE} during a token outage loses no run and no waiting alert`, (t) =>
    checkUpgradeInTokenOutage(t, upgradeFrom(UNTYPED_CAUSES_RELEASE)));

  test(`"+", "#L" and "after" are refused until the last ${LEVEL_17_RELEASE} member is upgraded`, () =>
    checkLevel18Features(upgradeFrom(LEVEL_17_RELEASE)));

  test(`a trial, a repair and "variables" are refused until the last ${LEVEL_18_RELEASE} member is upgraded`, () =>
    checkChainRequests(upgradeFrom(LEVEL_18_RELEASE)));

  test(`the clients of ${LEVEL_17_RELEASE} read, patch, export and apply tasks with "after"`, (t) =>
    checkClientsWithDependentTasks(t, createDirectory(), checkoutOf(LEVEL_17_RELEASE)));

  for (const previous of RELEASED_VERSIONS.slice(-1)) {
    test(`every link to the manual of ${previous.commit} still works`, () =>
      assert.deepEqual(findBrokenLinks(checkoutOf(previous.commit)), []));
    testRollingUpgrade(workspace, previous);
  }
});
