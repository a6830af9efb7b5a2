/**
 * Laws about task files, which run the real `xcron apply` and `xcron export`. A file is applied at every deploy, for
 * years, so it must stay valid whatever has become of its tasks.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { isExcused } from '../exceptions.ts';
import type { Law } from '../law.ts';
import type { Play, Variation } from '../play.ts';
import { DAY_MS, withoutSteps } from '../scenario.ts';
import { pathOf } from '../world/api.ts';
import { applyFile, runCommand } from '../world/command-line.ts';

const SET = 'deploy';
/** Longer than the seven days for which a finished task is retained. */
const LATER_MS = 9 * DAY_MS;

async function assertApplyChangesNothing(play: Play): Promise<void> {
  const tasks = [...play.definitions].map(([key, definition]) => ({ key, ...definition }));
  if (tasks.length === 0) return;
  const { code, out, err } = await applyFile(play.world, JSON.stringify({ set: SET, tasks }), ['--prune', '--json']);
  const when = new Date(play.world.nowMs).toISOString();
  assert.ok(code === 0, `apply exits with ${code} at ${when}: ${err}`);
  const changes = JSON.parse(out).tasks;
  assert.ok(changes.length === 0, `apply makes changes at ${when}: ${JSON.stringify(changes)}`);
}

/** Active tasks are paused meanwhile, because a week of their runs would cost too much. */
async function assertApplyChangesNothingLater(play: Play): Promise<void> {
  for (const key of play.keys) await play.ask('POST', `${pathOf(key)}/pause`);
  await play.world.passUntil(play.world.nowMs + LATER_MS);
  await assertApplyChangesNothing(play);
}

/** `xcron apply` of an unchanged file changes nothing, on any later day. The choice gives `a` an early `ends_at`. */
const applyUnchanged: Law<{ endsEarly: boolean }> = {
  choices: fc.record({ endsEarly: fc.boolean() }),
  narrow(scenario) {
    const unedited = withoutSteps(scenario, 'patch', 'reschedule');
    return isExcused('cancelledTaskComesBack') ? withoutSteps(unedited, 'cancel', 'restore') : unedited;
  },
  check(trial, { endsEarly }) {
    const { a } = trial.scenario;
    const scenario = endsEarly
      ? { ...trial.scenario, a: { ...a, fields: { ...a.fields, ends_at: '+2.7p' } } }
      : trial.scenario;
    const variation: Variation = {
      define: (task) => ({ ...task, tags: [`set:${SET}`] }),
      betweenSteps: assertApplyChangesNothing,
    };
    return trial.play(variation, assertApplyChangesNothingLater, scenario);
  },
};

/** What `xcron export` prints can be applied where none of its tasks exist. */
const exportApplies: Law = {
  check: (trial) =>
    trial.play({}, async (play) => {
      const { world } = play;
      const exported = await runCommand(world, ['export', '--format', 'json']);
      assert.ok(exported.code === 0, `export exits with ${exported.code}: ${exported.err}`);
      if (JSON.parse(exported.out).tasks.length === 0) return;
      const { code, err } = await applyFile(world, exported.out, ['--namespace', 'copy']);
      assert.ok(code === 0, `apply refuses the export: ${err}\nexport said: ${exported.err}`);
    }),
};

export const TASK_FILE_LAWS = { 'apply-unchanged': applyUnchanged, 'export-applies': exportApplies };
