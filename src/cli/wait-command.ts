import type { Command } from 'commander';
import { type ActionRunner, createAction } from './action.ts';
import { addSettingOptions } from './serve/node-commands.ts';

export function addWaitCommand(program: Command, run: ActionRunner): void {
  addSettingOptions(program.command('wait'), { isHidden: true })
    .description("wait until this machine's node is ready")
    .option('--timeout <DURATION>', 'give up after this time, and print why the node is not ready', '2m')
    .addHelpText(
      'after',
      '\nThe address, token and CA come from the settings of "xcron serve", which this command also takes.',
    )
    .action(createAction(run, async () => (await import('./wait.ts')).runWait));
}
