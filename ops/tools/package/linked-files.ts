import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';

const RELATIVE_LINK = /\]\((?!https?:)([^)\s#]+)[^)\s]*\)/g;

/**
 * Finds the files and directories outside `shipped` that its Markdown pages link to, directly or through other pages.
 * The package includes them, so that the installed docs have no broken links. All paths are relative to `root`.
 */
export function findLinkedFiles(root: string, shipped: readonly string[]): readonly string[] {
  const paths = [...shipped];
  const isIncluded = (path: string): boolean => paths.some((one) => path === one || path.startsWith(`${one}/`));
  // The loop also visits the paths that it appends.
  for (const path of paths) {
    const files = statSync(join(root, path)).isDirectory() ? globSync(`${path}/**/*.md`, { cwd: root }) : [path];
    for (const page of files.filter((file) => file.endsWith('.md')).sort()) {
      for (const [, link = ''] of readFileSync(join(root, page), 'utf8').matchAll(RELATIVE_LINK)) {
        const target = posix.join(page.replaceAll('\\', '/'), '..', link).replace(/\/$/, '');
        if (!isIncluded(target) && existsSync(join(root, target))) paths.push(target);
      }
    }
  }
  return paths.slice(shipped.length);
}
