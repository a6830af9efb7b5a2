import type { Command } from 'commander';
import type { ActionRunner } from '../action.ts';
import { createClientAction } from '../client/client-action.ts';
import { addTaskServerOptions, type OutputOptions } from '../client/server-options.ts';
import { runAdminOperation } from '../cluster/cluster-commands.ts';
import type { TaskFilterOptions } from '../tasks/bulk-change.ts';
import { addJobFilterOptions, requireJobType, toJobFilter } from '../tasks/filter-options.ts';

export function addJobCommands(program: Command, run: ActionRunner): void {
  const jobs = program.command('job').description('list, enqueue and operate jobs by their type');
  const add = (name: string, description: string): Command =>
    addTaskServerOptions(jobs.command(name)).description(description);
  const addForType = (name: string, description: string): Command =>
    add(name, description).argument('<APP:JOB>', 'the job type, such as shop:mail', requireJobType);

  add('list', 'list the job types with their counts')
    .argument('[APP]', 'only the job types of this app')
    .option('--json', "print the API's JSON")
    .action(createClientAction(run, async () => (await import('./job-types.ts')).listJobTypes));

  addForType('enqueue', 'enqueue one job')
    .option('--data <JSON>', 'the payload: JSON, or other text as a string; @FILE reads a file, @- standard input')
    .option('--key <KEY>', 'replace the unfinished job that has this key')
    .option('--group <GROUP>', 'the group of the job, such as a customer')
    .option(
      '--group-concurrency <N>',
      "how many jobs of this type and group may run at a time, instead of the limit in the job's definition",
    )
    .option('--delay <TIME>', 'run the job after this time, such as 10m')
    .option('--url <URL>', 'send the job to this endpoint instead of a worker')
    .option('--wait', 'wait for the job and print its result; exit with 5 if it fails')
    .option('--json', "print the API's JSON")
    .action(createClientAction(run, async () => (await import('./enqueue.ts')).enqueueJob));

  for (const [action, description] of [
    ['pause', 'pause a job type; new jobs are accepted and wait'],
    ['resume', 'resume a paused job type'],
  ] as const)
    add(action, description)
      .argument('<APP:JOB>', 'the job type, or only APP for the whole app')
      .option('--json', "print the API's JSON")
      .action((type: string, options: OutputOptions) =>
        run((context) => {
          const namespace = options.namespace ?? (context.environment.XCRON_NAMESPACE || undefined);
          const selector = toJobFilter(type.includes(':') ? { job: type } : { app: type });
          return runAdminOperation(`${action}-jobs`, { ...selector, namespace }, options, context);
        }),
      );

  addJobFilterOptions(addForType('cancel', 'cancel the unfinished one-time jobs of a type'))
    .option('--schedules', 'also cancel the schedules of the type')
    .option('--dry-run', 'only count them')
    .action((job: string, options: TaskFilterOptions) =>
      run(async (context) => {
        const { runBulkAction } = await import('../tasks/bulk-change.ts');
        return runBulkAction(options.schedules ? 'cancel' : 'cancelJobs', { ...options, job }, context);
      }),
    );

  addForType('retry', 'retry the dead letters of a job type')
    .option('--error-type <TYPE>', 'only runs whose last attempt threw this type of error')
    .option('--dry-run', 'only count them')
    .action(createClientAction(run, async () => (await import('./job-types.ts')).retryJobType));
}
