import { resolve } from 'node:path';
import { backupStore, type ForcedCluster, forceNewCluster, restoreStore } from '../../node/maintenance.ts';
import type { NodeId } from '../../raft/types.ts';
import { type Asked, EXIT, type ExitCode } from '../action.ts';
import { SETTINGS } from '../serve/settings.ts';
import { printable, type Terminal } from '../terminal.ts';
import { onStore } from './store-maintenance.ts';

/** Backup and restore, and a new cluster when most members of the old one are lost. */

const nothingChanged = (terminal: Terminal, message: string): ExitCode => {
  terminal.err(`xcron: nothing was changed: ${printable(message)}`);
  return EXIT.refused;
};

export async function backup(
  file: string,
  { dataDir }: { readonly dataDir: string },
  { terminal }: Asked,
): Promise<ExitCode> {
  return onStore(terminal, dataDir, async () => {
    const done = await backupStore(dataDir, file, Date.now(), (text) => {
      if (terminal.errIsTty) terminal.err(text);
    });
    if (!done.ok) return nothingChanged(terminal, done.error);
    const { record, lastIndex } = done.value;
    terminal.out(`${printable(resolve(file))}: the state of cluster ${record.clusterId} at entry ${record.index}.`);
    terminal.out(`State hash ${record.stateHash}: every row was read and verified.`);
    if (lastIndex > record.index) {
      terminal.out(
        `The log continues to entry ${lastIndex}. A stopped node cannot know whether the other voters agreed on those entries, so they are not in the backup.`,
      );
    }
    return EXIT.done;
  });
}

export interface RestoreFlags {
  readonly dataDir: string;
  readonly nodeId: string;
  readonly paused?: true;
}

export async function restore(
  file: string,
  { dataDir, nodeId, paused }: RestoreFlags,
  { terminal }: Asked,
): Promise<ExitCode> {
  if (SETTINGS.nodeId.read(nodeId) === null) {
    terminal.err(`xcron: --node-id ${printable(nodeId)}; allowed: ${SETTINGS.nodeId.allowed}`);
    return EXIT.usage;
  }
  return onStore(terminal, undefined, async () => {
    const done = await restoreStore(file, dataDir, nodeId as NodeId, { isPaused: paused === true });
    if (!done.ok) return nothingChanged(terminal, done.error);
    const { backup: from, identity, tokens } = done.value;
    terminal.out(
      `${printable(resolve(dataDir))}: node ${identity.nodeId}, only member of the new cluster ${identity.clusterId}.`,
    );
    terminal.out(
      `Its state is that of cluster ${from.clusterId} at entry ${from.index}, backed up ${new Date(from.madeAtMs).toISOString()}.`,
    );
    terminal.out(
      'Callbacks that were in progress at that time are settled at the first start, and sent again if their task allows it.',
    );
    if (paused === true) {
      terminal.out(
        'All scheduling is paused, so the node calls nothing. "xcron cluster resume" goes on, and then it calls the real targets.',
      );
    }
    if (tokens.length > 0) {
      const again = 'work again, even if they were revoked since then: revoke those that must not';
      terminal.out(`The tokens ${tokens.map(printable).join(', ')} ${again}, with "xcron token revoke NAME".`);
    }
    return EXIT.done;
  });
}

export async function force(
  { dataDir, iKnowThisLosesQuorum }: { readonly dataDir: string; readonly iKnowThisLosesQuorum?: true },
  { terminal }: Asked,
): Promise<ExitCode> {
  return onStore(terminal, dataDir, () => {
    const done = forceNewCluster(dataDir, iKnowThisLosesQuorum === true);
    if (done.ok) {
      terminal.out(
        `${printable(resolve(dataDir))}: node ${done.value.identity.nodeId}, only voter of the new cluster ${done.value.identity.clusterId}.`,
      );
      for (const line of lossInWords(done.value)) terminal.out(line);
      terminal.out('Start it. Then let the other nodes join again, each with an empty directory.');
      return EXIT.done;
    }
    const { message, would } = done.error;
    if (would === undefined) return nothingChanged(terminal, message);
    for (const line of lossInWords(would)) terminal.out(line);
    return nothingChanged(terminal, `${message}; --i-know-this-loses-quorum confirms it`);
  });
}

function lossInWords({ oldClusterId, lastIndex, removedVoters, lostTail }: ForcedCluster): readonly string[] {
  const others = removedVoters.map(({ nodeId }) => nodeId).join(', ');
  return [
    `The log is kept up to entry ${lastIndex - 1}, and all of it counts as agreed.`,
    others === ''
      ? 'There were no other voters, so nothing is lost.'
      : `Everything that ${others} agreed on and this node never received is lost. Those nodes stay in cluster ${oldClusterId} and cannot enter this one.`,
    ...(lostTail ? ['The end of this log was lost earlier, so acknowledged changes may be missing as well.'] : []),
  ];
}
