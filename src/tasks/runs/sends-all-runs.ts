import type { TaskDefinition } from '../task.ts';

/** Whether `misfire: all` takes effect. `overlap: skip` and `replace` exist to drop runs, so with them it means `latest`. */
export const sendsAllRuns = ({ misfire, overlap }: Pick<TaskDefinition, 'misfire' | 'overlap'>): boolean =>
  misfire === 'all' && (overlap === 'allow' || overlap === 'queue');

/** Whether the task sends every run, one after another. */
export const queuesAllRuns = (definition: Pick<TaskDefinition, 'misfire' | 'overlap'>): boolean =>
  definition.overlap === 'queue' && sendsAllRuns(definition);
