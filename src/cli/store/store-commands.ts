import { type Command, Option } from 'commander';
import { SETTINGS, toEnvVarName } from '../../server/config/settings.ts';
import type { ActionRunner } from '../action.ts';
import type { RestoreFlags } from './store-backup.ts';
import type { TruncateFlags } from './store-maintenance.ts';

export function addStoreCommands(program: Command, run: ActionRunner): void {
  const store = program.command('store').description('check, back up and repair the data directory of a stopped node');
  const dataDir = dataDirOption('data directory of the node');
  store
    .command('check')
    .description('read and verify every entry of the log, without changing anything')
    .addOption(dataDirOption('data directory of the node, or a backup'))
    .option('--json', 'print the report as JSON')
    .action((options: { readonly dataDir: string; readonly json?: true }) =>
      run(async (context) => (await import('./store-maintenance.ts')).runStoreCheck(options, context)),
    );
  store
    .command('truncate')
    .description('truncate a corrupt log before the corruption; everything after it is lost')
    .addOption(dataDir)
    .option('--accept-loss', 'confirm that entries may be lost; without it, nothing is changed')
    .action((options: TruncateFlags) =>
      run(async (context) => (await import('./store-maintenance.ts')).runTruncate(options, context)),
    );
  store
    .command('rebuild')
    .description('move a corrupt state file aside; the next start rebuilds it from the log')
    .addOption(dataDir)
    .action((options: { readonly dataDir: string }) =>
      run(async (context) => (await import('./store-maintenance.ts')).runRebuild(options, context)),
    );
  store
    .command('defrag')
    .description('shrink the state file by the space that deleted and converted runs have freed')
    .addOption(dataDir)
    .action((options: { readonly dataDir: string }) =>
      run(async (context) => (await import('./store-maintenance.ts')).runDefrag(options, context)),
    );
  store
    .command('backup')
    .description('write the state, the members and the cluster id to one file with checksums')
    .argument('<FILE>', 'a new file')
    .addOption(dataDir)
    .action((file: string, options: { readonly dataDir: string }) =>
      run(async (context) => (await import('./store-backup.ts')).runBackup(file, options, context)),
    );
  store
    .command('rescue')
    .description(
      'save every intact task from a corrupt data directory, and list the others; does not modify the directory',
    )
    .argument('<FILE>', 'a new file outside of the directory, for "xcron store restore"')
    .addOption(dataDir)
    .option('--backup <PATH>', 'save the tasks of this corrupt backup instead')
    .action((file: string, options: { readonly dataDir: string; readonly backup?: string }) =>
      run(async (context) => (await import('./store-rescue.ts')).runRescue(file, options, context)),
    );
  store
    .command('restore')
    .description('create a new single-node cluster in an empty directory, from a backup')
    .argument(
      '<FILE>',
      'a backup file or s3://BUCKET/KEY.backup; or a directory or s3://BUCKET/PREFIX, for its newest scheduled backup',
    )
    .addOption(dataDirOption('the empty directory'))
    .option('--node-id <ID>', 'name of the node', SETTINGS.nodeId.fallback)
    .option('--paused', 'send no callbacks until "xcron cluster resume", to test a restore')
    .addOption(
      new Option('--backup-s3-endpoint <URL>', SETTINGS.backupS3Endpoint.help).env(toEnvVarName('backupS3Endpoint')),
    )
    .addOption(
      new Option('--backup-s3-region <REGION>', SETTINGS.backupS3Region.help).env(toEnvVarName('backupS3Region')),
    )
    .addOption(
      new Option('--backup-s3-addressing <NAME>', SETTINGS.backupS3Addressing.help).env(
        toEnvVarName('backupS3Addressing'),
      ),
    )
    .action((file: string, options: RestoreFlags) =>
      run(async (context) => (await import('./store-backup.ts')).runRestore(file, options, context)),
    );
  store
    .command('force-new-cluster')
    .description('make this node the only voter of a new cluster; changes that never reached it are lost')
    .addOption(dataDir)
    .option('--i-know-this-loses-quorum', 'confirm that changes committed by a quorum of the old voters may be lost')
    .action((options: { readonly dataDir: string; readonly iKnowThisLosesQuorum?: true }) =>
      run(async (context) => (await import('./store-backup.ts')).runForceNewCluster(options, context)),
    );
  program
    .command('verify-state')
    .description('rebuild the state from the log and compare it with the state file, by hash')
    .addOption(dataDir)
    .action((options: { readonly dataDir: string }) =>
      run(async (context) => (await import('./store-maintenance.ts')).runVerifyState(options, context)),
    );
}

/**
 * Creates the `--data-dir` option. It honours the same environment variable as `xcron serve`; otherwise a command would
 * operate on a different directory.
 */
function dataDirOption(description: string): Option {
  const { fallback } = SETTINGS.dataDir;
  const option = new Option('--data-dir <PATH>', description).env(toEnvVarName('dataDir'));
  return option.default(fallback).argParser((path) => (path === '' ? fallback : path));
}
