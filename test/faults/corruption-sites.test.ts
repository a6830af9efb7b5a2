import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { groupPaths } from '../../src/store/store-layout.ts';
import { CORRUPTION_SITE_COUNT, corruptionSiteOf, corruptSite } from './damaged-places/corruption-site.ts';
import { formatCorruptionTable } from './damaged-places/table.ts';

test('corruption test rounds cover every file, injection time and cluster size, and are deterministic', () => {
  const rounds = Array.from({ length: CORRUPTION_SITE_COUNT }, (_, at) => corruptionSiteOf(at + 1));
  assert.equal(
    new Set(rounds.map(({ size, moment, file }) => `${size} ${moment} ${file}`)).size,
    CORRUPTION_SITE_COUNT,
  );
  assert.equal(corruptionSiteOf(37).random.next(), corruptionSiteOf(37).random.next());
  assert.notEqual(corruptionSiteOf(37).random.next(), corruptionSiteOf(38).random.next());
});

test('corruption injection changes exactly one byte, and only near written data', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-sites-'));
  t.after(() => removeOwn(directory));
  const { directory: group, state } = groupPaths(directory);
  mkdirSync(group);
  const before = Buffer.alloc(4_096);
  before.write('a task', 3_000);
  for (let round = 1; round <= 40; round += 1) {
    writeFileSync(state, before);
    corruptSite(directory, { ...corruptionSiteOf(round), file: 'state' });
    const changed = [...readFileSync(state).entries()].flatMap(([at, byte]) => (byte === before[at] ? [] : [at]));
    assert.equal(changed.length, 1);
    assert.ok(Math.abs((changed[0] ?? 0) - 3_003) < 10, `byte ${changed[0]}`);
  }
});

test('the corruption report counts the outcomes for each file', () => {
  const outcome = {
    allSent: true,
    selfRepaired: true,
    oneLostAndNamed: false,
    adviceWorked: false,
  };
  const site = { file: 'log', moment: 'before', size: 'alone' } as const;
  const lines = formatCorruptionTable([
    { ...site, ...outcome },
    { ...site, ...outcome, allSent: false, oneLostAndNamed: true },
    { ...site, ...outcome, size: 'three' },
  ]);
  assert.deepEqual(
    lines.map((line) => line.split(/ {2,}/)),
    [
      ['file', 'moment', 'nodes', 'sites', 'all sent', 'self-repaired', 'one task lost and named'].concat([
        'refused, advice worked',
      ]),
      ['log', 'before compaction', 'alone', '2', '1', '2', '1', '0'],
      ['log', 'before compaction', 'three', '1', '1', '1', '0', '0'],
      ['all', '3', '2', '3', '1', '0'],
    ],
  );
});
