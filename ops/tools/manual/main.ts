/**
 * `npm run manual` regenerates the response types and the parts of the docs that are derived from the code. With
 * `-- --check`, it writes nothing and fails if a file is out of date.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { generatePages, pathOf } from './pages.ts';

const isCheck = process.argv.includes('--check');
for (const [page, text] of await generatePages()) {
  if (readFileSync(pathOf(page), 'utf8') === text) continue;
  if (isCheck) {
    console.error(`${page} is out of date: run npm run manual`);
    process.exitCode = 1;
  } else {
    writeFileSync(pathOf(page), text);
    console.log(`wrote ${page}`);
  }
}
