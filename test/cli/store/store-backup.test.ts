import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { createShiftableClock, createTaskOn, startReadyNode } from '../../node/running-node.ts';
import { until } from '../../whole/serving.ts';
import { fakeNode, runHere, temporaryDirectory } from '../running.ts';

describe('xcron store backup, restore, force-new-cluster', () => {
  test('a backup goes to another directory, and a node of another name goes on with its tasks', async (t) => {
    const directory = temporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    const store = (...args: readonly string[]) => runHere(['store', ...args]);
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
    assert.match(restored.out, /tokens ci work again, even if they were revoked since/);
    const rubbish = await store('restore', join(at('d'), 'identity'), '--data-dir', at('f'));
    assert.equal(rubbish.code, 74, rubbish.err);

    const another = await startReadyNode(at('e'), [], undefined, { nodeId: 'n2' });
    const tasks = await another.listTasks({}, null, 10, 'stale');
    await another.stop();
    assert.deepEqual(tasks.ok && tasks.value.map(({ definition }) => definition.name), ['kept']);
  });

  test('a rehearsal calls nothing: neither what is due, nor what is tried again, nor a notice, until it is resumed', async (t) => {
    const directory = temporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    let status = 503;
    const { url, requests: asked } = await fakeNode(t, () => ({ status }));
    const calls = (path: string): number => asked.filter((one) => one.url === path).length;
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
      () => asked.map((one) => one.url).join(),
    );
    await node.stop();
    assert.equal((await runHere(['store', 'backup', at('b'), '--data-dir', at('d')])).code, 0);
    const restored = await runHere(['store', 'restore', at('b'), '--data-dir', at('e'), '--paused']);
    assert.deepEqual([restored.code, /"xcron cluster resume" goes on/.test(restored.out)], [0, true], restored.err);
    assert.equal((await runHere(['store', 'check', '--data-dir', at('e')])).code, 0);

    asked.length = 0;
    status = 200;
    const clock = createShiftableClock();
    const rehearsal = await startReadyNode(at('e'), [], clock);
    t.after(() => rehearsal.stop());
    clock.pass(60_000);
    await createTaskOn(rehearsal, { schedule: '0 0 1 1 *' });
    assert.deepEqual([rehearsal.status().schedulingPaused, asked.length], [true, 0]);
    await rehearsal.operate({ type: 'resume-scheduling' }, { by: 'test' }, null);
    await until(
      () => ['/each', '/again', '/notice'].every((path) => calls(path) > 0),
      () => asked.map((one) => one.url).join(),
    );
  });

  test('a packed backup is refused with the program that unpacks it, and a whole one is checked', async (t) => {
    const directory = temporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    await (await startReadyNode(at('d'))).stop();
    assert.equal((await runHere(['store', 'backup', at('b'), '--data-dir', at('d')])).code, 0);
    const whole = readFileSync(at('b'));
    const packed = [
      ['gzip', gzipSync(whole), 'gunzip'],
      ['zstd', zstdCompressSync(whole), 'unzstd'],
      ['xz', Buffer.from('fd377a585a000004', 'hex'), 'unxz'],
      ['zip', Buffer.from('PK\u0003\u0004'), 'unzip'],
      ['bzip2', Buffer.from('BZh91AY&SY'), 'bunzip2'],
    ] as const;
    for (const [name, bytes, program] of packed) {
      writeFileSync(at('packed'), bytes);
      for (const args of [
        ['restore', at('packed'), '--data-dir', at('e')],
        ['rescue', at('saved'), '--backup', at('packed')],
        ['check', '--data-dir', at('packed')],
      ]) {
        const { code, err } = await runHere(['store', ...args]);
        assert.equal(code, 74);
        assert.ok(err.includes(`packed: this is packed with ${name}`), err);
        assert.ok(err.includes(`${program} ${at('packed')}`), err);
      }
    }
    const checked = await runHere(['store', 'check', '--data-dir', at('b')]);
    assert.deepEqual([checked.code, /b: whole\./.test(checked.out)], [0, true], checked.err);
  });

  test('what is no backup is not called a damaged one', async (t) => {
    const directory = temporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    writeFileSync(at('empty'), '');
    writeFileSync(at('notes'), 'buy milk');
    writeFileSync(at('all.tar'), `${'x'.repeat(257)}ustar`);
    const cases = [
      ['.', /is a directory\n.*store backup/],
      ['empty', /empty is empty\n/],
      ['notes', /notes is not a backup of xcron/],
      ['all.tar', /packed with tar\n.*tar -xf/],
    ] as const;
    for (const [name, said] of cases)
      assert.match((await runHere(['store', 'restore', at(name), '--data-dir', at('new')])).err, said);
    await (await startReadyNode(at('d'))).stop();
    const { err } = await runHere(['store', 'backup', at('nowhere/b'), '--data-dir', at('d')]);
    assert.match(err, /the directory .*nowhere does not exist/);
  });

  test('a damaged backup is refused with the command that saves the other tasks', async (t) => {
    const directory = temporaryDirectory(t);
    const at = (name: string): string => join(directory, name);
    const store = (...args: readonly string[]) => runHere(['store', ...args]);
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

  test('a new cluster is forced only when the danger is named, and starts', async (t) => {
    const directory = join(temporaryDirectory(t), 'd');
    const force = (...flags: readonly string[]) =>
      runHere(['store', 'force-new-cluster', '--data-dir', directory, ...flags]);
    assert.equal((await force('--i-know-this-loses-quorum')).code, 1, 'there is nothing yet');
    await (await startReadyNode(directory)).stop();
    const asked = await force();
    assert.deepEqual([asked.code, /--i-know-this-loses-quorum confirms/.test(asked.err)], [1, true], asked.err);
    const forced = await force('--i-know-this-loses-quorum');
    assert.deepEqual([forced.code, /only voter of the new cluster/.test(forced.out)], [0, true], forced.err);
    await (await startReadyNode(directory)).stop();
  });
});
