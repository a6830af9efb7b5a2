import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { BUNDLE } from '../../src/cli/launch/build.mjs';
import { ROOT } from '../support/project-files.ts';

const SMALL_FILE_CHARS_MAX = 50_000;
const WIDE_CHARACTER = /[\u0100-\uffff].{0,60}/;

test('no large file of the bundle has a character beyond Latin-1, which would double its size in memory', () => {
  const large = globSync('*.js', { cwd: join(ROOT, BUNDLE.directory) })
    .map((name) => ({ name, text: readFileSync(join(ROOT, BUNDLE.directory, name), 'utf8') }))
    .filter(({ text }) => text.length > SMALL_FILE_CHARS_MAX);
  assert.ok(large.length > 0, 'the bundle is not built');
  assert.deepEqual(
    large.flatMap(({ name, text }) => WIDE_CHARACTER.exec(text)?.map((excerpt) => `${name}: ${excerpt}`) ?? []),
    [],
  );
});
