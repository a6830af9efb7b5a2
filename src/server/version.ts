import { existsSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

export interface PackageManifest {
  readonly version: string;
  /** Whether xcron runs from a git clone, in which case the `xcron` command is not on the PATH. */
  readonly isClone: boolean;
  /** The directory of package.json. */
  readonly root: string;
}

/**
 * Reads the nearest package.json in a parent directory. It has to search, because this file is at different depths in
 * the sources and in the compiled package.
 */
export function readPackageManifest(): PackageManifest {
  let directory = new URL('./', import.meta.url);
  for (;;) {
    const file = fileURLToPath(new URL('package.json', directory));
    if (existsSync(file)) {
      const manifest = JSON.parse(readFileSync(file, 'utf8'));
      return { version: String(manifest.version), isClone: manifest.private === true, root: dirname(file) };
    }
    const parent = new URL('../', directory);
    if (parent.href === directory.href) throw new Error('no package.json found in any parent directory');
    directory = parent;
  }
}
