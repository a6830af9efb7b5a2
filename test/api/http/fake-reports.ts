import type { SchedulerNode } from '../../../src/node/api.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import type { LogDecision } from '../../../src/tasks/log/entry.ts';
import { classifyReport, decideJobOutcome } from '../../../src/tasks/runs/job.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';

interface FakeReportDeps {
  readonly executions: ReadonlyMap<string, Execution>;
  taskOf(taskId: TaskId): Task;
  apply(pairs: readonly LogDecision[]): void;
  nowMs(): number;
}

/** A fake of the node's `report`. It behaves like the real one, except that an attempt's token is its number. */
export const createFakeReportHandler =
  ({ executions, taskOf, apply, nowMs }: FakeReportDeps): SchedulerNode['report'] =>
  async (executionId, token, report) => {
    const find = () => [...executions.values()].find((one) => one.executionId === executionId);
    const execution = find();
    if (execution === undefined || !/^\d$/.test(token)) return { outcome: 'forged' };
    const verdict = classifyReport(execution, Number(token), report.status);
    if (typeof verdict === 'object') return { outcome: 'late', message: verdict.late };
    const context = { nowMs: nowMs(), random: 0.5 };
    if (verdict === 'open')
      apply([decideJobOutcome(taskOf(execution.taskId), execution, { kind: 'job', ...report }, context)]);
    return { outcome: 'taken', execution: find() ?? execution };
  };
