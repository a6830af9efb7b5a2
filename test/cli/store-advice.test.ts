import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/scripts/remove-own.mjs';
import { storageTrouble } from '../../src/cli/serve/storage-failure.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { createTaskOn, startReadyNode } from '../node/running-node.ts';
import { runHere } from './running.ts';

/**
 * A directory is too damaged for a node to start. These tests run the commands that the message advises, one after the
 * other.
 */

const NAMES = ['first', 'second', 'third'];

type Paths = ReturnType<typeof groupPaths>;
const overwrite = (file: string, bytes: number): void => {
  const content = readFileSync(file);
  writeFileSync(file, content.fill(0x5a, 0, bytes));
};

/**
 * `starts`: the node repairs the damage itself. `mended`: after the advised commands it starts again with all tasks.
 * `rescued`: only the last command helps.
 */
const DAMAGES: readonly (readonly [
  what: string,
  compacted: boolean,
  damage: (paths: Paths, at: string) => void,
  end: string,
])[] = [
  ['no identity', false, (_, at) => remove(join(at, 'identity'), join(at, 'identity.copy')), 'rescued'],
  ['no guard', false, ({ guard }) => remove(guard), 'mended'],
  ['a damaged guard', false, ({ guard }) => overwrite(guard, 4_608), 'mended'],
  ['no log', false, ({ log }) => remove(log), 'mended'],
  ['neither log nor guard', true, ({ log, guard }) => remove(log, guard), 'rescued'],
  ['a log without its first page', true, ({ log }) => overwrite(log, 4_096), 'starts'],
  ['a state without its first page', false, ({ state }) => overwrite(state, 4_096), 'starts'],
  ['no state, and a compacted log', true, ({ state }) => remove(state), 'mended'],
  ['neither state nor log', true, ({ state, log }) => remove(state, log), 'rescued'],
];

const remove = (...files: readonly string[]): void => {
  for (const file of files) rmSync(file);
};

describe('advice about a damaged directory', () => {
  let root: string;
  before(async () => {
    root = mkdtempSync(join(tmpdir(), 'xcron-advice-'));
    for (const name of ['whole', 'compacted']) {
      const node = await startReadyNode(join(root, name));
      for (const task of NAMES) await createTaskOn(node, { name: task, schedule: '0 0 1 1 *' });
      if (name === 'compacted') assert.equal(await node.compactLog(), null);
      await node.stop();
    }
  });
  after(() => removeOwn(root));

  /** The message with which the node refuses to start. Null if it starts and has all tasks. */
  async function refusal(directory: string): Promise<string | null> {
    try {
      const node = await startReadyNode(directory);
      const tasks = await node.listTasks({}, null, 10, 'stale');
      await node.stop();
      assert.ok(tasks.ok);
      assert.deepEqual(
        tasks.value.map(({ definition }) => definition.name),
        NAMES,
      );
      return null;
    } catch (error) {
      const trouble = storageTrouble(error, directory);
      if (trouble === null) throw error;
      return `${trouble.message}\n${trouble.remedy}`;
    }
  }

  const commandsIn = (text: string): readonly string[] =>
    [...text.matchAll(/[`'"]xcron ([^`'"]+)[`'"]/g)].map(([, command = '']) => command);

  for (const [what, compacted, damage, end] of DAMAGES) {
    test(`${what}${compacted ? ', after a compaction' : ''}: ${end}`, async () => {
      const directory = join(root, what.replaceAll(/\W+/g, '-'));
      cpSync(join(root, compacted ? 'compacted' : 'whole'), directory, { recursive: true });
      damage(groupPaths(directory), directory);
      const said = await refusal(directory);
      if (end === 'starts') return assert.equal(said, null);
      assert.ok(said !== null, 'it starts');
      const waiting = [...commandsIn(said)];
      const [rescue] = waiting.splice(
        waiting.findIndex((command) => command.startsWith('store rescue FILE ')),
        1,
      );
      const file = `${directory}.saved`;
      const saved = await runHere((rescue ?? '').replace('FILE', file).split(' '));
      assert.match(saved.out, /: 3 tasks/, `${said}\n${saved.out}${saved.err}`);
      const followed = new Set<string>();
      let text = said;
      for (let command = waiting.shift(); command !== undefined; command = waiting.shift()) {
        if (followed.has(command) || /FILE|^store restore/.test(command)) continue;
        followed.add(command);
        assert.match(command, / --data-dir /, text);
        const ran = await runHere(command.split(' '));
        text += `\n$ xcron ${command}\n${ran.out}\n${ran.err}`;
        assert.notEqual(ran.code, 2, text);
        waiting.push(...commandsIn(`${ran.out}\n${ran.err}`));
      }
      const still = await refusal(directory);
      if (end === 'mended') assert.equal(still, null, text);
      else {
        assert.notEqual(still, null, text);
        const restored = `${directory}.restored`;
        const put = await runHere(['store', 'restore', file, '--data-dir', restored]);
        assert.equal(put.code, 0, put.err);
        assert.equal(await refusal(restored), null);
      }
    });
  }
});
