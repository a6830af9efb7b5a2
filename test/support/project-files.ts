import { readdirSync, readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';

export const ROOT = join(import.meta.dirname, '..', '..');

/** Top-level directories that git also ignores. */
const IGNORED_DIRECTORIES = new Set(['.git', 'node_modules', 'data', 'dist', '.installing']);

/** Returns the project's files as sorted paths from the root, with forward slashes. */
export function listProjectFiles(under = ''): string[] {
  const walk = (folder: string): string[] =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      if (IGNORED_DIRECTORIES.has(entry.name) && folder === ROOT) return [];
      const path = join(folder, entry.name);
      if (entry.isDirectory()) return walk(path);
      return entry.isFile() && !entry.name.endsWith('.log') ? [relative(ROOT, path).split(sep).join('/')] : [];
    });
  return walk(ROOT)
    .filter((path) => path.startsWith(under))
    .sort();
}

export function readProjectFile(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}
