import assert from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import { startNode } from '../../../../src/embedded/embedded.ts';
import { toChecksummedJson } from '../../../../src/store/checksummed-json.ts';
import { verifyBackup } from '../../../../src/store/repair/backup-file.ts';
import { readSnapshotMetadata } from '../../../../src/store/snapshots/snapshot-reader.ts';
import { encodeIdempotencyRecord } from '../../../../src/store/state/rows/rows.ts';
import { findKeyKind, STATE_KINDS, type StateKind, type StateKindName } from '../../../../src/tasks/state-kinds.ts';
import { NEVER_MS } from '../../../../src/tasks/task-key.ts';
import { runCliInProcess, spawnCli } from '../../../cli/cli-harness.ts';
import { removeDirectory, temporaryDirectory } from '../../../store/log-directory.ts';
import { readSnapshotEntities } from '../../../store/snapshot-entities.ts';
import { createCompleteBackup, readStateKind } from '../state-kinds-fixture.ts';

const readKeys = (file: string) => [...readSnapshotEntities(file)].flatMap(({ keys }) => keys);
const readTasks = (file: string) => [...readSnapshotEntities(file)].flatMap(({ tasks }) => tasks);
const listPaused = (file: string) =>
  readTasks(file).flatMap(({ state, definition }) => (state === 'paused' ? [definition.name] : []));
const kindOf = (name: StateKindName): StateKind => STATE_KINDS.find((kind) => kind.name === name) ?? assert.fail(name);

