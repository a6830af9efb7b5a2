/** An installed package runs on the system's Node, so xcron must be right on more than the pinned one. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { ensureBuilt } from '../../src/cli/launch/build.mjs';
import { pinnedPackage } from '../../src/cli/launch/runtime.mjs';
import { ROOT, readProjectFile } from '../support/project-files.ts';
import { ensurePackage } from './built-package.ts';
import { cleanEnvironment } from './clean-environment.ts';

const OLDEST = '26.10.0';
const NEWEST_EVEN = '26.15.1';

before(async () => {
  ensurePackage();
  // The test runner would otherwise start the pinned Node for this.
  assert.ok(await ensureBuilt(ROOT, console.error));
});

test('the oldest Node of this check is the oldest that the package accepts', () => {
  assert.equal(`${JSON.parse(readProjectFile('package.json')).engines.node}.0`, `>=${OLDEST}`);
});

for (const version of [OLDEST, NEWEST_EVEN])
  describe(`Node ${version}`, () => {
    const folder = mkdtempSync(join(tmpdir(), 'xcron-node-version-'));
    const node = join(folder, 'node_modules', pinnedPackage(), 'bin', 'node');
    const recorder = join(folder, 'record-version.cjs');
    const versions = join(folder, 'versions.txt');

    function run(command: string, args: readonly string[], variables = {}): string {
      const env = { ...cleanEnvironment([dirname(node)]), ...variables };
      const { status, stdout, stderr } = spawnSync(command, args, { cwd: ROOT, env, encoding: 'utf8' });
      assert.equal(status, 0, stdout + stderr);
      return stdout;
    }

    /** Asserts the version of the process, and of every Node process that inherits its environment. */
    function runNode(...args: string[]): string {
      writeFileSync(versions, '');
      const output = run(node, args, { NODE_OPTIONS: `--require "${recorder}"` });
      assert.deepEqual(new Set(readFileSync(versions, 'utf8').trim().split(' ')), new Set([version]));
      return output;
    }

    before(() => {
      run('npm', ['install', '--prefix', folder, '--no-audit', '--prefer-offline', `${pinnedPackage()}@${version}`]);
      writeFileSync(
        recorder,
        `require('fs').appendFileSync(${JSON.stringify(versions)}, process.versions.node + ' ');`,
      );
    });
    after(() => removeOwn(folder));

    test('the quick tier passes', () => {
      assert.match(runNode('test/runner/main.ts'), /^ℹ pass \d{4,}$/m);
    });

    test('the installed package works', () => {
      const flags = ['--test', '--test-reporter=spec', '--test-name-pattern=^the installed package'];
      assert.match(runNode(...flags, 'test/checks/package.test.ts'), /✔ the installed package starts a node/);
    });
  });
