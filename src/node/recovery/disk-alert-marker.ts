import { rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { diskAlertPath } from '../../store/store-layout.ts';

/**
 * Records an unresolved alert about a full disk for the next process. The file is empty, so that it needs no free block,
 * and its modification time is the start of the problem. Errors are ignored, because the disk is known to fail, and the
 * only consequence is a missing or repeated notification that resolves the alert.
 */
export function createDiskAlertMarker(dataDir: string) {
  const path = diskAlertPath(dataDir);
  return {
    /** Returns the start of the problem, or null if no alert is recorded. */
    read: (): number | null => ignoreError(() => Math.round(statSync(path).mtimeMs)),
    write(sinceMs: number): void {
      ignoreError(() => {
        writeFileSync(path, '', { mode: 0o600 });
        utimesSync(path, new Date(sinceMs), new Date(sinceMs));
      });
    },
    remove(): void {
      ignoreError(() => rmSync(path, { force: true }));
    },
  };
}

function ignoreError<T>(access: () => T): T | null {
  try {
    return access();
  } catch {
    return null;
  }
}
