import { accessSync, constants, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { rename, rm, truncate, writeFile } from 'node:fs/promises';
import { parseChecksummedJson, toChecksummedJson } from '../../store/checksummed-json.ts';
import { isAbsence } from '../../tasks/cluster/downtime.ts';
import { isLeaderMark } from '../../transport/batch-codec.ts';
import { PRESENCE_SAVE_INTERVAL_MS, type Presence, type PresenceStore } from './presence.ts';

/** The most absences that a node keeps take a few kilobytes. */
const FILE_BYTES_MAX = 256 * 1_024;
const FILE_OPTIONS = { mode: 0o600 };

/** Like the journal, the file is not flushed, and the node works without it. */
export function openPresenceFile(path: string): PresenceStore & { close(): Promise<void> } {
  const newPath = `${path}.new`;
  let pending: Presence | null = null;
  let writing = Promise.resolve();

  async function write(): Promise<void> {
    const text = toChecksummedJson({ ...pending });
    pending = null;
    try {
      await writeFile(newPath, text, FILE_OPTIONS);
      await rename(newPath, path);
    } catch {
      // The next process would take the age of the old file for downtime. Truncation works in a read-only directory.
      await rm(path)
        .catch(() => truncate(path))
        .catch(() => {});
    }
  }

  return {
    restored: readPresence(path, newPath),
    save(presence) {
      if (pending === null) writing = writing.then(write);
      pending = presence;
    },
    close: () => writing,
  };
}

/** Returns null if the file is missing or damaged, or if the last process may have been unable to replace it. */
function readPresence(path: string, newPath: string): Presence | null {
  try {
    const stats = statSync(path);
    if (!stats.isFile() || stats.size > FILE_BYTES_MAX) return null;
    accessSync(path, constants.W_OK);
    writeFileSync(newPath, '', FILE_OPTIONS);
    rmSync(newPath);
    const saved = parseChecksummedJson(readFileSync(path, 'utf8'));
    // A change of the owner, mode or attributes sets only the ctime (inode(7)), and may have made the file writable again.
    const wasAltered = stats.ctimeMs - stats.mtimeMs > PRESENCE_SAVE_INTERVAL_MS;
    return isPresence(saved) && (saved.isStopped || !wasAltered) ? saved : null;
  } catch {
    return null;
  }
}

function isPresence(value: unknown): value is Presence {
  const { incarnation, atMs, clusterMs, mark, absences } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return (
    [incarnation, atMs, clusterMs].every(Number.isFinite) &&
    (mark === null || isLeaderMark(mark)) &&
    Array.isArray(absences) &&
    absences.every(isAbsence)
  );
}
