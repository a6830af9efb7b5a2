import assert from 'node:assert/strict';
import { join } from 'node:path';
import { startNodeProcess } from '../../harness/node-process.ts';
import { runXcron } from '../../harness/run-xcron.ts';
import type { Fixture, Release } from './fixtures.ts';

/** A running node of a release, on an empty directory. */
export interface ReleasedNode extends Release {
  readonly url: string;
}

export const pathsIn = (folder: string) => ({
  dataDirectory: join(folder, 'n1'),
  backup: join(folder, 'xcron.backup'),
});

/** Makes a fixture of the directory and the backup of a single node, which stops after `work`. */
export const writeOnSingleNode =
  <Facts>(work: (node: ReleasedNode) => Promise<Facts>): Fixture<Facts>['write'] =>
  async (release) => {
    const { program, folder } = release;
    const { dataDirectory, backup } = pathsIn(folder);
    const node = await startNodeProcess(dataDirectory, { program, flags: ['--node-id', 'n1'] });
    const facts = await work({ ...release, url: node.url }).finally(async () =>
      assert.equal(await node.kill('SIGTERM'), 0, node.output()),
    );
    const saved = await runXcron(['store', 'backup', backup, '--data-dir', dataDirectory], {}, program);
    assert.equal(saved.code, 0, saved.output);
    return facts;
  };
