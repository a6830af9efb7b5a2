import assert from 'node:assert/strict';
import { chmodSync, lstatSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOrCreateToken } from '../../../src/server/config/node-token.ts';
import { createTemporaryDirectory } from '../../cli/cli-harness.ts';

function readToken(path: string): string {
  const token = readOrCreateToken(path);
  assert.ok(token.ok);
  assert.equal(lstatSync(path).mode & 0o777, 0o600);
  return token.value;
}

test('a private token is kept, and one that others could read or write is replaced', (t) => {
  const path = join(createTemporaryDirectory(t), 'data/api-token');
  for (const mode of [0o660, 0o620, 0o604]) {
    const token = readToken(path);
    assert.equal(readToken(path), token);
    chmodSync(path, mode);
    assert.notEqual(readToken(path), token);
  }
});

test('a link in place of the token is replaced, and its target is left alone', (t) => {
  const directory = createTemporaryDirectory(t);
  const path = join(directory, 'api-token');
  const target = join(directory, 'target');
  const token = readToken(target);
  symlinkSync(target, path);
  assert.notEqual(readToken(path), token);
  assert.equal(readFileSync(target, 'utf8'), `${token}\n`);
});
