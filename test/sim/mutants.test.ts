import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { applyPatch } from './mutant.ts';
import { MUTANTS } from './mutants.ts';

test('every mutation testing mutant has a unique name, and its patches apply to the current sources', () => {
  for (const { name, patches } of MUTANTS) {
    const sources = new Map<string, string>();
    for (const patch of patches) {
      const url = new URL(`../../${patch.file}`, import.meta.url);
      const source = sources.get(patch.file) ?? readFileSync(url, 'utf8');
      const changed = applyPatch(source, patch);
      assert.notEqual(changed, source, name);
      sources.set(patch.file, changed);
    }
  }
  assert.equal(new Set(MUTANTS.map(({ name }) => name)).size, MUTANTS.length);
});
