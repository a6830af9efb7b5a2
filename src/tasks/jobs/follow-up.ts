import { callbackAtLastAttempt } from '../callbacks/callback-history.ts';
import type { TaskEvent } from '../evolve/event.ts';
import type { Execution } from '../execution.ts';
import type { LogDecision } from '../log/entry.ts';
import type { Task } from '../task.ts';

/**
 * Cancels the run that waits behind a started one, or returns null if there is none. The task moves back to the instant
 * and the payload of the started run, and ends with it. Unlike a skip, that lets a later call name the cancelled instant again (J1).
 */
export function decideCancelFollowUp(task: Task, started: Execution, by: string): LogDecision | null {
  const { taskId, version, state, nextAtMs, memory, isEnqueued } = task;
  if (nextAtMs === null || started.isReplaced !== true) return null;
  const atMs = started.scheduledAtMs;
  const schedule = { kind: 'once', format: new Date(atMs).toISOString(), atMs } as const;
  const callback = callbackAtLastAttempt(task, started) ?? task.definition.callback;
  const events: TaskEvent[] = [
    { type: 'TaskUpdated', taskId, definition: { ...task.definition, schedule, callback }, nextAtMs: null },
  ];
  if (isEnqueued === true) events.push({ type: 'JobEnqueued', taskId, memory: { ...memory, relativeMs: atMs } });
  const requires: LogDecision['requires'] = [
    { type: 'task-version', taskId, version },
    { type: state === 'paused' ? 'paused-due' : 'task-due', taskId, dueAtMs: nextAtMs },
    { type: 'executions-open', taskId, runs: [started.run] },
  ];
  return { requires, events, by };
}
