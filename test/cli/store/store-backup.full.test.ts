import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { createShiftableClock, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { createTemporaryDirectory, runCliInProcess, startFakeNode } from '../cli-harness.ts';

describe('xcron store backup, restore, force-new-cluster', () => {
  test('a backup restores into an empty directory, where a node with another id has all tasks', async (t) => {
    const directory = createTemporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    const store = (...args: readonly string[]) => runCliInProcess(['store', ...args]);
    const node = await startReadyNode(at('d'));
    await createTaskOn(node, { name: 'kept', schedule: '0 9 * * *' });
    await node.operate({ type: 'create-token', name: 'ci', hash: 'h', role: 'viewer' }, { by: 'test' }, null);
    const busy = await store('backup', at('b'), '--data-dir', at('d'));
    assert.deepEqual([busy.code, /in use by another xcron process/.test(busy.err)], [74, true], busy.err);
    await node.stop();

    const backedUp = await store('backup', at('b'), '--data-dir', at('d'));
    assert.deepEqual(
      [backedUp.code, /b: the state of cluster [0-9a-f]{24} at entry \d+/.test(backedUp.out)],
      [0, true],
    );
    const twice = await store('backup', at('b'), '--data-dir', at('d'));
    assert.deepEqual([twice.code, /b already exists/.test(twice.err)], [1, true]);
    const taken = await store('restore', at('b'), '--data-dir', at('d'));
    assert.deepEqual([taken.code, /is not empty/.test(taken.err)], [1, true]);
    assert.equal((await store('restore', at('b'), '--data-dir', at('e'), '--node-id', 'N 2')).code, 2);
    const restored = await store('restore', at('b'), '--data-dir', at('e'), '--node-id', 'n2');
    assert.deepEqual([restored.code, /node n2, only member of the new cluster/.test(restored.out)], [0, true]);
    assert.match(restored.out, /tokens ci are valid again, even if they were revoked after the backup/);
    const notABackup = await store('restore', join(at('d'), 'identity'), '--data-dir', at('f'));
    assert.equal(notABackup.code, 74, notABackup.err);

    const another = await startReadyNode(at('e'), [], undefined, { nodeId: 'n2' });
    const tasks = await another.read('tasks', { filter: {}, after: null, limit: 10 }, { consistency: 'stale' });
    await another.stop();
    assert.deepEqual(tasks.ok && tasks.value.map(({ definition }) => definition.name), ['kept']);
  });

  test('the store commands take the directory and the node id from the settings of the node', async (t) => {
    const directory = createTemporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    const store = (...args: readonly string[]) => runCliInProcess(['store', ...args]);
    const configure = (name: string, lines: string): string => {
      writeFileSync(at(`${name}.toml`), `paths_relative_to_file = true\ndata_dir = "${name}"\n${lines}`);
      return at(`${name}.toml`);
    };
    await (await startReadyNode(at('old'))).stop();
    assert.equal((await store('backup', at('b'), '--config', configure('old', ''))).code, 0);

    // The commands need no secret, so they work for a user who cannot read one.
    const config = configure('new', 'node_id = "n2"\napi_token_file = "missing"');
    const restored = await store('restore', at('b'), '--config', config);
    assert.match(restored.out, /new: node n2, only member/, restored.err);
    assert.doesNotMatch(restored.out, /No node id was given/);
    assert.match((await store('check', '--config', config)).out, /new: intact\. Node n2/);
    assert.match((await store('check', '--config', config, '--data-dir', at('old'))).out, /old: intact\. Node n1/);

    const unnamed = await store('restore', at('b'), '--data-dir', at('unnamed'));
    assert.match(unnamed.out, /No node id was given, so only n1 can start there/);
    const senderNode = await store('restore', at('b'), '--config', configure('w1', 'node_id = "w1"\nrole = "worker"'));
    assert.deepEqual([senderNode.code, /w1 is a sender node/.test(senderNode.err)], [1, true]);
    const mistyped = await store('restore', at('b'), '--config', configure('typo', 'node_di = "n2"'));
    assert.deepEqual([mistyped.code, /unknown key node_di/.test(mistyped.err)], [2, true]);
    assert.equal((await store('rebuild', '--config', at('missing.toml'))).code, 2);
  });

  test('a node restored with --paused sends no runs, retries or notifications until it is resumed', async (t) => {
    const directory = createTemporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    let status = 503;
    const { url, requests } = await startFakeNode(t, () => ({ status }));
    const calls = (path: string): number => requests.filter((one) => one.url === path).length;
    const callback = (path: string) => ({ url: `${url}${path}`, method: 'POST', headers: {}, body: null }) as const;
    const node = await startReadyNode(at('d'));
    const retry = { attempts: 16, backoffMs: 1_000, backoffMaxMs: 1_000 };
    await createTaskOn(node, { name: 'each second', schedule: '* * * * * *', callback: callback('/each') });
    await createTaskOn(node, { schedule: new Date().toISOString(), callback: callback('/again'), retry });
    await createTaskOn(node, {
      schedule: new Date().toISOString(),
      callback: callback('/fails'),
      retry: { ...retry, attempts: 1 },
      onFailure: { url: `${url}/notice` },
    });
    await until(
      () => ['/each', '/again', '/fails', '/notice'].every((path) => calls(path) > 0),
      () => requests.map((one) => one.url).join(),
    );
    await node.stop();
    assert.equal((await runCliInProcess(['store', 'backup', at('b'), '--data-dir', at('d')])).code, 0);
    const restored = await runCliInProcess(['store', 'restore', at('b'), '--data-dir', at('e'), '--paused']);
    assert.deepEqual(
      [restored.code, /"xcron cluster resume" resumes scheduling/.test(restored.out)],
      [0, true],
      restored.err,
    );
    assert.equal((await runCliInProcess(['store', 'check', '--data-dir', at('e')])).code, 0);

    requests.length = 0;
    status = 200;
    const clock = createShiftableClock();
    const restoredNode = await startReadyNode(at('e'), [], clock);
    t.after(() => restoredNode.stop());
    clock.pass(60_000);
    await createTaskOn(restoredNode, { schedule: NEVER_DUE });
    assert.deepEqual([restoredNode.status().schedulingPaused, requests.length], [true, 0]);
    await restoredNode.operate({ type: 'resume-scheduling' }, { by: 'test' }, null);
    await until(
      () => ['/each', '/again', '/notice'].every((path) => calls(path) > 0),
      () => requests.map((one) => one.url).join(),
    );
  });

  test('a compressed backup is rejected with the command that unpacks it, and an intact one passes check', async (t) => {
    const directory = createTemporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    await (await startReadyNode(at('d'))).stop();
    assert.equal((await runCliInProcess(['store', 'backup', at('b'), '--data-dir', at('d')])).code, 0);
    const intact = readFileSync(at('b'));
    const compressed = [
      ['gzip', gzipSync(intact), 'gunzip'],
      ['zstd', zstdCompressSync(intact), 'unzstd'],
      ['xz', Buffer.from('fd377a585a000004', 'hex'), 'unxz'],
      ['zip', Buffer.from('PK\u0003\u0004'), 'unzip'],
      ['bzip2', Buffer.from('BZh91AY&SY'), 'bunzip2'],
    ] as const;
    for (const [name, bytes, program] of compressed) {
      writeFileSync(at('packed'), bytes);
      for (const args of [
        ['restore', at('packed'), '--data-dir', at('e')],
        ['rescue', at('saved'), '--backup', at('packed')],
        ['check', '--data-dir', at('packed')],
      ]) {
        const { code, err } = await runCliInProcess(['store', ...args]);
        assert.equal(code, 74);
        assert.ok(err.includes(`packed: the file is an archive (${name})`), err);
        assert.ok(err.includes(`${program} ${at('packed')}`), err);
      }
    }
    const checked = await runCliInProcess(['store', 'check', '--data-dir', at('b')]);
    assert.deepEqual([checked.code, /b: intact\./.test(checked.out)], [0, true], checked.err);
  });

  test('a file that is not a backup is reported as such, not as corrupt', async (t) => {
    const directory = createTemporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    writeFileSync(at('empty'), '');
    writeFileSync(at('notes'), 'buy milk');
    writeFileSync(at('all.tar'), `${'x'.repeat(257)}ustar`);
    const cases = [
      ['.', /is a directory\n.*store backup/],
      ['empty', /empty is empty\n/],
      ['notes', /notes is not an xcron backup/],
      ['all.tar', /is an archive \(tar\)\n.*tar -xf/],
    ] as const;
    for (const [name, expected] of cases)
      assert.match((await runCliInProcess(['store', 'restore', at(name), '--data-dir', at('new')])).err, expected);
    await (await startReadyNode(at('d'))).stop();
    const { err } = await runCliInProcess(['store', 'backup', at('nowhere/b'), '--data-dir', at('d')]);
    assert.match(err, /the directory .*nowhere does not exist/);
  });

  test('a corrupt backup is rejected with a rescue command that saves the remaining tasks', async (t) => {
    const directory = createTemporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    const store = (...args: readonly string[]) => runCliInProcess(['store', ...args]);
    const node = await startReadyNode(at('d'));
    for (const name of ['first', 'second', 'third']) await createTaskOn(node, { name, schedule: '0 9 * * *' });
    await node.stop();
    assert.equal((await store('backup', at('b'), '--data-dir', at('d'))).code, 0);
    writeFileSync(at('b'), readFileSync(at('b'), 'latin1').replaceAll('"name":"second"', '"name":"secund"'), 'latin1');
    const damaged = await store('restore', at('b'), '--data-dir', at('e'));
    assert.equal(damaged.code, 74);
    const advised = /`xcron store ([^`]+)`/.exec(damaged.err)?.[1] ?? damaged.err;
    const saved = await store(...advised.replace('FILE', at('saved')).split(' '));
    assert.match(saved.out, /: 2 tasks, .*\nMissing: 1\. .*\n {2}\d+ {2}second\n/);
    assert.equal((await store('restore', at('saved'), '--data-dir', at('e'))).code, 0);
  });

  test('force-new-cluster requires its confirmation flag, and the resulting node starts', async (t) => {
    const directory = join(createTemporaryDirectory(t), 'd');
    const force = (...flags: readonly string[]) =>
      runCliInProcess(['store', 'force-new-cluster', '--data-dir', directory, ...flags]);
    assert.equal((await force('--i-know-this-loses-quorum')).code, 1, 'the directory has no node yet');
    await (await startReadyNode(directory)).stop();
    const unconfirmed = await force();
    assert.deepEqual(
      [unconfirmed.code, /--i-know-this-loses-quorum confirms/.test(unconfirmed.err)],
      [1, true],
      unconfirmed.err,
    );
    const forced = await force('--i-know-this-loses-quorum');
    assert.deepEqual([forced.code, /only voter of the new cluster/.test(forced.out)], [0, true], forced.err);
    await (await startReadyNode(directory)).stop();
  });
});
