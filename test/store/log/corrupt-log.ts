import { readFileSync } from 'node:fs';
import type { Configuration, InstanceId, Member, MemberId, NodeId } from '../../../src/raft/types.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { logEntry } from '../../contract/log-store.ts';
import { openLog, removeDirectory, temporaryDirectory } from '../log-directory.ts';
import { createCrashImage, flipBit } from '../log-image.ts';

export const member = (nodeId: string, instance: string, kind: Member['kind'] = 'voter') => ({
  nodeId: nodeId as NodeId,
  instance: instance as InstanceId,
  kind,
});
export const VOTE = 'n2/other' as MemberId;

export const instanceOf = (path: string): string =>
  JSON.parse(readFileSync(`${path}/identity`, 'utf8').slice(9)).instance as string;

/** Creates a log with this configuration, applies `corrupt` to a crash image of it, and returns the image's path. */
export function createCorruptLog(members: (self: string) => Configuration, corrupt: (image: string) => void): string {
  const path = temporaryDirectory();
  const { store, closeDirectory, close } = openLog(path, { walPreallocatedBytes: 65536 });
  store.persist({ entries: [logEntry(1, 0, JSON.stringify(members(instanceOf(path))), 'configuration')] });
  for (let index = 2; index <= 30; index += 1) store.persist({ entries: [logEntry(index, 0)] });
  store.persist({ hardState: { term: 7, votedFor: VOTE }, entries: [] });
  for (let index = 31; index <= 40; index += 1) store.persist({ entries: [logEntry(index, 7)] });
  const image = createCrashImage(path);
  close();
  closeDirectory();
  removeDirectory(path);
  corrupt(image);
  return image;
}

export const cluster = (self: string): Configuration => ({ members: [member('n1', self), member('n2', 'other')] });
export const flipInWal = (image: string): void => flipBit(groupPaths(image).wal, (32 + 20 * 4120 + 2000) * 8);
