import { type Command, Option } from 'commander';
import { type ActionRunner, createAction } from '../action.ts';
import { addTaskServerOptions } from '../client/server-options.ts';
import type { ExportOptions } from './export.ts';

export function addApplyCommands(program: Command, run: ActionRunner): void {
  addTaskServerOptions(program.command('apply'))
    .description('create and update tasks, calendars and settings to match YAML, JSON or TOML files')
    .argument('<FILE...>', 'files with tasks and settings; - reads standard input')
    .option('--dry-run', 'show what would change, without changing anything')
    .option('--set <NAME>', 'name of the set that the tasks belong to (or "set" in the file)')
    .option('--prune', 'cancel tasks of the set that are no longer in the files')
    .option('--keep-foreign', 'skip tasks whose key is in the files but that belong to another set or to no set')
    .addOption(new Option('--take-over', 'overwrite such tasks, and move them to this set').conflicts('keepForeign'))
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
A file is a list of tasks. Each has a "key", which identifies it when the file is applied again, and the fields of a task in the API:

  set: billing
  tasks:
    - key: nightly-report
      schedule: "0 3 * * *"
      timezone: Europe/Berlin
      callback:
        url: https://example.com/report
        body: {"kind": "nightly"}

"defaults" next to "tasks" holds fields that all tasks share, and "namespace" is equivalent to --namespace. A file can also hold calendars and settings, as "xcron export --all" prints them. If any entry is invalid, nothing is changed. A task whose instant has passed is reported and skipped.`,
    )
    .action(createAction(run, async () => (await import('./apply.ts')).applyTaskFiles));

  addTaskServerOptions(program.command('export'))
    .description('print the tasks of a node as a file for "xcron apply"')
    .addOption(
      new Option('--all', 'the whole installation: calendars, settings and the tasks of all namespaces').conflicts([
        'set',
        'tag',
        'namespace',
      ]),
    )
    .option('--set <NAME>', 'only tasks of this set')
    .option('--tag <TAG>', 'only tasks with this tag')
    .addOption(new Option('--format <FORMAT>', 'format of the file').choices(['yaml', 'json', 'toml']).default('yaml'))
    .action((options: ExportOptions) =>
      run(async (context) =>
        options.all === true
          ? (await import('./export-installation.ts')).exportInstallation(options, context)
          : (await import('./export.ts')).exportTasks(options, context),
      ),
    );
}
