import { type Command, Option } from 'commander';
import { type ActionRunner, createAction } from '../action.ts';
import { addTaskServerOptions } from '../client/server-options.ts';
import { addSettingOptions } from '../serve/node-commands.ts';
import { CRONTAB_DIALECTS } from './cron-options.ts';

export function addCronCommand(program: Command, run: ActionRunner): void {
  const command = program
    .command('cron')
    .description('run a crontab on one or several machines, each line once')
    .argument('<FILE...>', 'the crontab: files, or directories such as /etc/cron.d; changes are reloaded')
    .option('--app <NAME>', 'the name of the crontab, the same on each machine (default without a server: cron)')
    .addOption(new Option('--dialect <NAME>', 'the syntax of the file').choices(CRONTAB_DIALECTS).default('cron'))
    .option('--users', 'a user name precedes each command, as in /etc/crontab')
    .option('--no-users', 'no user name precedes the commands, even if the file looks like a system crontab')
    .option('--mailto', "mail failures to MAILTO through the node's relay, instead of notifying --on-failure-url")
    .option('--no-store-output', 'do not send the output of commands to the node')
    .option(
      '--passthrough-logs',
      'write the output of commands unchanged to its own stream, and the log to standard error',
    )
    .option('--seamless-restart', 'start lines during a stop without a pause, and run @reboot once per boot')
    .option('--dry-run', 'check the file and the settings, print each line with its next runs, and exit');
  addTaskServerOptions(command, 'default: an embedded node');
  addSettingOptions(command, { isHidden: true })
    .addHelpText('after', '\nWithout a server, the command embeds a node, which takes the settings of "xcron serve".')
    .action(createAction(run, async () => (await import('./cron.ts')).runCron));
}
