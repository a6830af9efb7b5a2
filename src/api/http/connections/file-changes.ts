import { statSync } from 'node:fs';

/**
 * Returns a value that changes with the content, the owner or the mode of any of the files. Symlinks are followed,
 * because many tools renew a file by switching a link.
 */
export const fingerprintFiles = (paths: readonly string[]): string =>
  paths
    .map((path) => {
      try {
        const { ino, size, ctimeNs } = statSync(path, { bigint: true });
        return `${ino}/${size}/${ctimeNs}`;
      } catch {
        return 'none';
      }
    })
    .join(' ');

/** Files are replaced one after the other, so they are reloaded only once they are the same at two polls. */
export class StableFiles {
  #polled: string | null = null;

  /** Returns the fingerprint, or null if it has changed since the previous poll. */
  poll(paths: readonly string[]): string | null {
    const previous = this.#polled;
    this.#polled = fingerprintFiles(paths);
    return this.#polled === previous ? previous : null;
  }
}
