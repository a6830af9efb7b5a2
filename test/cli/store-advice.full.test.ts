import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { diagnoseStorageError } from '../../src/server/storage-failure.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { createTaskOn, startReadyNode } from '../harness/running-node.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { runCliInProcess } from './cli-harness.ts';

/**
 * Each test corrupts a data directory so that a node cannot start, and then runs the commands that the error message
 * recommends, in order.
 */

const NAMES = ['first', 'second', 'third'];

type Paths = ReturnType<typeof groupPaths>;
const overwrite = (file: string, bytes: number): void => {
  const content = readFileSync(file);
  writeFileSync(file, content.fill(0x5a, 0, bytes));
};

/**
 * The last column is the expected outcome. `starts`: the node repairs the corruption itself. `repaired`: after the
 * recommended commands, the node starts with all tasks. `rescued`: only rescue and restore recover the tasks.
 */
const CORRUPTION_CASES: readonly (readonly [
  what: string,
  compacted: boolean,
  damage: (paths: Paths, at: string) => void,
  end: string,
])[] = [
  ['no identity', false, (_, at) => remove(join(at, 'identity'), join(at, 'identity.copy')), 'rescued'],
  ['no guard', false, ({ guard }) => remove(guard), 'repaired'],
  ['a damaged guard', false, ({ guard }) => overwrite(guard, 4_608), 'repaired'],
  ['no log', false, ({ log }) => remove(log), 'repaired'],
  ['neither log nor guard', true, ({ log, guard }) => remove(log, guard), 'rescued'],
  ['a log without its first page', true, ({ log }) => overwrite(log, 4_096), 'starts'],
  ['a state without its first page', false, ({ state }) => overwrite(state, 4_096), 'starts'],
  ['no state, and a compacted log', true, ({ state }) => remove(state), 'repaired'],
  ['neither state nor log', true, ({ state, log }) => remove(state, log), 'rescued'],
];

const remove = (...files: readonly string[]): void => {
  for (const file of files) rmSync(file);
};

describe('recovery advice for a corrupt data directory', () => {
  let root: string;
  before(async () => {
    root = mkdtempSync(join(tmpdir(), 'xcron-advice-'));
    for (const name of ['whole', 'compacted']) {
      const node = await startReadyNode(join(root, name));
      for (const task of NAMES) await createTaskOn(node, { name: task, schedule: NEVER_DUE });
      if (name === 'compacted') assert.equal(await node.compactLog(), null);
      await node.stop();
    }
  });
  after(() => removeOwn(root));

  test('store check --json lists the corruption that it finds in the JSON field "damages"', async () => {
    const directory = join(root, 'json-report');
    cpSync(join(root, 'whole'), directory, { recursive: true });
    remove(groupPaths(directory).guard);
    const report = JSON.parse((await runCliInProcess(['store', 'check', '--json', '--data-dir', directory])).out);
    assert.deepEqual(Object.keys(report), [
      'kind',
      'identity',
      'damages',
      'entriesLostAtLeast',
      'appliedIndex',
      'plan',
    ]);
    assert.deepEqual(report.damages, [{ kind: 'missing-file', file: 'guard' }]);
  });

  /** Returns the error with which the node refuses to start, or null if it starts and has all tasks. */
  async function startupError(directory: string): Promise<string | null> {
    try {
      const node = await startReadyNode(directory);
      const tasks = await node.read('tasks', { filter: {}, after: null, limit: 10 }, { consistency: 'stale' });
      await node.stop();
      assert.ok(tasks.ok);
      assert.deepEqual(
        tasks.value.map(({ definition }) => definition.name),
        NAMES,
      );
      return null;
    } catch (error) {
      const diagnosis = diagnoseStorageError(error, directory);
      if (diagnosis === null) throw error;
      return `${diagnosis.message}\n${diagnosis.remedy}`;
    }
  }

  const extractCommands = (text: string): readonly string[] =>
    [...text.matchAll(/[`'"]xcron ([^`'"]+)[`'"]/g)].map(([, command = '']) => command);

  for (const [what, compacted, damage, end] of CORRUPTION_CASES) {
    test(`the recovery advice for a directory with ${what}${compacted ? ', after a compaction' : ''} works (${end})`, async () => {
      const directory = join(root, what.replaceAll(/\W+/g, '-'));
      cpSync(join(root, compacted ? 'compacted' : 'whole'), directory, { recursive: true });
      damage(groupPaths(directory), directory);
      const message = await startupError(directory);
      if (end === 'starts') return assert.equal(message, null);
      assert.ok(message !== null, 'the node started despite the corruption');
      const pendingCommands = [...extractCommands(message)];
      const [rescue] = pendingCommands.splice(
        pendingCommands.findIndex((command) => command.startsWith('store rescue FILE ')),
        1,
      );
      const file = `${directory}.saved`;
      const saved = await runCliInProcess((rescue ?? '').replace('FILE', file).split(' '));
      assert.match(saved.out, /: 3 tasks/, `${message}\n${saved.out}${saved.err}`);
      const executed = new Set<string>();
      let text = message;
      for (let command = pendingCommands.shift(); command !== undefined; command = pendingCommands.shift()) {
        if (executed.has(command) || /FILE|^store restore/.test(command)) continue;
        executed.add(command);
        assert.match(command, / --data-dir /, text);
        const result = await runCliInProcess(command.split(' '));
        text += `\n$ xcron ${command}\n${result.out}\n${result.err}`;
        assert.notEqual(result.code, 2, text);
        pendingCommands.push(...extractCommands(`${result.out}\n${result.err}`));
      }
      const remainingError = await startupError(directory);
      if (end === 'repaired') assert.equal(remainingError, null, text);
      else {
        assert.notEqual(remainingError, null, text);
        const restored = `${directory}.restored`;
        const restoreResult = await runCliInProcess(['store', 'restore', file, '--data-dir', restored]);
        assert.equal(restoreResult.code, 0, restoreResult.err);
        assert.equal(await startupError(restored), null);
      }
    });
  }
});
