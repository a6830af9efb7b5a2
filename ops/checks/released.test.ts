import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { RUNS_LEVEL } from '../../src/tasks/entry-version.ts';
import { removeOwn } from '../scripts/remove-own.mjs';
import { checkOut, historyIsMissing, RELEASED } from './released/checkout.ts';
import { restoreByMistake, startByMistake } from './released/going-back.ts';
import { shareState } from './released/sharing-state.ts';
import { upgradeUnderLoad } from './released/upgrading.ts';

const PRESENT = commandLine(fileURLToPath(new URL('../..', import.meta.url)));

describe('released versions', { skip: historyIsMissing() ?? false }, () => {
  let folder: string;
  const programs = new Map<string, string>();
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'xcron-released-'));
    for (const { commit } of RELEASED) programs.set(commit, checkOut(commit, join(folder, commit)));
  });
  after(() => removeOwn(folder));

  for (const [stopped, signal] of [
    ['stopped in order', 'SIGTERM'],
    ['killed', 'SIGKILL'],
  ] as const) {
    test(`they refuse the directory of a present node that was ${stopped}, and change nothing`, (t) =>
      startByMistake(t, mkdtempSync(join(folder, 'back-')), signal, [...programs.values()]));
  }
  test('they refuse a backup of the present version', (t) =>
    restoreByMistake(t, mkdtempSync(join(folder, 'restored-')), [...programs.values()]));

  for (const { commit, entryVersion } of RELEASED) {
    test(`three nodes of ${commit} are upgraded under load, and one goes back meanwhile`, async (t) => {
      const directory = mkdtempSync(join(tmpdir(), 'xcron-upgraded-'));
      t.diagnostic(`logs and data of all nodes, if it fails: ${directory}`);
      const released = programs.get(commit) ?? '';
      assert.deepEqual(await upgradeUnderLoad({ directory, released, present: PRESENT, entryVersion }), []);
      removeOwn(directory);
    });
  }

  for (const { commit, entryVersion } of RELEASED.filter((release) => release.entryVersion >= RUNS_LEVEL)) {
    test(`a cluster of ${commit} and the present version has one state`, async () => {
      const directory = mkdtempSync(join(folder, 'shared-'));
      const released = programs.get(commit) ?? '';
      assert.deepEqual(await shareState({ directory, released, present: PRESENT, entryVersion }), []);
    });
  }
});
