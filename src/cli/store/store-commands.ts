import { type Command, Option } from 'commander';
import { SETTINGS, type SettingName, toCliFlag, toEnvVarName } from '../../server/config/settings.ts';
import { type ActionRunner, createAction } from '../action.ts';
import type { StoreAction } from './store-maintenance.ts';
import type { StoreFlags } from './store-settings.ts';

const loadMaintenance = () => import('./store-maintenance.ts');
const loadBackup = () => import('./store-backup.ts');

export function addStoreCommands(program: Command, run: ActionRunner): void {
  const store = program.command('store').description('check, back up and repair the data directory of a stopped node');
  const directory = dataDirOption('data directory of the node');
  const config = new Option(
    '--config <FILE>',
    'configuration file of the node (default: ./xcron.toml, if there is one)',
  );
  const addSubcommand = (name: string, description: string, parent = store): Command =>
    parent.command(name).description(description).addOption(directory).addOption(config);
  const runOnStore = <Flags extends StoreFlags>(flags: Flags, action: StoreAction<Flags>): Promise<void> =>
    run(async (context) => (await loadMaintenance()).withDataDir(flags, context, action));
  const storeAction =
    <Flags extends StoreFlags>(load: () => Promise<StoreAction<Flags>>) =>
    async (flags: Flags) =>
      runOnStore(flags, await load());
  store
    .command('check')
    .description('read and verify every entry of the log, without changing anything')
    .addOption(dataDirOption('data directory of the node, or a backup'))
    .addOption(config)
    .option('--json', 'print the report as JSON')
    .action(storeAction(async () => (await loadMaintenance()).runStoreCheck));
  addSubcommand('truncate', 'truncate a corrupt log before the corruption; everything after it is lost')
    .option('--accept-loss', 'confirm that entries may be lost; without it, nothing is changed')
    .action(storeAction(async () => (await loadMaintenance()).runTruncate));
  addSubcommand('rebuild', 'move a corrupt state file aside; the next start rebuilds it from the log').action(
    storeAction(async () => (await loadMaintenance()).runRebuild),
  );
  addSubcommand('defrag', 'shrink the state file by the space that deleted and converted runs have freed')
    .option('--disk-full', 'first verify the state, and delete the snapshot and the log entries that it contains')
    .action(storeAction(async () => (await loadMaintenance()).runDefrag));
  addSubcommand('backup', 'write the state, the members and the cluster id to one file with checksums')
    .argument('<FILE>', 'a new file')
    .action((file: string, options: StoreFlags) =>
      runOnStore(options, async (dataDir, terminal) => (await loadBackup()).runBackup(dataDir, terminal, file)),
    );
  addSubcommand(
    'rescue',
    'save every intact task from a corrupt data directory, and list the others; does not modify the directory',
  )
    .argument('<FILE>', 'a new file outside of the directory, for "xcron store restore"')
    .option('--backup <PATH>', 'save the tasks of this corrupt backup instead')
    .action((file: string, options: StoreFlags & { readonly backup?: string }) =>
      runOnStore(options.backup ? { dataDir: options.backup } : options, async (dataDir, terminal) =>
        (await import('./store-rescue.ts')).runRescue(options.backup ?? dataDir, terminal, file),
      ),
    );
  store
    .command('restore')
    .description('create a new single-node cluster in an empty directory, from a backup')
    .argument(
      '<FILE>',
      'a backup file or s3://BUCKET/KEY.backup; or a directory or s3://BUCKET/PREFIX, for its newest scheduled backup',
    )
    .addOption(dataDirOption('the empty directory'))
    .addOption(config)
    .option('--node-id <ID>', `name of the node (default: from its settings, or ${SETTINGS.nodeId.fallback})`)
    .option('--paused', 'send no callbacks until "xcron cluster resume", to test a restore')
    .option('--nothing-ran-since-backup', 'for a planned move: overdue at_most_once runs are sent')
    .addOption(bucketOption('backupS3Endpoint', 'URL'))
    .addOption(bucketOption('backupS3Region', 'REGION'))
    .addOption(bucketOption('backupS3Addressing', 'NAME'))
    .action(createAction(run, async () => (await loadBackup()).runRestore));
  addSubcommand(
    'force-new-cluster',
    'make this node the only voter of a new cluster; changes that never reached it are lost',
  )
    .option('--i-know-this-loses-quorum', 'confirm that changes committed by a quorum of the old voters may be lost')
    .action(storeAction(async () => (await loadBackup()).runForceNewCluster));
  addSubcommand(
    'verify-state',
    'rebuild the state from the log and compare it with the state file, by hash',
    program,
  ).action(storeAction(async () => (await loadMaintenance()).runVerifyState));
}

/** An empty path counts as none, as it does in the variable. */
const dataDirOption = (description: string): Option =>
  new Option('--data-dir <PATH>', `${description} (default: from its settings, or ${SETTINGS.dataDir.fallback})`).env(
    toEnvVarName('dataDir'),
  );

const bucketOption = (name: SettingName, placeholder: string): Option =>
  new Option(`${toCliFlag(name)} <${placeholder}>`, SETTINGS[name].help).env(toEnvVarName(name));