describe('store rescue after one bit has flipped in a backup', () => {
  const directory = temporaryDirectory();
  let backup: string;
  /** Like the backups of earlier versions, this one has no checksums for its settings. */
  const olderBackup = join(directory, 'older.backup');
  before(async () => {
    backup = await createCompleteBackup(directory);
    copyFileSync(backup, olderBackup);
    const record = toChecksummedJson({ ...(await verifyBackup(backup)) });
    const database = new Database(olderBackup);
    database.prepare('UPDATE backup SET record = ?').run(record);
    database.close();
  });
  after(() => removeDirectory(directory));

  let count = 0;
  /** Flips the lowest bit of the last byte of `text`, in every stored copy of it, and rescues the result. */
  async function rescueFlipped(text: string, source = backup) {
    const original = readFileSync(source);
    const bytes = readFileSync(source);
    assert.ok(original.includes(text), `the backup does not contain ${text}`);
    for (let at = original.indexOf(text); at >= 0; at = original.indexOf(text, at + 1))
      bytes.writeUInt8(original.readUInt8(at + text.length - 1) ^ 1, at + text.length - 1);
    count += 1;
    const corrupt = join(directory, `corrupt-${count}`);
    const file = join(directory, `rescued-${count}`);
    writeFileSync(corrupt, bytes);
    const { code, out, err } = await runCliInProcess(['store', 'rescue', file, '--backup', corrupt]);
    assert.notEqual(code, 1, err);
    await verifyBackup(file);
    return { code, out, file, meta: readSnapshotMetadata(file).meta };
  }

  /** Returns a text that ends inside the stored value of the kind. */
  function locate(kind: StateKind): string {
    if (kind.name === 'runs') return '{"executionId":"';
    const row = readKeys(backup).find(({ key }) => findKeyKind(key) === kind && key !== 'task\npayroll');
    if (row !== undefined) return encodeIdempotencyRecord(row);
    const { meta } = readSnapshotMetadata(backup);
    const field = kind.fields?.find((name) => meta[name] !== undefined) ?? assert.fail(kind.name);
    return `"${field}":${JSON.stringify(meta[field]).slice(0, -1).slice(0, 40)}`;
  }

  for (const kind of STATE_KINDS.filter(({ name }) => name !== 'tasks'))
    test(`names ${kind.label}, and no other kind`, async () => {
      const { code, out } = await rescueFlipped(locate(kind));
      assert.equal(code, 74, out);
      assert.doesNotMatch(out, /every row verified/);
      const named = STATE_KINDS.filter(({ label }) => out.includes(`\n  ${label}`));
      assert.deepEqual(named, [kind], out);
    });

  test('names a task whose row is corrupt', async () => {
    const { code, out } = await rescueFlipped('"name":"vacuum');
    assert.equal(code, 74);
    assert.match(out, /Missing: 1\. Create them again:\n {2}\d+ {2}vacuum/);
  });

  test('drops a changed holiday that still parses, pauses its task and keeps the other settings', async () => {
    const { out, file, meta } = await rescueFlipped('2031-12-24');
    assert.match(out, /Lost state:\n {2}calendars: office\n/);
    assert.match(out, /payroll {2}\(calendar office\)/);
    assert.deepEqual([listPaused(file), meta.calendars], [['payroll'], { 'mail/office': '2032-12-24' }]);
    for (const kind of [kindOf('tokens'), kindOf('limits'), kindOf('quotas'), kindOf('retention')])
      assert.deepEqual(readStateKind(file, kind), readStateKind(backup, kind));
  });

  test('a preview and a resume name the missing calendar until it is created again', async (t) => {
    const { file } = await rescueFlipped('2031-12-24');
    const dataDir = join(directory, 'restored');
    assert.equal((await runCliInProcess(['store', 'restore', file, '--data-dir', dataDir])).code, 0);
    const server = spawnCli(t, ['serve', '--http-port', '0', '--data-dir', dataDir]);
    const [, url = assert.fail()] = await server.waitForOutput('out', /listens on (http:\S+)/);
    await server.waitForOutput('err', /"msg":"ready"/);
    const xcron = (...args: string[]) => runCliInProcess([...args, '--server', url]);
    const taskId = readTasks(file).find(({ state }) => state === 'paused')?.taskId ?? assert.fail();
    const preview = async () => (await fetch(`${url}/v1/tasks/${taskId}/preview`)).text();

    const missing = await preview();
    assert.match(missing, /calendar office is missing and excludes no days/);
    assert.doesNotMatch(missing, /not on the days of office/);
    const rejected = await xcron('task', 'resume', taskId);
    assert.deepEqual([rejected.code, /calendar "office" does not exist/.test(rejected.err)], [1, true], rejected.err);

    writeFileSync(join(directory, 'office.txt'), '2031-12-24\n');
    assert.equal((await xcron('calendar', 'set', 'office', join(directory, 'office.txt'))).code, 0);
    assert.equal((await xcron('task', 'resume', taskId)).code, 0);
    assert.match(await preview(), /not on the days of office/);
    server.kill('SIGTERM');
    await server.exited;
  });

  test("does not replace a namespace's lost calendar with the global one of that name", async (t) => {
    const { file } = await rescueFlipped('2032-12-24');
    assert.deepEqual(listPaused(file), ['newsletter']);
    const dataDir = join(directory, 'restored-namespace');
    assert.equal((await runCliInProcess(['store', 'restore', file, '--data-dir', dataDir])).code, 0);
    const node = await startNode({ dataDir });
    t.after(node.stop);
    const xcron = (...args: string[]) =>
      runCliInProcess([...args, '--namespace', 'mail', '--server', node.url], { XCRON_API_TOKEN: node.token ?? '' });
    const taskId = readTasks(file).find(({ state }) => state === 'paused')?.taskId ?? assert.fail();
    assert.match((await xcron('task', 'resume', taskId)).err, /xcron calendar set office FILE --namespace mail/);
    writeFileSync(join(directory, 'mail.txt'), '2032-12-24\n');
    assert.equal((await xcron('calendar', 'set', 'office', join(directory, 'mail.txt'))).code, 0);
    assert.equal((await xcron('task', 'resume', taskId)).code, 0);
  });

  test('pauses a task whose limit is lost', async () => {
    const { out, file } = await rescueFlipped('"database":{"concurrency":2');
    assert.match(out, /vacuum {2}\(limit database\)/);
    assert.deepEqual(listPaused(file), ['vacuum']);
  });

  test('keeps all scheduling paused if the pause is lost', async () => {
    const { out, meta } = await rescueFlipped('"schedulingPaused');
    assert.match(out, /All scheduling is saved as paused/);
    assert.equal(meta.schedulingPaused, true);
  });

  test('rebuilds a lost expectation with the same deadline', async () => {
    const { out, file } = await rescueFlipped(locate(kindOf('expectations')));
    const deadlines = (of: string) =>
      readKeys(of).flatMap(({ key, expiresAtMs }) => (key.startsWith('expected\n') ? [[key, expiresAtMs]] : []));
    assert.match(out, /Expectations rebuilt from their tasks: 1\./);
    assert.deepEqual(deadlines(file), deadlines(backup));
  });

  test('names the key of a finished task, but not the rebuilt key of an existing task', async () => {
    assert.match((await rescueFlipped(locate(kindOf('finishedTasks')))).out, /records of finished tasks: migration/);
    const row = readKeys(backup).find(({ key }) => key === 'task\npayroll') ?? assert.fail();
    const { out, file } = await rescueFlipped(encodeIdempotencyRecord(row));
    assert.doesNotMatch(out, /records of finished tasks/);
    const rebuilt = readKeys(backup).map((one) => (one.key === row.key ? { ...one, expiresAtMs: NEVER_MS } : one));
    assert.deepEqual(readKeys(file), rebuilt);
  });

  const SETTINGS_KINDS = STATE_KINDS.filter(({ fields }) => fields !== undefined);

  test('without checksums, reports a changed value as unverified and removes the tokens', async () => {
    const { code, out, meta } = await rescueFlipped('2031-12-24', olderBackup);
    assert.equal(code, 74);
    for (const { label } of SETTINGS_KINDS) assert.ok(out.includes(`\n  ${label}`), label);
    assert.match(out, /Tokens removed, because their permissions cannot be verified: ci\./);
    assert.deepEqual([meta.tokens, meta.schedulingPaused], [undefined, true]);
  });

  test('without checksums, an unreadable settings row pauses all scheduling and every dependent task', async () => {
    const { out, file, meta } = await rescueFlipped('"calendars":{', olderBackup);
    for (const { label } of SETTINGS_KINDS) assert.ok(out.includes(`\n  ${label}`), label);
    assert.deepEqual([listPaused(file), meta.schedulingPaused], [['payroll', 'newsletter', 'vacuum'], true]);
  });
});
