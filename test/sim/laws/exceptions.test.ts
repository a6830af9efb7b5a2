import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ROOT } from '../../support/project-files.ts';
import { EXCEPTIONS, OPEN_FAULTS } from './exceptions.ts';

const EXCEPTIONS_MAX = 40;

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

test('every exception to a law quotes its page of the manual', () => {
  const readUnwrapped = (page: string): string => read(join('docs', page)).replace(/\s+/g, ' ');
  const misquoted = Object.entries(EXCEPTIONS).filter(([, { page, quote }]) => !readUnwrapped(page).includes(quote));
  assert.deepEqual(misquoted, []);
});

test('the laws have few exceptions, because each one can hide a fault', () => {
  const count = Object.keys({ ...EXCEPTIONS, ...OPEN_FAULTS }).length;
  assert.ok(count <= EXCEPTIONS_MAX, `${count} exceptions: fix the product, or give the feature a law of its own`);
});

test('every exception and open fault is used by a law', () => {
  const sources = globSync('test/sim/laws/**/*.ts', { cwd: ROOT }).map(read).join('');
  const unused = Object.keys({ ...EXCEPTIONS, ...OPEN_FAULTS }).filter((name) => !sources.includes(`'${name}'`));
  assert.deepEqual(unused, []);
});
