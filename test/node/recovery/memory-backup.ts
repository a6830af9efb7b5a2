import { createHash } from 'node:crypto';
import type { OpenBackup } from '../../../src/node/recovery/backup-destination.ts';

export const createMemoryBackup = (content: Buffer): OpenBackup => ({
  bytes: content.length,
  sha256: createHash('sha256').update(content).digest('hex'),
  async *read(chunkBytes = content.length) {
    for (let at = 0; at < content.length; at += chunkBytes) yield content.subarray(at, at + chunkBytes);
  },
  close: async () => {},
});
