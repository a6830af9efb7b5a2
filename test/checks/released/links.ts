import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { anchorsOf } from '../../lint/anchors.ts';
import { ROOT } from '../../support/project-files.ts';

const USER_PAGES = ['README.md', 'docs/*.md', 'ops/runbook.md'];

/** Returns the links to the pages and sections of a released manual that lead nowhere in the current one. */
export function findBrokenLinks(checkout: string): readonly string[] {
  const readAnchors = (root: string, page: string) => anchorsOf(readFileSync(join(root, page), 'utf8'));
  return globSync(USER_PAGES, { cwd: checkout }).flatMap((page) => {
    if (!existsSync(join(ROOT, page))) return [page];
    const current = readAnchors(ROOT, page);
    return [...readAnchors(checkout, page)].filter((anchor) => !current.has(anchor)).map((lost) => `${page}#${lost}`);
  });
}
