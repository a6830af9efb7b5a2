import assert from 'node:assert/strict';
import { mkdirSync, rmdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isLastPresence } from '../../../src/node/downtime/presence.ts';
import { openPresenceFile } from '../../../src/node/downtime/presence-file.ts';
import { toChecksummedJson } from '../../../src/store/checksummed-json.ts';
import { removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';

const IDENTITY = { nodeId: 'n1', clusterId: 'c', instance: 'i', incarnation: 2 };
const SAVED = { ...IDENTITY, atMs: 5, clusterMs: 5, isStopped: false, mark: { term: 1, throughMs: 5 }, absences: [] };

async function save(path, presence = SAVED) {
  const file = openPresenceFile(path);
  file.save(presence);
  await file.close();
}

for (const [title, spoil] of Object.entries({
  'is damaged': (path) => writeFileSync(path, toChecksummedJson(SAVED).slice(0, -1)),
  'has another shape': (path) => writeFileSync(path, toChecksummedJson({ ...SAVED, absences: [null] })),
  'cannot be replaced': (path) => mkdirSync(`${path}.new`),
  'has had its attributes changed': (path) => utimesSync(path, 1, 1),
  async 'could not be replaced earlier'(path) {
    mkdirSync(`${path}.new`);
    await save(path);
    rmdirSync(`${path}.new`);
  },
}))
  test(`a presence file that ${title} is ignored`, async (t) => {
    const directory = temporaryDirectory();
    t.after(() => removeDirectory(directory));
    const path = join(directory, 'presence');
    // A stall between the write and its rename must not look like a change of attributes.
    writeFileSync(path, toChecksummedJson(SAVED));
    assert.deepEqual(openPresenceFile(path).restored, SAVED);
    await spoil(path);
    assert.equal(openPresenceFile(path).restored, null);
  });

test('the presence of a clean shutdown survives a change of attributes', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const path = join(directory, 'presence');
  await save(path, { ...SAVED, isStopped: true });
  utimesSync(path, 1, 1);
  assert.deepEqual(openPresenceFile(path).restored, { ...SAVED, isStopped: true });
});

test('a presence is stale after a later process, later work or a new identity', () => {
  const meta = { nodes: { n1: { incarnation: 2 } }, logTimeMs: 9_000 };
  assert.equal(isLastPresence(SAVED, IDENTITY, meta), true);
  for (const later of [{ nodes: { n1: { incarnation: 3 } } }, { logTimeMs: 30_000 }])
    assert.equal(isLastPresence(SAVED, IDENTITY, { ...meta, ...later }), false);
  for (const other of [{ clusterId: 'new' }, { instance: 'new' }])
    assert.equal(isLastPresence(SAVED, { ...IDENTITY, ...other }, meta), false);
});
