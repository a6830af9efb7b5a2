import { stat, statfs } from 'node:fs/promises';
import { groupPaths } from '../../store/store-layout.ts';
import type { HostStatus } from '../rpc/messages.ts';
import { RAFT_GROUP_ID } from './open-stores.ts';

/** Returns a function that gives the latest sample and starts the next one, so that a hung disk blocks no caller. */
export function createDiskSampler(directory: string): () => HostStatus['disk'] {
  let latest: HostStatus['disk'] = null;
  let isSampling = false;
  async function sample(): Promise<void> {
    isSampling = true;
    const stats = await statfs(directory).catch(() => null);
    const state = await stat(groupPaths(directory, RAFT_GROUP_ID).state).catch(() => null);
    latest = stats && {
      freeBytes: stats.bavail * stats.bsize,
      totalBytes: stats.blocks * stats.bsize,
      stateBytes: state?.size ?? 0,
    };
    isSampling = false;
  }
  return () => {
    if (!isSampling) void sample();
    return latest;
  };
}
