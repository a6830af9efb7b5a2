import { type Command, Option } from 'commander';
import { type ActionRunner, createAction } from '../action.ts';
import { addTaskServerOptions } from '../client/server-options.ts';

export function addReportCommand(program: Command, run: ActionRunner): void {
  addTaskServerOptions(program.command('report'))
    .description('count what was due, succeeded, failed, skipped and missed, for each task and day')
    .option('--since <WHEN>', 'start: a duration such as 30d or 2h, a date, or a timestamp', '30d')
    .option('--until <WHEN>', 'end: a duration, a date (included), or a timestamp (excluded) (default: now)')
    .option('--timezone <ZONE>', 'time zone of the days and dates (default: the time zone of each task)')
    .option('--key <KEY>', 'only tasks that have this key, or had it when they finished')
    .option('--tag <TAG>', 'only tasks with this tag')
    .option('--recurring', 'only schedules')
    .option('--days', 'also show each day in the table')
    .addOption(new Option('--json', "print the API's JSON, one page per line").conflicts('csv'))
    .option('--csv', 'print one row per task and day, for a spreadsheet')
    .addHelpText(
      'after',
      `
The exit code is 5 if an occurrence failed, was missed or has an unknown result, and 1 if no task matches --key or --tag. Tasks that
were removed are not covered.

Example:
  xcron report --since 2027-03-01 --until 2027-03-31 --tag billing --csv > march.csv`,
    )
    .action(createAction(run, async () => (await import('./report.ts')).printReport));
}
