import type { TaskReport } from '../../../src/client/types.ts';
import { sleep } from '../../harness/wait.ts';
import { describeRun, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import { type DeliveryFixture, defineTasks, dueAt, runCases, STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import { startTarget } from '../delivery/target.ts';
import type { Scenario, ScenarioOutcome } from './scenario.ts';

const TASKS = 550;
const INTERVAL_MS = 25;
/** Changes are sent up to this long before the due time, so that many of them commit around it. */
const LEAD_MS_MAX = 20;
const MOVED_BY_MS = 3_000;
const RESPONSE_MS = 1_500;
const FLAGS = { 'without look-ahead': ['--look-ahead', '0s'], 'with look-ahead': ['--look-ahead', '500ms'] };

export const lateChangeScenario: Scenario = {
  name: 'late-change',
  goal: 'tasks are cancelled or moved just before they are due: every delivered request is in the history and the report',
  run: (context) =>
    runCases(Object.entries(FLAGS), (flags) =>
      withCluster(context, { flags: [...STABLE_LEADER.flags, ...flags] }, changeTasks),
    ),
};

const isMoved = (at: number): boolean => at % 2 === 1;

async function changeTasks({ api, cleanup }: DeliveryFixture): Promise<ScenarioOutcome> {
  const { url, requests } = await startTarget(cleanup, RESPONSE_MS);
  await api.operate('set-target', { url, concurrency: TASKS });
  const startMs = Date.now() + 3_000;
  const dueMsOf = (at: number): number => startMs + at * INTERVAL_MS;
  const taskIds = await api.createTasks(defineTasks(TASKS, url, (at) => dueAt(dueMsOf(at))));
  await Promise.all(
    taskIds.map(async (taskId, at) => {
      await sleep(dueMsOf(at) - (at % LEAD_MS_MAX) - Date.now());
      if (isMoved(at)) await api.request('PATCH', `/v1/tasks/${taskId}`, dueAt(dueMsOf(at) + MOVED_BY_MS));
      else await api.request('DELETE', `/v1/tasks/${taskId}`);
    }),
  );
  const runs = new Map((await api.waitForRuns()).map((run) => [run.id, run]));
  const reports = await api.list<TaskReport>('/v1/report?days=false&limit=1000');
  const dueCounts = new Map(reports.map(({ task, total }) => [task.id, total.due]));
  const countRequests = (taskId: string): number => requests.filter((one) => one.taskId === taskId).length;
  const anomalies = {
    'not in the history': requests.flatMap(({ id, taskId }) => {
      const run = runs.get(id);
      if (run === undefined) return `${taskId} has no run ${id}`;
      return run.attempts.every(({ result }) => result === 'withheld') ? `${taskId}: ${describeRun(run)}` : [];
    }),
    'not in the report': taskIds.filter((taskId) => countRequests(taskId) > (dueCounts.get(taskId) ?? 0)),
    repeated: requests.map(({ id }) => id).filter((id, at, ids) => ids.indexOf(id) < at),
    lost: taskIds.filter(
      (taskId, at) =>
        isMoved(at) && !requests.some((one) => one.taskId === taskId && one.dueAtMs === dueMsOf(at) + MOVED_BY_MS),
    ),
  };
  const overtaken = taskIds.filter((taskId, at) => countRequests(taskId) > (isMoved(at) ? 1 : 0)).length;
  return {
    figure: `${TASKS} changes, ${overtaken} too late to stop the request; ${formatAnomalyCounts(anomalies)}`,
    // Unless both sides win sometimes, the race was not tested.
    met: overtaken > 0 && overtaken < TASKS,
    broken: listExamples(anomalies),
  };
}
