import type { Configuration, Entry } from '../../../src/raft/types.ts';
import { createRandom } from '../../../src/sim/random.ts';
import { toReleasedMessage } from '../../../src/sim/released.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import type { PeerBatch } from '../../../src/transport/transport.ts';
import { hasExtendedFaults } from '../fault.ts';
import type { NodeHost } from './node-process.ts';

/**
 * Mixed-version clusters: in some runs, some initial voters start on the released version. Such a node reads and writes
 * only what that version supports, until it is wiped or re-added, which installs the new version. Its cluster may
 * depend on that upgrade.
 *
 * "Released" is the first release, which lacks the features of several workloads. Other runs mix in the previous
 * release, and keep those workloads.
 */

const CHANCE = 0.5;
const RELEASED_ENTRY_VERSION = 7;
const PREVIOUS_ENTRY_VERSION = ENTRY_VERSION - 1;

export function assignVersions(voters: readonly NodeHost[], seed: number): void {
  const random = createRandom(seed, 'versions');
  if (!hasExtendedFaults(seed) || !random.chance(CHANCE)) return;
  for (const host of voters) host.isReleased = random.chance(CHANCE);
}

/** Puts at least one voter on the previous release, unless the run already mixes versions. */
export function assignPreviousRelease(voters: readonly NodeHost[], seed: number): void {
  if (voters.some(({ isReleased }) => isReleased)) return;
  const random = createRandom(seed, 'previous release');
  const chosen = random.pick(voters);
  for (const host of voters) host.isPreviousRelease = host === chosen || random.chance(CHANCE);
}

/** Takes effect at the node's next start. */
export function upgradeHost(host: NodeHost): void {
  host.isReleased = false;
  host.isPreviousRelease = false;
}

export function hostFeatureLevel({ isReleased, isPreviousRelease }: NodeHost): number {
  if (isReleased) return RELEASED_ENTRY_VERSION;
  return isPreviousRelease ? PREVIOUS_ENTRY_VERSION : ENTRY_VERSION;
}

/** The cluster's first entry, with a feature level that all nodes support. */
export function createBootstrapEntry(hosts: readonly NodeHost[], voters: number): Entry {
  const first: Configuration = {
    members: hosts.slice(0, voters).map(({ nodeId, instance }) => ({ nodeId, instance, kind: 'voter' })),
    featureLevel: Math.min(...hosts.map(hostFeatureLevel)),
  };
  return { index: 1, term: 0, kind: 'configuration', data: JSON.stringify(first) };
}

export const toHostVersion = ({ isReleased }: NodeHost, batch: PeerBatch): PeerBatch =>
  isReleased ? { ...batch, raft: batch.raft.map(toReleasedMessage) } : batch;
