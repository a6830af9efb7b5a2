/**
 * Laws about the accounts of one history. The preview, the report, the list of missed runs and the target each count
 * the same runs with their own code, so they must agree.
 */
import assert from 'node:assert/strict';
import type { MissedRuns, Preview, Task } from '../../../../src/client/responses.ts';
import { isExcused } from '../exceptions.ts';
import { isActive, type Law } from '../law.ts';
import type { Play, Variation } from '../play.ts';
import { usesField, withoutFields, withoutSteps } from '../scenario.ts';
import { isAccepted, type Page, toTimestamp } from '../world/api.ts';
import type { Call } from '../world/targets.ts';

async function checkReport(play: Play, key: string): Promise<void> {
  const report = await play.readReport(key);
  const task = await play.readTask(key);
  if (report === null || task === null) return;
  const check = (holds: boolean, problem: string): void =>
    assert.ok(holds, `${key} ${problem}, but its report is ${JSON.stringify(report)}`);
  // The report counts a run that was brought forward only from its nominal time.
  const isCounted = ({ nominalAt }: Call): boolean =>
    !isExcused('reportCountsNominalTime', Date.parse(nominalAt) > play.world.nowMs);
  const calls = play.world.targets.calls.filter((call) => call.taskId === task.id && isCounted(call));
  const sent = new Set(calls.map(({ nominalAt }) => nominalAt));
  const succeeded = new Set(calls.filter(({ status }) => status === 200).map(({ nominalAt }) => nominalAt));
  check(report.due >= sent.size, `was sent for ${sent.size} due times`);
  check(report.succeeded <= succeeded.size, `has succeeded for ${succeeded.size} due times`);

  check(isActive(task) || task.open_executions > 0 || report.pending === 0, 'has ended');
  if (isExcused('historyAppliesAtOnce', task.history !== null)) return;
  const { json: missed } = await play.ask<Page<MissedRuns>>(
    'GET',
    `/v1/missed?since=${toTimestamp(play.startMs)}&task_id=${task.id}`,
  );
  check(report.missed === 0 || missed.items.length > 0, 'has no missed run in the list');
}

/** The report agrees with what the target has received, and with the list of missed runs. */
const reportAgrees: Law = {
  // The target cannot tell these runs from those that the report counts.
  narrow: (scenario) => (isExcused('manualRunOutsideSchedule') ? withoutSteps(scenario, 'run', 'backfill') : scenario),
  check: (trial) =>
    trial.play({}, async (play) => {
      for (const key of play.keys) await checkReport(play, key);
    }),
};

const PREVIEWED_MAX = 100;

/** The report has as many due times as the preview announced, if the history keeps the schedule. */
const asPreviewed: Law = {
  narrow(scenario) {
    // A preview cannot know which due times will be skipped, and those do not count toward the limit.
    const unlimited = isExcused('maxRunsCompletes') ? withoutFields(scenario, 'max_runs') : scenario;
    return withoutSteps(unlimited, 'patch', 'reschedule', 'put', 'cancel', 'add-holiday', 'backfill');
  },
  check(trial) {
    const previews = new Map<string, Preview['next']>();
    const write: Variation['write'] = async (play, method, path, body) => {
      const reply = await play.ask<Task>(method, path, body);
      if (method === 'PUT' && isAccepted(reply))
        previews.set(
          reply.json.key ?? '',
          (await play.ask<Preview>('GET', `${path}/preview?count=${PREVIEWED_MAX}`)).json.next,
        );
      return reply;
    };
    return trial.play({ write }, async (play) => {
      const hasPassed = (time: string): boolean => Date.parse(time) <= play.world.nowMs;
      for (const [key, runs] of previews) {
        const report = await play.readReport(key);
        const due = runs.filter(({ at }) => hasPassed(at)).length;
        if (report === null || due === PREVIEWED_MAX) continue;
        // The report counts a run from its nominal time, which can lie on the other side of the present.
        const isShifted = usesField(play.scenario, 'jitter') || usesField(play.scenario, 'otherwise');
        assert.ok(
          Math.abs(report.due - due) <= (isExcused('reportCountsNominalTime', isShifted) ? 1 : 0),
          `${key} had ${due} due times in its preview, but its report is ${JSON.stringify(report)}`,
        );
      }
    });
  },
};

export const ACCOUNT_LAWS = { 'report-agrees': reportAgrees, 'as-previewed': asPreviewed };
