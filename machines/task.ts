import { createMachine } from 'xstate';

/**
 * Events of the task state machine, derived from committed log events. There is no actor per task:
 * `src/tasks/lifecycle.ts` builds a transition table from this machine once, and `evolve` looks up each next state in
 * it.
 */
export type TaskLifecycleEvent =
  /** A due time was claimed or became a waiting run, or a user triggered a manual run. */
  | { type: 'FIRE' }
  | { type: 'UPDATE' }
  /** An update gave a completed task new due times. */
  | { type: 'REOPEN' }
  | { type: 'PAUSE' }
  | { type: 'RESUME' }
  /** The schedule has no more due times, and the last execution has finished. */
  | { type: 'FINISH' }
  | { type: 'CANCEL' };

export const taskMachine = createMachine({
  types: {} as { events: TaskLifecycleEvent },
  id: 'task',
  initial: 'scheduled',
  states: {
    scheduled: {
      description: 'The task has a next due time, or a run that is still open.',
      on: {
        FIRE: 'scheduled',
        UPDATE: 'scheduled',
        PAUSE: 'paused',
        FINISH: 'completed',
        CANCEL: 'cancelled',
      },
    },
    paused: {
      description: 'Nothing is sent, not even retries. Due times that pass during the pause are skipped.',
      on: {
        UPDATE: 'paused',
        RESUME: 'scheduled',
        FINISH: 'completed',
        CANCEL: 'cancelled',
      },
    },
    completed: {
      description:
        'The task has fired for the last time. It is removed after its retention period; until then it can be run again, updated, or given new due times.',
      on: { FIRE: 'scheduled', UPDATE: 'completed', REOPEN: 'scheduled' },
    },
    cancelled: {
      description: 'A client deleted the task. Its open runs were cancelled with it.',
      type: 'final',
    },
  },
});
