import { type Command, Option } from 'commander';
import type { NodeFlags } from '../../server/config/configuration.ts';
import type { ActionRunner } from '../action.ts';
import { addTaskServerOptions, type ServerOptions } from '../client/server-options.ts';
import { addSettingOptions } from '../serve/node-commands.ts';

export const CRONTAB_DIALECTS = ['cron', 'supercronic'] as const;

export interface CronOptions extends ServerOptions, NodeFlags {
  readonly app?: string;
  readonly dialect: (typeof CRONTAB_DIALECTS)[number];
  /** Whether a user name precedes each command. Undefined if neither `--users` nor `--no-users` was given. */
  readonly users?: boolean;
  readonly storeOutput: boolean;
  readonly dryRun?: true;
}

export function addCronCommand(program: Command, run: ActionRunner): void {
  const command = program
    .command('cron')
    .description('run a crontab on one or several machines, each line once')
    .argument('<FILE>', 'the crontab; SIGHUP reloads it')
    .option('--app <NAME>', 'the name of the crontab, the same on each machine (default without a server: cron)')
    .addOption(new Option('--dialect <NAME>', 'the syntax of the file').choices(CRONTAB_DIALECTS).default('cron'))
    .option('--users', 'a user name precedes each command, as in /etc/crontab')
    .option('--no-users', 'no user name precedes the commands, even if the file looks like a system crontab')
    .option('--no-store-output', 'do not send the output of commands to the node')
    .option('--dry-run', 'check the file and print each line with its next runs, then exit');
  addTaskServerOptions(command, 'default: an embedded node');
  addSettingOptions(command, { isHidden: true })
    .addHelpText('after', '\nWithout a server, the command embeds a node, which takes the settings of "xcron serve".')
    .action((file: string, options: CronOptions) =>
      run(async (context) => (await import('./cron.ts')).runCron(file, options, context)),
    );
}
