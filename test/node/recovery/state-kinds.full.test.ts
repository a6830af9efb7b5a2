import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { STATE_KINDS } from '../../../src/tasks/state-kinds.ts';
import { runCliInProcess } from '../../cli/cli-harness.ts';
import { removeDirectory, temporaryDirectory } from '../../store/log-directory.ts';
import { createCompleteBackup, readStateKind } from './state-kinds-fixture.ts';

const TASKS_SOURCE = join(import.meta.dirname, '../../../src/tasks');
const findAll = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, found = '']) => found);

describe('the kinds of state', () => {
  const directory = temporaryDirectory();
  const at = (name: string): string => join(directory, name);
  let original: string;
  before(async () => {
    original = await createCompleteBackup(directory);
    for (const args of [
      ['restore', original, '--data-dir', at('first'), '--nothing-ran-since-backup'],
      ['backup', at('backup'), '--data-dir', at('first')],
      ['restore', at('backup'), '--data-dir', at('second'), '--nothing-ran-since-backup'],
    ]) {
      const { code, err } = await runCliInProcess(['store', ...args]);
      assert.equal(code, 0, err);
    }
  });
  after(() => removeDirectory(directory));

  test('every field of StateMeta belongs to exactly one kind', () => {
    const source = ['entities.ts', 'cluster/operation.ts']
      .map((file) => readFileSync(join(TASKS_SOURCE, file), 'utf8'))
      .join('');
    const body = findAll(source, /^export interface (?:StateMeta|ClusterSettings) (.*?)^\}/gms).join('');
    const listed = STATE_KINDS.flatMap(({ fields = [] }) => fields);
    assert.deepEqual(listed.toSorted(), findAll(body, /^ {2}readonly (\w+)/gm).toSorted());
  });

  test('every table of the state belongs to exactly one kind', (t) => {
    const database = new Database(groupPaths(at('second')).state, { readonly: true });
    t.after(() => database.close());
    const actual = database.prepare("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name").pluck().all();
    assert.deepEqual(STATE_KINDS.flatMap(({ tables = [] }) => tables).toSorted(), actual);
  });

  test('every key prefix in the domain model belongs to exactly one kind', () => {
    const sources = globSync(join(TASKS_SOURCE, '**/*.ts')).filter((file) => !file.endsWith('state-kinds.ts'));
    const prefixes = sources.flatMap((file) => findAll(readFileSync(file, 'utf8'), /(?:= '|=> `)([a-z-]+)\\n/g));
    const listed = STATE_KINDS.flatMap(({ keyPrefix }) => keyPrefix?.trim() || []);
    assert.deepEqual(listed.toSorted(), prefixes.toSorted());
  });

  test('tokens, signing keys and history are not exported', () => {
    const secret = STATE_KINDS.filter(({ name }) => ['tokens', 'signingKeys', 'history'].includes(name));
    assert.deepEqual(
      secret.map(({ isExported }) => isExported),
      [false, false, false],
    );
  });

  for (const kind of STATE_KINDS)
    test(`backup and restore preserve ${kind.label}`, () => {
      const expected = readStateKind(original, kind);
      assert.notDeepEqual(expected, [], 'add this kind to createCompleteBackup');
      assert.deepEqual(readStateKind(groupPaths(at('second')).state, kind), expected);
    });
});
