import { resolve } from 'node:path';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import {
  backupStore,
  type ForceNewClusterResult,
  forceNewCluster,
  type RestoreOptions,
  restoreStore,
} from '../../node/recovery/offline-commands.ts';
import { type NodeId, SENDER_NODE } from '../../raft/types.ts';
import { SETTINGS } from '../../server/config/settings.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { Terminal } from '../terminal.ts';
import { withRestoreSource } from './restore-source.ts';
import { createStepPrinter, handleStorageErrors, printNothingChanged } from './store-maintenance.ts';
import { readStoreSettings, type StoreFlags } from './store-settings.ts';

/**
 * The `xcron store` commands for backup and restore, and for forcing a new cluster after the old one has lost its
 * quorum.
 */

export async function runBackup(dataDir: string, terminal: Terminal, file: string): Promise<ExitCode> {
  const result = await backupStore(dataDir, file, Date.now(), createStepPrinter(terminal));
  if (!result.ok) return printNothingChanged(terminal, result.error);
  const { record, lastIndex } = result.value;
  terminal.out(
    `${escapeControlCharacters(resolve(file))}: the state of cluster ${record.clusterId} at entry ${record.index}.`,
  );
  terminal.out(`State hash ${record.stateHash}: every row was read and verified.`);
  if (lastIndex > record.index) {
    terminal.out(
      `The log continues to entry ${lastIndex}. A stopped node cannot know whether those entries were committed, so they are not in the backup.`,
    );
  }
  return EXIT_CODES.done;
}

type RestoreFlags = StoreFlags<'paused' | 'nothingRanSinceBackup'> & { readonly nodeId?: string };

interface RestoreTarget extends RestoreOptions {
  readonly dataDir: string;
  readonly nodeId: string;
}

const RESTORE_SETTINGS = [
  'dataDir',
  'nodeId',
  'role',
  'backupS3Endpoint',
  'backupS3Region',
  'backupS3Addressing',
] as const;

export async function runRestore(source: string, flags: RestoreFlags, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  if (flags.nodeId !== undefined && SETTINGS.nodeId.read(flags.nodeId) === null) {
    terminal.err(`xcron: --node-id ${escapeControlCharacters(flags.nodeId)}; allowed: ${SETTINGS.nodeId.allowed}`);
    return EXIT_CODES.usage;
  }
  const settings = readStoreSettings(flags, RESTORE_SETTINGS, context);
  if (settings === null) return EXIT_CODES.usage;
  const { dataDir = SETTINGS.dataDir.fallback, nodeId = SETTINGS.nodeId.fallback } = settings;
  if (settings.role === SENDER_NODE && flags.nodeId === undefined)
    return printNothingChanged(terminal, `${nodeId} is a sender node: restore with the settings of a voter`);
  const lostRunsUntilMs = flags.nothingRanSinceBackup ? undefined : Date.now();
  const target = { dataDir, nodeId, isPaused: flags.paused === true, lostRunsUntilMs };
  const code = await handleStorageErrors(terminal, undefined, () =>
    withRestoreSource(source, settings, context, (file, candidates) =>
      restoreFile(file, { ...target, candidates }, terminal),
    ),
  );
  if (code !== EXIT_CODES.done) return code;
  if (settings.nodeId === undefined) {
    terminal.out(
      `No node id was given, so only ${nodeId} can start there. For another node, empty the directory and repeat this with its --config or --node-id.`,
    );
  }
  terminal.out('In a cluster, restore only this node. Start the others with empty data directories and --join.');
  return code;
}

async function restoreFile(
  file: string,
  { dataDir, nodeId, ...options }: RestoreTarget,
  terminal: Terminal,
): Promise<ExitCode> {
  const result = await restoreStore(file, dataDir, nodeId as NodeId, options);
  if (!result.ok) return printNothingChanged(terminal, result.error);
  const { backup: from, identity, tokens } = result.value;
  terminal.out(
    `${escapeControlCharacters(resolve(dataDir))}: node ${identity.nodeId}, only member of the new cluster ${identity.clusterId}.`,
  );
  terminal.out(
    `Its state is that of cluster ${from.clusterId} at entry ${from.index}, backed up ${new Date(from.madeAtMs).toISOString()}.`,
  );
  if (options.lostRunsUntilMs !== undefined)
    terminal.out('Runs since then can be sent again. Those with at_most_once delivery end as unknown instead.');
  if (options.isPaused) {
    terminal.out(
      'All scheduling is paused, so the node sends no callbacks. "xcron cluster resume" resumes scheduling, and the node then calls the real targets.',
    );
  }
  if (tokens.length > 0) {
    const warning = 'are valid again, even if they were revoked after the backup: revoke those that must not be';
    terminal.out(
      `The tokens ${tokens.map(escapeControlCharacters).join(', ')} ${warning}, with "xcron token revoke NAME".`,
    );
  }
  return EXIT_CODES.done;
}

type ForceNewClusterFlags = StoreFlags<'iKnowThisLosesQuorum'>;

export function runForceNewCluster(dataDir: string, terminal: Terminal, flags: ForceNewClusterFlags): ExitCode {
  const result = forceNewCluster(dataDir, flags.iKnowThisLosesQuorum === true);
  if (result.ok) {
    terminal.out(
      `${escapeControlCharacters(resolve(dataDir))}: node ${result.value.identity.nodeId}, only voter of the new cluster ${result.value.identity.clusterId}.`,
    );
    for (const line of describeQuorumLoss(result.value)) terminal.out(line);
    terminal.out('Start it. Then let the other nodes join again, each with an empty directory and --join.');
    return EXIT_CODES.done;
  }
  const { message, would } = result.error;
  if (would === undefined) return printNothingChanged(terminal, message);
  for (const line of describeQuorumLoss(would)) terminal.out(line);
  return printNothingChanged(terminal, `${message}; --i-know-this-loses-quorum confirms it`);
}

function describeQuorumLoss({
  oldClusterId,
  lastIndex,
  removedVoters,
  lostTail,
}: ForceNewClusterResult): readonly string[] {
  const otherVoters = removedVoters.map(({ nodeId }) => nodeId).join(', ');
  return [
    `The log is kept up to entry ${lastIndex - 1}, and all of it is treated as committed.`,
    otherVoters === ''
      ? 'There were no other voters, so nothing is lost.'
      : `Everything that ${otherVoters} committed and this node never received is lost. Those nodes stay in cluster ${oldClusterId} and cannot join this one.`,
    ...(lostTail ? ['The end of this log was lost earlier, so acknowledged changes may be missing as well.'] : []),
  ];
}
