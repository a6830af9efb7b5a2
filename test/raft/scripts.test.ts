import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { runScript } from './script/run-script.ts';
import { diffScripts, parseScript, writeScript } from './script/script-file.ts';

const folder = new URL('scripts/', import.meta.url);

describe('golden scripts', () => {
  for (const name of readdirSync(folder).sort()) {
    test(name, () => {
      const path = `test/raft/scripts/${name}`;
      const lines = parseScript(readFileSync(new URL(name, folder), 'utf8'));
      const found = diffScripts(path, lines, runScript(path, lines));
      if (found !== null) assert.fail(found);
    });
  }
});

describe('the golden script interpreter', () => {
  // A single voter would be elected at once.
  const script = ['# why', 'cluster of n1 n2', 'n1 times out', '  n1 is leader in term 9', ''].join('\n');

  test('a golden script is unchanged after parsing and writing it', () =>
    assert.equal(writeScript(parseScript(script)), script));

  test('a golden script mismatch reports the file, the line, and expected and actual output', () => {
    const lines = parseScript(script);
    const found = diffScripts('a.txt', lines, runScript('a.txt', lines));
    assert.match(
      found ?? '',
      /^a\.txt:4: not what happened after "n1 times out"\n {2}- n1 is leader in term 9\n {2}\+ n1 /,
    );
  });

  test('an unknown golden script command fails with the file and line', () => {
    assert.throws(() => runScript('a.txt', parseScript('cluster of n1 n2\nn1 flies')), /a\.txt:2: n1 flies/);
  });
});
