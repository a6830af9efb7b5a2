import type { SchedulerNode } from '../../src/node/api.ts';
import type { LogDecision } from '../../src/tasks/entry.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import { classifyReport, decideJob } from '../../src/tasks/job.ts';
import type { Task, TaskId } from '../../src/tasks/task.ts';

interface Reported {
  readonly executions: ReadonlyMap<string, Execution>;
  taskOf(taskId: TaskId): Task;
  apply(pairs: readonly LogDecision[]): void;
  nowMs(): number;
}

/** Accepts reports of targets as a node does, except that the token of an attempt is simply its number. */
export const reportsOver =
  ({ executions, taskOf, apply, nowMs }: Reported): SchedulerNode['report'] =>
  async (executionId, token, report) => {
    const find = () => [...executions.values()].find((one) => one.executionId === executionId);
    const execution = find();
    if (execution === undefined || !/^\d$/.test(token)) return { outcome: 'forged' };
    const judged = classifyReport(execution, Number(token), report.status);
    if (typeof judged === 'object') return { outcome: 'late', message: judged.late };
    const context = { nowMs: nowMs(), random: 0.5 };
    if (judged === 'open') apply([decideJob(taskOf(execution.taskId), execution, { kind: 'job', ...report }, context)]);
    return { outcome: 'taken', execution: find() ?? execution };
  };
