import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { ensureBuilt, PAGES } from '../../src/cli/launch/build.mjs';
import { ROOT } from '../support/project-files.ts';

const FIRST_LOAD_BYTES_MAX = 150 * 1_024;

before(async () => assert.ok(await ensureBuilt(ROOT, console.error, [PAGES])));

/** Returns the gzipped size of a page plus all assets that it loads initially. */
function firstLoadBytes(page: string): number {
  const html = readFileSync(join(join(ROOT, PAGES.directory), page), 'utf8');
  const named = [...html.matchAll(/(?:src|href)="\.\/([^"]+)"/g)].map(([, path = '']) => path);
  assert.ok(named.length > 2, html);
  return [page, ...new Set(named)]
    .map((path) => gzipSync(readFileSync(join(join(ROOT, PAGES.directory), path))).length)
    .reduce((sum, bytes) => sum + bytes, 0);
}

for (const page of ['index.html', 'debug.html', 'sandbox.html']) {
  test(`the initial load of ${page} is under 150 KiB gzipped`, (t) => {
    const bytes = firstLoadBytes(page);
    t.diagnostic(`${page}: ${(bytes / 1_024).toFixed(1)} KiB gzipped`);
    assert.ok(bytes < FIRST_LOAD_BYTES_MAX, `${bytes} bytes`);
  });
}
